import { groupId } from "../../../core/base/brand.ts";
import { QuorumlogError } from "../../../core/base/errors.ts";
import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { Client, type TailOptions } from "../../../core/client/client.ts";
import { clientConfig } from "../../../core/client/client-config.ts";
import type { LogEntry } from "../../../core/commitlog/protocol.ts";
import {
  type Commit,
  CommitFilter,
  type EventLog,
  EventWriter,
  newAppend,
  StreamReader,
} from "../../../core/events/event-calls.ts";
import { EventStore } from "../../../core/events/event-store.ts";
import { EventFault } from "../../../core/events/fault.ts";
import { pageCommitsMax } from "../../../core/events/format.ts";
import { ReadWindow } from "../../../core/events/read-window.ts";
import { pause } from "../../../core/io/pause.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { Role, ServiceWorld, SimService } from "../../engine/service.ts";
import { coreNode } from "../log/core-node.ts";
import { droppingResponses } from "../log/program/dropped-responses.ts";
import { type Attempt, EventHistory } from "./event-history.ts";
import { type EventSession, eventLog } from "./event-log.ts";

const group = groupId("events");
/** More than the nodes keep sessions for, so that sessions expire while their responses are dropped. */
const writers = 10;
const streams = ["a", "b", "c", "d", "e", "f"];
const timeout = 10 * second;
const turnDelay = 150 * millisecond;

/**
 * Writers append to a few streams and read them, append plain records and ask for trims. A projection follows all
 * streams, and often resumes from its position. At the end it must equal the state.
 */
export class EventService implements SimService {
  readonly roles: { readonly node: Role } = {
    node: { groups: [group], createNode: (spec, ports) => coreNode(spec, ports, () => new EventStore()) },
  };
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly history: EventHistory;
  private runningWriters = 0;
  private isEnding = false;
  private isChecked = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.history = new EventHistory(world);
  }

  start(): void {
    for (let n = this.world.clients || writers; n > 0; n--) {
      this.runningWriters += 1;
      runSteps(this.write(this.world.client()), () => {
        this.runningWriters -= 1;
      });
    }
    runSteps(this.project(this.world.client()));
  }

  private connect(host: ClientHost): EventSession {
    const peers = this.world.machines["node"] ?? [];
    const network = droppingResponses(host, () => this.isEnding);
    const client = new Client(clientConfig({ group, peers, name: host.name }), { ...host, network });
    return { client, window: new ReadWindow(host.clock, () => client.receivingAt) };
  }

  private *write(host: ClientHost): Task<void> {
    const session = this.connect(host);
    const { client } = session;
    const writer = new EventWriter();
    const nodes = this.world.machines["node"] ?? [];
    let draws = 0;
    const draw = (below: number): number => host.random.draw("events", draws++) % below;
    for (let turn = 0; !this.isEnding; turn++) {
      const stream = streams[draw(streams.length)] as string;
      const known = this.history.knownVersion(stream);
      const kind = draw(20);
      if (kind < 12) {
        const events = Array.from({ length: 1 + draw(3) }, (_, n) =>
          `${host.name}/${turn}/${n}`.padEnd(draw(200), "."),
        );
        const attempt: Attempt = {
          stream,
          events,
          expectedVersion: draw(3) === 0 ? ("any" as const) : known,
        };
        yield* this.append(writer, () => eventLog(session, draw(4) === 0 ? second : timeout), attempt);
        if (draw(6) === 0) yield* this.reuseId(writer, eventLog(session, timeout), attempt);
      } else if (kind === 12) {
        yield* this.unlessUnavailable(this.resume(eventLog(session, timeout), draw));
      } else if (kind < 18) {
        const log = eventLog(session, timeout, nodes[draw(nodes.length)]);
        yield* this.unlessUnavailable(this.read(log, stream, Math.max(0, known - draw(8)), kind === 17));
      } else if (kind === 18) {
        const body = new TextEncoder().encode(draw(2) === 0 ? "plain" : `{"eventStream":"${stream}"}`);
        yield* this.unlessUnavailable(wait((done) => client.append([body], { timeout }, done)));
      } else
        yield* wait<void>((done) =>
          client.trim(Number.MAX_SAFE_INTEGER, { timeout: second }, () => done(undefined, undefined)),
        );
      yield* pause(host.clock, turnDelay);
    }
  }

  /** Repeats an append with an unknown outcome under the same id, as the manual advises. */
  private *append(writer: EventWriter, log: () => EventLog, attempt: Attempt): Task<void> {
    const { stream, events, expectedVersion } = attempt;
    const append = newAppend(stream, events, { id: events[0] as string, expectedVersion, timeMs: 0 });
    this.history.began(attempt);
    for (let isUncertain = false; ; isUncertain = true) {
      try {
        attempt.result = yield* writer.append(log(), append);
        this.history.observed(stream, attempt.result.version);
        this.acked += 1;
        return;
      } catch (error) {
        if (!(error instanceof QuorumlogError)) throw error;
        const actualVersion = error instanceof EventFault ? error.actualVersion : undefined;
        if (actualVersion === undefined && (isUncertain || error.code === "outcome-unknown")) continue;
        this.history.observed(stream, actualVersion ?? 0);
        attempt.result = "not stored";
        return;
      }
    }
  }

  /** Uses the id of a stored append for other events. */
  private *reuseId(writer: EventWriter, log: EventLog, { stream, events, result }: Attempt): Task<void> {
    if (typeof result !== "object") return;
    const append = newAppend(stream, [...events, "more"], {
      id: events[0] as string,
      expectedVersion: "any",
      timeMs: 0,
    });
    try {
      yield* writer.append(log, append);
      this.history.fail("events-once", `other events are acknowledged with the id of commit ${result.index}`);
    } catch (error) {
      if (!(error instanceof QuorumlogError)) throw error;
      if (error.retry === "never" && (error as EventFault).stored?.index !== result.index)
        this.history.fail("events-once", `a reused id fails with ${error.code}: ${error.message}`);
    }
  }

  /** Reads after a commit, or after a position that the stream lacks, as if it had been lost in a restore. */
  private *resume(log: EventLog, draw: (below: number) => number): Task<void> {
    const commit = this.history.projected.at(-1 - draw(4));
    if (commit === undefined) return;
    const after =
      [commit, { ...commit, term: commit.term + 1 }, commit.version + 1_000_000][draw(3)] ?? commit;
    let isLost = false;
    try {
      yield* new StreamReader(commit.stream, after).next(log);
    } catch (error) {
      isLost = error instanceof EventFault && error.code === "events-lost";
      if (!isLost) throw error;
    }
    if (isLost === (after === commit))
      this.history.fail(
        "event-versions",
        `a read ${isLost ? "fails after a commit" : "accepts a lost position"}`,
      );
  }

  private *read(
    log: EventLog,
    stream: string,
    afterVersion: number,
    backwards = false,
  ): Task<readonly Commit[]> {
    const known = this.history.knownVersion(stream);
    const reader = new StreamReader(stream, afterVersion, { backwards });
    const commits: Commit[] = [];
    for (let next = yield* reader.next(log); next.length > 0; next = yield* reader.next(log))
      commits.push(...next);
    this.history.read(stream, afterVersion, known, backwards ? commits.reverse() : commits);
    return commits;
  }

  /** @returns undefined after an error that faults may cause. */
  private *unlessUnavailable<T>(task: Task<T>): Task<T | undefined> {
    try {
      return yield* task;
    } catch (error) {
      if (!(error instanceof QuorumlogError)) throw error;
      if (error.retry === "never")
        this.history.fail("events-once", `a client failed permanently: ${error.message}`);
      return undefined;
    }
  }

  private *project(host: ClientHost): Task<void> {
    const session = this.connect(host);
    const { client } = session;
    const log = (): EventLog => eventLog(session, timeout);
    while (this.runningWriters > 0) {
      yield* this.unlessUnavailable(this.catchUp(client, log));
      yield* pause(host.clock, turnDelay);
    }
    while (!this.isChecked) yield* this.unlessUnavailable(this.compare(client, log));
  }

  /** Resumes the projection from its saved position, up to the end of the log. */
  private *catchUp(client: Client, log: () => EventLog): Task<void> {
    const after = this.history.projected.at(-1);
    const filter = new CommitFilter(after === undefined);
    const from = after === undefined ? "first" : after.index + 1;
    const options = { resumes: after !== undefined, afterTerm: after?.term };
    for (const entry of yield* entriesOf(client, log(), from, options)) {
      const commit = yield* filter.commitIn(log(), entry);
      if (commit !== undefined) this.history.project(commit);
    }
  }

  private *compare(client: Client, log: () => EventLog): Task<void> {
    yield* this.catchUp(client, log);
    const state = new Map<string, readonly Commit[]>();
    for (const stream of streams) state.set(stream, yield* this.read(log(), stream, 0));
    const entries = yield* entriesOf(client, log(), "first", { refused: "marked", reportsProgress: true });
    this.history.checkEnd(
      state,
      entries.filter(({ refused }) => !refused).map(({ index }) => index),
    );
    this.isChecked = true;
  }

  finish(): void {
    this.isEnding = true;
  }

  waitingFor(): string | undefined {
    if (this.runningWriters > 0) return `${this.runningWriters} writers have no response`;
    return this.isChecked ? undefined : "the projection has not reached the end of the log";
  }
}

/** Tails the log at least up to its last commit. */
function* entriesOf(
  client: Client,
  log: EventLog,
  from: number | "first",
  options: TailOptions,
): Task<readonly LogEntry[]> {
  const first = from === "first" ? 0 : from;
  let last = first - 1;
  for (let isFull = true; isFull;) {
    const { commits } = yield* wait(log.query({ afterIndex: last }));
    isFull = commits.length === pageCommitsMax;
    last = commits.at(-1)?.index ?? last;
  }
  const entries: LogEntry[] = [];
  if (last < first) return entries;
  return yield* wait<readonly LogEntry[]>((done) => {
    const tail = client.tail(from, options, {
      entries: (batch, next) => {
        entries.push(...batch);
        if (next <= last) return;
        tail.close();
        done(undefined, entries);
      },
      failed: (error) => done(error, []),
    });
  });
}
