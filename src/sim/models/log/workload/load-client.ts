import type { NodeId } from "../../../../core/base/brand.ts";
import { recordOverheadBytes } from "../../../../core/base/entry.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { Target } from "../../../../core/client/client-event.ts";
import { between } from "../../../../core/io/random.ts";
import { type Operation, resultKeys } from "../../../engine/history.ts";
import type { ClientHost, WorkloadOptions } from "../../../engine/scenario.ts";
import type { Burst } from "../../../faults/fault-controls.ts";
import { simulatedLimits } from "../core-node.ts";
import { type BurstClient, Bursts } from "./burst.ts";
import { decodePayload, encodePayload, payloadKeyOf } from "./payload.ts";
import type { Recorder } from "./recorder.ts";

/**
 * The timeout of most calls. One in `shortTimeoutOneIn` gets `shortTimeout`, so that some outcomes stay
 * unknown.
 */
const longTimeout: Micros = 10 * second;
const shortTimeout: Micros = 150 * millisecond;
const shortTimeoutOneIn = 32;
/** One turn in `burstOneIn` makes up to `burstCallsMax` append calls together. */
const burstOneIn = 4;
const burstCallsMax = 8;
/** Three clients nearly reach a leader's limit on uncommitted entries, and exit before it is deposed. */
const abandonedEntries = 22;
const abandonedAfter: Micros = 50 * millisecond;
/**
 * The most calls that one client has in flight. At the limit it skips its turn, like a caller with
 * backpressure.
 */
const inFlightCallsMax = 128;
/** One tail in `farTailOneIn` begins anywhere. The others begin within `nearTailEntries` of the end. */
const farTailOneIn = 6;
const nearTailEntries = 200;
/** A tail is followed for this long, then restarted at another index. */
const tailSpan: Micros = 4 * second;

/**
 * In half of the runs one client is "narrow": its queue is smaller than a burst, it uses the short timeout
 * more often, and it keeps its session to the end, so that any bad state persists.
 */
const narrowAppendsMax = 6;
const narrowShortTimeoutOneIn = 6;

/**
 * In half of the runs, one acknowledged append in `readBackOneIn` is read back immediately, from any node.
 */
const readBackOneIn = 3;

/** Each random value of a turn has a fixed key, so that none affects another. */
const slot = {
  gap: 0,
  kind: 1,
  burst: 2,
  index: 3,
  hurry: 4,
  tail: 5,
  churn: 6,
  target: 7,
  batch: 8,
  bytes: 64,
} as const;
const slotsPerTurn = 1_024;

/** What a load client may see of the world. */
export interface LoadWorld {
  now(): Micros;
  at(at: Micros, act: () => void): void;
  /**
   * @param pendingAppendsMax the size of the client's append queue. Undefined for the default, which is never
   * reached.
   */
  connect(host: ClientHost, pendingAppendsMax: number | undefined, drained: () => void): Client;
  /** Picks a node to address explicitly. */
  nodeAt(draw: number): NodeId;
  clientSpace(node: NodeId): number | undefined;
}

/** One workload client. It makes calls at random times, keeps several in flight, and records each result. */
export class LoadClient {
  readonly host: ClientHost;
  private readonly recorder: Recorder;
  private readonly options: WorkloadOptions;
  private readonly world: LoadWorld;
  private readonly meanGap: Micros;
  private readonly follows: boolean;
  private readonly bursts: Bursts | undefined;
  private client: Client;
  private turn = 0;
  private payloads = 0;
  private stopped = false;
  paused = false;
  patient = false;
  private tailUntil: Micros = 0;
  private endTail: (() => void) | undefined;
  private churnAt: Micros = Number.POSITIVE_INFINITY;
  private readonly eager: boolean;
  private readBacks = 0;
  private deletedIndex = -1;
  /** The size of the append queue. Undefined if it never fills. */
  private readonly room: number | undefined;
  /** Appends with an unknown outcome since the client connected. */
  private unknown = 0;
  /**
   * Set while the append queue is full, and called when it has space again. Nothing is appended in between.
   */
  private onQueueDrained: ((now: Micros) => void) | undefined;
  /** Calls in flight. */
  readonly calls: Set<Operation> = new Set();
  /** Their number by kind, for liveness reports. */
  readonly waiting = { append: 0, get: 0, "read-index": 0 };

  constructor(
    host: ClientHost,
    recorder: Recorder,
    share: {
      readonly options: WorkloadOptions;
      readonly clients: number;
      readonly number: number;
      readonly narrow: boolean;
      readonly eager: boolean;
    },
    world: LoadWorld,
  ) {
    this.host = host;
    this.recorder = recorder;
    this.options = share.options;
    this.world = world;
    this.eager = share.eager;
    this.room = share.narrow ? narrowAppendsMax : undefined;
    this.client = this.connected();
    const { options, clients } = share;
    this.follows = share.number < options.tails;
    const { burstEvery: every } = options;
    this.bursts = every === undefined ? undefined : new Bursts(host.random, every, this.burstClient());
    const calls = appendCalls(options) + options.getsPerSecond + options.readIndexesPerSecond;
    this.meanGap = Math.max(1, Math.floor((second * clients) / Math.max(1, calls)));
  }

  private connected(): Client {
    return this.world.connect(this.host, this.room, () => this.queueDrained());
  }

  private queueDrained(): void {
    this.onQueueDrained?.(this.world.now());
    this.onQueueDrained = undefined;
  }

  start(): void {
    this.planChurn();
    this.plan();
  }

  /** Stops making calls, and closes the tail. */
  stop(): void {
    this.stopped = true;
    this.endTail?.();
    this.endTail = undefined;
  }

  get inFlight(): number {
    return this.waiting.append + this.waiting.get + this.waiting["read-index"];
  }

  private draw(at: number): number {
    return this.host.random.draw("load", this.turn * slotsPerTurn + at);
  }

  private plan(): void {
    this.turn += 1;
    const gap = between(this.draw(slot.gap), 0, 2 * this.meanGap);
    this.world.at(this.world.now() + gap, () => this.take());
  }

  private take(): void {
    if (this.stopped) return;
    if (!this.paused) {
      if (this.world.now() >= this.churnAt) this.churn();
      if (this.follows && this.world.now() >= this.tailUntil) this.follow();
      this.bursts?.take(this.world.now());
      if (this.inFlight < inFlightCallsMax) this.call();
    }
    this.plan();
  }

  private call(): void {
    const { getsPerSecond, readIndexesPerSecond } = this.options;
    // In hundredths of a call per second, so that rates below one count too.
    const appends = Math.round(appendCalls(this.options) * 100);
    const gets = Math.round(getsPerSecond * 100);
    const all = appends + gets + Math.round(readIndexesPerSecond * 100);
    const kind = this.draw(slot.kind) % Math.max(1, all);
    if (kind < appends) {
      // Like a caller that waits for the queue to drain.
      if (this.onQueueDrained === undefined) this.appends();
    } else if (kind < appends + gets) this.get();
    else this.readIndex();
  }

  /** Reads go to every kind of target, most often the node that the client considers the leader. */
  private target(): Target {
    const draw = this.draw(slot.target);
    const kind = draw % 8;
    if (kind < 4) return "leader";
    if (kind === 4) return "any";
    if (kind === 5) return "follower";
    return { node: this.world.nodeAt(Math.floor(draw / 8)) };
  }

  private timeout(): Micros {
    const one = this.room === undefined ? shortTimeoutOneIn : narrowShortTimeoutOneIn;
    return !this.patient && this.draw(slot.hurry) % one === 0 ? shortTimeout : longTimeout;
  }

  private appends(): void {
    const burst = this.draw(slot.burst);
    // With less space, a node counts as full. With more, it gets an entry that just fits or just does not.
    const space = this.world.clientSpace(this.world.nodeAt(this.draw(slot.target))) ?? 0;
    if (space >= simulatedLimits.messageBytesMax)
      return this.appendAll([space - (burst % (recordOverheadBytes + 16))]);
    const calls = burst % burstOneIn === 0 ? between(Math.floor(burst / burstOneIn), 2, burstCallsMax) : 1;
    for (let i = 0; i < calls && this.onQueueDrained === undefined; i++) {
      this.append(slot.batch + i, slot.bytes + i * 64);
    }
  }

  private append(batchSlot: number, bytesSlot: number): void {
    const count = between(this.draw(batchSlot), 1, Math.min(this.options.batchMax, 60));
    const sizes = Array.from({ length: count }, (_, i) =>
      payloadBytes(this.options, this.draw(bytesSlot + i)),
    );
    // Two large payloads together can exceed what a leader accepts.
    while (sizes.length > 1 && recordBytesOf(sizes) > simulatedLimits.uncommittedBytesMax) sizes.pop();
    this.appendAll(sizes);
  }

  private appendAll(sizes: readonly number[]): void {
    const keys: number[] = [];
    const bodies: Uint8Array[] = [];
    for (const size of sizes) {
      const key = payloadKeyOf(this.host.client, this.payloads);
      this.payloads += 1;
      keys.push(key);
      bodies.push(encodePayload(key, size));
    }
    const operation = this.recorder.append(this.host.client, this.world.now(), keys);
    this.begin(operation, () =>
      this.client.append(bodies, { timeout: this.timeout() }, (error, value) =>
        this.end(operation, error, (now) => {
          this.recorder.appended(operation, now, value.indexes);
          this.readBack(value.indexes[value.indexes.length - 1] as number);
        }),
      ),
    );
  }

  /**
   * Reads back what was just acknowledged. A node that has not received it yet must catch up before it
   * responds.
   */
  private readBack(index: number): void {
    if (!this.eager || this.stopped || this.paused || this.inFlight >= inFlightCallsMax) return;
    this.readBacks += 1;
    const draw = this.host.random.draw("echo", this.readBacks);
    if (draw % readBackOneIn !== 0) return;
    const node = this.world.nodeAt(draw >>> 8);
    if ((draw >>> 4) % 2 === 0) this.readIndexOf({ node });
    else this.getAt(index, { node });
  }

  private get(): void {
    // Also read beyond the known end: "not there yet" is an observation like any other.
    const end = this.recorder.highestIndex + 3;
    const draw = this.draw(slot.index);
    // Most of a trimmed log is deleted, so most reads stay after the last entry that was found to be.
    const first = (draw >>> 24) % 4 === 0 ? 0 : Math.min(this.deletedIndex + 1, end - 1);
    this.getAt(first + (draw % (end - first)), this.target());
  }

  private getAt(index: number, target: Target): void {
    const operation = this.recorder.get(this.host.client, this.world.now(), index);
    this.begin(operation, () =>
      this.client.get(index, { timeout: this.timeout(), target }, (error, entry) => {
        const code = error instanceof LogError ? error.code : "";
        if (code === "index-below-start") this.deletedIndex = Math.max(this.deletedIndex, index);
        if (code in resultKeys) {
          const key = resultKeys[code];
          this.end(operation, undefined, (now) => this.recorder.got(operation, now, key));
        } else
          this.end(operation, error, (now) => this.recorder.got(operation, now, decodePayload(entry.body)));
      }),
    );
  }

  private readIndex(): void {
    this.readIndexOf(this.target());
  }

  private readIndexOf(target: Target): void {
    const operation = this.recorder.readIndex(this.host.client, this.world.now());
    this.begin(operation, () =>
      this.client.readIndex({ timeout: this.timeout(), target }, (error, index) =>
        this.end(operation, error, (now) => this.recorder.confirmed(operation, now, index)),
      ),
    );
  }

  /** Makes the call. One that is rejected synchronously never began. */
  private begin(operation: Operation, call: () => unknown): void {
    if (operation.kind === "tail") return;
    this.waiting[operation.kind] += 1;
    this.calls.add(operation);
    try {
      call();
    } catch (error) {
      if (error instanceof LogError && error.code === "pending-full") this.queueFull();
      this.end(operation, error as Error, () => {});
    }
  }

  private queueFull(): void {
    const { room } = this;
    // A burst may be rejected several times, but the client reports only once that its queue has drained.
    if (room === undefined || this.onQueueDrained !== undefined) return;
    // The rejected call has already been counted.
    const underWay = this.waiting.append - 1 + this.unknown;
    this.onQueueDrained = this.recorder.queueFull({
      client: this.host.client,
      at: this.world.now(),
      underWay,
      room,
    });
  }

  private end(operation: Operation, error: Error | undefined, answered: (now: Micros) => void): void {
    if (operation.kind === "tail") return;
    this.waiting[operation.kind] -= 1;
    this.calls.delete(operation);
    if (error === undefined) answered(this.world.now());
    else if (error instanceof LogError) {
      if (operation.kind === "append" && error.retry === "unknown") this.unknown += 1;
      this.recorder.refused(operation, this.world.now(), error);
    } else throw error;
  }

  private follow(): void {
    this.endTail?.();
    this.tailUntil = this.world.now() + tailSpan;
    const end = this.tail(this.tailFrom(), this.target(), () => {
      // Restart it on the next turn, unless another tail has already replaced it.
      if (this.endTail === end) this.forgetTail();
    });
    this.endTail = end;
  }

  /** @returns a function that closes the tail. */
  private tail(first: number, target: Target, failed: () => void): () => void {
    const { client } = this.host;
    const tail = this.recorder.newTail();
    let from = first;
    const handle = this.client.tail(
      from,
      { target },
      {
        entries: (entries, next) => {
          this.recorder.tailed({ client, tail, now: this.world.now() }, { from, next }, entries);
          from = next;
        },
        failed: this.recorder.tailEnds({ client, tail, next: () => from }, () => this.world.now(), failed),
      },
    );
    return () => handle.close();
  }

  appendNow(): void {
    if (!this.stopped && this.onQueueDrained === undefined) this.appendAll([this.options.payloadBytesMin]);
  }

  burst(what: Burst): void {
    if (this.stopped || this.bursts === undefined) return;
    if (what !== "abandoned-appends") return this.bursts.now(what);
    if (this.room !== undefined) return;
    this.appendAll(Array.from({ length: abandonedEntries }, () => this.options.payloadBytesMin));
    this.world.at(this.world.now() + abandonedAfter, () => {
      if (!this.stopped) this.churn();
    });
  }

  private burstClient(): BurstClient {
    const { recorder, world } = this;
    return {
      highestIndex: () => recorder.highestIndex,
      nodeAt: (draw) => world.nodeAt(draw),
      get: (index, target) => this.getAt(index, target),
      append: (bytes) => this.appendAll([bytes]),
      tail: (from, target) => this.tail(from, target, () => undefined),
      after: (delay, act) => world.at(world.now() + delay, act),
    };
  }

  /** Most tails begin near the end, where the log is being written; some read far back. */
  private tailFrom(): number {
    const draw = this.draw(slot.tail);
    const end = this.recorder.highestIndex + 2;
    const back = draw % farTailOneIn === 0 ? end : Math.min(end, nearTailEntries);
    return end - 1 - (Math.floor(draw / farTailOneIn) % back);
  }

  private forgetTail(): void {
    this.endTail = undefined;
    this.tailUntil = 0;
  }

  /**
   * Disconnects like an exiting process, abandoning its calls in flight, and reconnects with a new session.
   */
  private churn(): void {
    this.endTail?.();
    this.forgetTail();
    this.client.close(() => {});
    this.queueDrained();
    this.unknown = 0;
    this.client = this.connected();
    this.planChurn();
  }

  private planChurn(): void {
    const { sessionSpan } = this.options;
    if (sessionSpan === undefined || sessionSpan === 0 || this.room !== undefined) return;
    const span = between(this.draw(slot.churn), Math.floor(sessionSpan / 2), Math.floor(sessionSpan * 1.5));
    this.churnAt = this.world.now() + span;
  }
}

/**
 * The append calls per second that produce the requested entry rate, given the mean batch and burst sizes.
 */
function appendCalls(options: WorkloadOptions): number {
  const entriesPerCall = (1 + Math.min(options.batchMax, 60)) / 2;
  const callsPerTurn = 1 + (1 / burstOneIn) * ((2 + burstCallsMax) / 2 - 1);
  return options.appendsPerSecond / (entriesPerCall * callsPerTurn);
}

/**
 * One payload in `mediumOneIn` is up to 8 KiB. One in `largeOneIn` is up to 96 KiB, more than a segment or a
 * node's memory window.
 */
const mediumOneIn = 64;
const mediumBytesMax = 8 * kibibyte;
const largeOneIn = 8_192;
const largeBytesMax = 96 * kibibyte;

/** Picks a payload size. */
function payloadBytes({ payloadBytesMin, payloadBytesMax }: WorkloadOptions, draw: number): number {
  if (draw % largeOneIn === 0) return between(draw, payloadBytesMax, largeBytesMax);
  if (draw % mediumOneIn === 0) return between(draw, payloadBytesMax, mediumBytesMax);
  return between(draw, payloadBytesMin, payloadBytesMax);
}

function recordBytesOf(payloadSizes: readonly number[]): number {
  return payloadSizes.reduce((sum, size) => sum + size + recordOverheadBytes, 0);
}
