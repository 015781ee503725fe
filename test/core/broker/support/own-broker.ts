import { assert } from "chai";
import { type NodeId, nodeId } from "#core/base/brand";
import { entryBodyBytesMax } from "#core/base/entry";
import { type FaultCode, LogError } from "#core/base/errors";
import { wait } from "#core/base/task";
import { second } from "#core/base/units";
import type { BrokerAcl } from "#core/broker/access/acl";
import { Broker } from "#core/broker/broker";
import type { ConsumerSettings } from "#core/broker/consume/consumer-settings";
import type { ImportedState } from "#core/broker/import/apache-import";
import type { MessagingSettings } from "#core/broker/messaging-settings";
import type { OperationSettings } from "#core/broker/operation-settings";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages, joinProperties, type StoredMessage } from "#core/broker/protocol/message";
import { type Fields, noBody, type RemotingCommand } from "#core/broker/protocol/remoting";
import type { BrokerGroup, LegacyLog } from "#core/broker/raft-log";
import { BrokerState } from "#core/broker/state/broker-state";
import { barrier, kinds } from "#core/broker/state/entries";
import type { LogHistory } from "#core/commitlog/log-history";
import type { Clock } from "#core/io/clock";
import type { AcceptedEvents, WireConnection } from "#core/io/wire";
import { FakeClock } from "../../metadata/support/fake-clock.ts";
import { RemotingPeer } from "./remoting-peer.ts";

const self = nodeId("n0");

/** A broker that leads a single-node group. Its appends are applied a moment later. */
export class InProcessBroker {
  readonly clock: FakeClock = new FakeClock(1_700_000_000_000);
  state: BrokerState;
  private leader: NodeId = self;
  /** Entries before this index have been deleted. */
  first = 0;
  private readonly log: Uint8Array[] = [];
  broker: Broker;
  peer: RemotingPeer;
  /** Whether a contained exception is expected. */
  mayThrow = false;
  /** The results of the next appends. After `outcome-unknown` the entries are stored all the same. */
  readonly faults: (FaultCode | undefined)[] = [];
  /** Entries that the disk cannot read. */
  readonly unreadable: Set<number> = new Set();
  readonly warnings: string[] = [];
  /** Takes effect at the next restart. */
  access: BrokerAcl | undefined;
  name = "g";
  messaging: MessagingSettings | undefined;
  operation: OperationSettings | undefined;
  readonly disk = { isFull: false, freeBytes: Number.POSITIVE_INFINITY };
  consumerSettings: ConsumerSettings | undefined;
  /** The highest directory format that the other members read. */
  formatMax: number;
  /** False if the snapshot before the retained entries is lost. */
  canReplay = true;
  /** The number of entries read. */
  reads = 0;
  /** The time that an append takes. */
  appendDelay = 0;
  /** Whether the next append ends before it returns, as a refusal may. */
  isNextAppendImmediate = false;

  private readonly appendedAt: number[] = [];
  private readonly old: LegacyLog | undefined;

  /** @param old the log of a master that the group took over. `inherited` is the state imported from it. */
  constructor(
    old?: (clock: Clock) => LegacyLog,
    inherited?: ImportedState,
    formatMax = Number.POSITIVE_INFINITY,
  ) {
    this.formatMax = formatMax;
    this.old = old?.(this.clock);
    this.state = new BrokerState(this.old?.end);
    if (inherited !== undefined) {
      const imported = new BrokerState(this.old?.end);
      imported.importLegacy(inherited);
      this.state.imported = () => ({ [Symbol.iterator]: () => imported.snapshot() });
    }
    this.broker = this.run();
    this.peer = this.connect();
  }

  get rates(): Broker["rates"] {
    return this.broker.rates;
  }

  /** Elects this node, and stops the broker before its barrier entry is applied. @returns whether it serves afterwards. */
  stopWhileElected(): boolean {
    this.leader = self;
    this.state.roleChanged();
    this.broker.stop();
    this.clock.settle();
    return this.broker.isLeaderReady;
  }

  /** Elects another node, or this one again. */
  elect(leader: NodeId): void {
    this.leader = leader;
    this.state.roleChanged();
    this.clock.settle();
  }

  private afterAppendDelay(run: () => void): void {
    const isImmediate = this.isNextAppendImmediate;
    this.isNextAppendImmediate = false;
    if (isImmediate) run();
    else if (this.appendDelay === 0) this.clock.soon(run);
    else this.clock.at(this.clock.monotonic() + this.appendDelay, run);
  }

  private run(): Broker {
    const { state, log, disk } = this;
    const leader = (): NodeId => this.leader;
    const history = (): LogHistory => ({
      firstIndex: this.first,
      startingPoints: this.canReplay ? [-1] : [],
      snapshotAt: () => assert.fail("the log has no snapshots"),
      read: (first, last) => {
        const commands = log.slice(first, last + 1).map((body, at) => ({ index: first + at, term: 1, body }));
        return wait((done) => this.clock.soon(() => done(undefined, { commands, last })));
      },
    });
    const group: BrokerGroup = {
      get leader() {
        return leader();
      },
      term: 1,
      termAt: () => 1,
      ageOf: (index) => this.clock.monotonic() - (this.appendedAt[index] ?? this.clock.monotonic()),
      get isDiskFull() {
        return disk.isFull;
      },
      readIndex: (done) =>
        this.clock.soon(() =>
          done(leader() === self ? undefined : new LogError("not-leader", "not the leader"), log.length - 1),
        ),
      append: ({ bodies }, done) =>
        this.afterAppendDelay(() => {
          const isTooLarge = bodies.reduce((sum, { length }) => sum + length, 0) > entryBodyBytesMax;
          const fault = isTooLarge ? "batch-too-large" : this.faults.shift();
          const error = fault && new LogError(fault, fault);
          if (error !== undefined && error.retry !== "unknown") return done(error, undefined as never);
          const indexes = bodies.map((body) => log.push(body) - 1);
          for (const index of indexes) this.appendedAt[index] = this.clock.monotonic();
          const outcomes = indexes.map((index) =>
            state.apply({ index, term: 1, body: log[index] ?? noBody }),
          );
          done(error, outcomes.every(({ length }) => length === 0) ? { indexes } : { indexes, outcomes });
        }),
      get history() {
        return history();
      },
      handOver: () => void this.warnings.push("handed over"),
      requireFormat: (version) => version <= this.formatMax,
      readMany: (indexes, bytesMax, done) =>
        this.clock.soon(() => {
          const bodies: (Uint8Array | undefined)[] = [];
          let bytes = 0;
          for (const index of indexes) {
            const body = this.unreadable.has(index) || index < this.first ? undefined : log[index];
            if (bytes > 0 && bytes + (body?.length ?? 0) > bytesMax) break;
            bytes += body?.length ?? 0;
            bodies.push(body);
          }
          this.reads += bodies.length;
          done(bodies);
        }),
    };
    const broker = new Broker({
      self,
      name: this.name,
      address: { ip: "127.0.0.1", port: 30_911 },
      group: () => group,
      members: () => ({
        listen: () => undefined,
        connect: (_, events) => {
          this.clock.soon(() => events.closed("refused"));
          return { send: () => false, queuedBytes: () => 0, close: () => undefined };
        },
      }),
      old: this.old,
      access: this.access,
      clock: this.clock,
      state,
      consumerSettings: this.consumerSettings,
      messaging: this.messaging,
      operation: this.operation,
      diskFreeBytes: () => disk.freeBytes,
      delayMsMax: 3_600_000,
      changed: () => undefined,
      warn: (text) => void this.warnings.push(text),
      about: () => ({}),
    });
    broker.start();
    return broker;
  }

  accept(connection: WireConnection): AcceptedEvents {
    return this.broker.accept(connection);
  }

  connect(): RemotingPeer {
    const peer = new RemotingPeer(
      (connection) => this.broker.accept(connection),
      (run) => this.clock.soon(run),
    );
    this.clock.pass(second);
    return peer;
  }

  /** Closes the client's connection, as if its process had exited, and connects a new client. */
  reconnect(): void {
    this.peer.stream.ended();
    this.peer = this.connect();
  }

  /** Stores an entry that no request can produce any more. @returns its index. */
  store(body: Uint8Array): number {
    const index = this.log.push(body) - 1;
    this.state.apply({ index, term: 1, body });
    return index;
  }

  get length(): number {
    return this.log.length;
  }

  /** Asks as retention does. @returns the index before which the broker needs no entry. */
  neededFrom(start: number, cause: "size" | "age" = "size", soon = 0): number {
    const bytes = this.log.slice(this.first, start).reduce((sum, { length }) => sum + length, 0);
    return this.state.neededFrom(start > this.first ? [start] : [], {
      bytes: [bytes],
      oversizedBefore: cause === "size" ? start : 0,
      soon: { oldBefore: cause === "age" ? soon : 0, oversizedBefore: cause === "size" ? soon : 0 },
    });
  }

  /** Lets entries exceed the size limit, or become too old. @returns whether the broker has allowed their deletion. */
  expireAll(cause: "size" | "age" = "size", start = this.log.length): boolean {
    this.neededFrom(start, cause);
    this.clock.pass(2 * second);
    if (this.neededFrom(start, cause) < start) return false;
    this.first = start;
    this.clock.pass(2 * second);
    return true;
  }

  /** The state that another node reaches by applying the whole log. */
  replayed(): BrokerState {
    const state = new BrokerState();
    for (const [index, body] of this.log.entries()) state.apply({ index, term: 1, body });
    return state;
  }

  /** Restarts the broker from a snapshot. It has no disk, so it rebuilds its index. */
  restart(): void {
    this.broker.stop();
    const chunks = [...{ [Symbol.iterator]: () => this.state.snapshot() }];
    this.state = Object.assign(new BrokerState(this.old?.end), { imported: this.state.imported });
    this.state.restore(chunks, this.log.length - 1);
    this.broker = this.run();
    this.peer = this.connect();
  }

  /** Restarts the broker with its log in format 1, as release 0.2 has left it. It upgrades once `formatMax` allows that. */
  restartInFormatOne(): void {
    for (const [index, body] of this.log.entries())
      if (body[0] === kinds.upgradeToFive) this.log[index] = barrier;
    this.formatMax = 0;
    this.broker.stop();
    this.state = this.replayed();
    this.restart();
  }

  ask(code: number, fields: unknown, body: Uint8Array = noBody): RemotingCommand {
    const { peer } = this;
    const id = peer.post(code, fields, body);
    this.clock.settle();
    // A long poll is answered after a minute at the latest.
    for (let waits = 0; !peer.answers.has(id) && waits < 170; waits++)
      this.clock.pass(waits < 100 ? second / 100 : second);
    const answer = peer.answers.get(id);
    if (answer === undefined) throw new Error(`no answer to ${code}`);
    peer.answers.delete(id);
    if (peer.contained.length > 0 && !this.mayThrow) throw peer.contained[0];
    return answer;
  }

  send(topic: string, text: string, properties: Fields = {}, more: Fields = {}): RemotingCommand {
    const fields = { b: topic, c: "TBW102", d: "4", e: "0", i: joinProperties(Object.entries(properties)) };
    return this.ask(requests.sendMessageV2, { ...fields, ...more }, new TextEncoder().encode(text));
  }

  /** The messages of a queue, starting at an offset. */
  pull(topic: string, from = 0, more: Fields = {}): readonly StoredMessage[] {
    const fields = { topic, queueId: "0", queueOffset: String(from), maxMsgNums: "32", sysFlag: "0" };
    return decodeMessages(this.ask(requests.pullMessage, { ...fields, ...more }).body);
  }
}

export const textOf = ({ body }: StoredMessage): string => new TextDecoder().decode(body);
