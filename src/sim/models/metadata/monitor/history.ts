import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Command } from "../../../../core/commitlog/application.ts";
import { decodeEntry, type MetadataEntry } from "../../../../core/metadata/log-entry.ts";
import { type Request, sessionName, znodeName } from "../model/requests.ts";
import { initialState, type ModelCommand, type ModelState, Step } from "../model/state.ts";
import type { ModelZnode } from "../model/znodes.ts";
import { SnapshotChecker } from "./snapshot-checker.ts";
import type { Fail } from "./violations.ts";

/** A request as its client sent it, and the response as its server sent it. */
export interface Exchange {
  readonly request: Request;
  readonly frame: Uint8Array;
  response?: Uint8Array;
}

interface Lifetime {
  /** When a server last received a frame of the session, or an entry showed it to be alive. */
  activeAt: Micros;
  /** The session must not expire before this time. */
  promisedUntil: Micros;
  /** When the log last showed it to be alive. Undefined if its server has since reported its silence. */
  heartbeatAt?: Micros | undefined;
  expiredAt?: Micros;
}

/** The largest ratio between the rates of any two clocks in a run. */
export const drift = 1.05;

const tagOf = ({ origin, number }: MetadataEntry): string => `${origin} ${number}`;

/**
 * The model's state after each committed entry. The log supplies only the order of client requests: their
 * contents are taken from what the clients sent.
 */
export class MetadataHistory {
  latest: ModelState = initialState;
  /** The requests in flight, by xid. The xids of a run are unique. */
  readonly exchanges: Map<number, Exchange> = new Map();
  readonly lifetimes: Map<bigint, Lifetime> = new Map();
  /** When the first server applied each entry. */
  readonly appliedAt: Map<number, Micros> = new Map();
  /** When the first server applied each zxid. */
  private readonly changedAt: Micros[] = [];
  private readonly provableAgeMax: (age: Micros) => Micros;
  private readonly steps = new Map<number, Step>();
  private readonly proposals = new Map<string, ModelCommand>();
  /** By server process and number: its proposals that are neither committed nor reported as failed, oldest first. */
  private readonly unsettled = new Map<
    number,
    Map<number, { stillLeads(): boolean; isOvertaken: boolean }>
  >();
  private readonly snapshots: SnapshotChecker;
  private readonly fail: Fail;
  private readonly now: () => Micros;

  constructor(
    fail: Fail,
    now: () => Micros,
    draw: (count: number) => number,
    provableAgeMax: (age: Micros) => Micros,
  ) {
    this.provableAgeMax = provableAgeMax;
    this.fail = fail;
    this.now = now;
    this.snapshots = new SnapshotChecker(fail, draw);
  }

  /**
   * A server has proposed this entry on behalf of a client.
   * @param stillLeads whether it was the leader then, and has not stepped down since.
   */
  proposed(entry: MetadataEntry, command: ModelCommand, stillLeads: () => boolean): void {
    this.proposals.set(tagOf(entry), command);
    if (!this.unsettled.has(entry.origin)) this.unsettled.set(entry.origin, new Map());
    this.unsettled.get(entry.origin)?.set(entry.number, { stillLeads, isOvertaken: false });
  }

  /** The log has notified the server that this entry may never be committed. */
  failed({ origin, number }: MetadataEntry): void {
    this.unsettled.get(origin)?.delete(number);
  }

  /** @returns undefined if no entry has this index. A snapshot of the initial state has index 0. */
  stateAt(index: number): ModelState | undefined {
    return this.steps.get(index)?.after ?? (index <= 0 ? initialState : undefined);
  }

  /** The first server to apply an entry advances the model. */
  stepAt(command: Command): Step {
    const known = this.steps.get(command.index);
    if (known !== undefined) return known;
    const step = new Step(this.latest, command.index, this.meaningOf(command));
    this.steps.set(command.index, step);
    this.appliedAt.set(command.index, this.now());
    this.latest = step.after;
    while (this.changedAt.length <= step.after.zxid) this.changedAt.push(this.now());
    this.checkTtls(step);
    this.trackSessions(step);
    this.trackHeartbeats(step, decodeEntry(command.body));
    this.snapshots.apply(command, step.after);
    return step;
  }

  /** The true time since a znode's data last changed. */
  ageOf({ mzxid }: ModelZnode): Micros {
    return this.now() - (this.changedAt[mzxid] ?? this.now());
  }

  private checkTtls({ command, before, after }: Step): void {
    for (const path of command.kind === "sweep" ? command.paths : []) {
      const znode = before.znodes.get(path);
      if (znode === undefined || after.znodes.has(path)) continue;
      const age = this.ageOf(znode);
      if (this.provableAgeMax(age) < znode.ttl * millisecond)
        this.fail(
          "metadata-expiry",
          [znodeName(path)],
          `it is deleted after ${age} µs; its TTL is ${znode.ttl} ms`,
        );
    }
  }

  private meaningOf({ index, body }: Command): ModelCommand {
    const entry = decodeEntry(body);
    if (entry === undefined) return { kind: "foreign" };
    if (entry.kind === "alive" || entry.kind === "expire" || entry.kind === "sweep") return entry;
    const command = this.proposals.get(tagOf(entry));
    this.proposals.delete(tagOf(entry));
    if (command === undefined)
      this.fail("metadata-state", [], `entry ${index} is a duplicate, or no client requested it`);
    this.checkOrder(index, entry);
    return command ?? { kind: "foreign" };
  }

  /** A leader's entry can reach its successor before it learns that it is deposed, and its earlier ones are lost. */
  private checkOrder(index: number, { origin, number }: MetadataEntry): void {
    const unsettled = this.unsettled.get(origin);
    if (unsettled?.get(number)?.isOvertaken === true)
      this.fail(
        "metadata-state",
        [],
        `entry ${index} has not failed, but follows a later entry of its server`,
      );
    if (unsettled?.has(number) !== true) return;
    // They are in the order of their appends, which admission may have made different from that of their numbers.
    for (const [earlier, proposal] of unsettled) {
      if (earlier === number) return void unsettled.delete(number);
      if (!proposal.stillLeads())
        this.fail(
          "metadata-state",
          [],
          `entry ${index} overtakes an entry of its server that has not failed`,
        );
      proposal.isOvertaken = true;
    }
  }

  private trackSessions({ command, connected, after, ended }: Step): void {
    const now = this.now();
    if (command.kind === "connect" && connected === "attached" && !command.resumes) {
      if (this.lifetimes.has(command.session))
        this.fail("metadata-state", [sessionName(command.session)], "its id was used before");
      this.lifetimes.set(command.session, { activeAt: now, promisedUntil: 0 });
    }
    for (const [id, { heardIndex }] of after.sessions) if (heardIndex === after.index) this.active(id);
    if (command.kind !== "expire") return;
    for (const id of ended) {
      const lifetime = this.lifetimes.get(id);
      if (lifetime !== undefined) lifetime.expiredAt = now;
      this.promised(id, 0);
    }
  }

  /**
   * A follower answers reads for a third of the timeout after a heartbeat, and may fail before it reports them.
   * So the leader must wait that much longer, unless the follower has reported that the client is silent.
   */
  private trackHeartbeats({ before, after, ended }: Step, entry: MetadataEntry | undefined): void {
    const now = this.now();
    const record = (id: bigint, at: Micros | undefined): void => {
      const lifetime = this.lifetimes.get(id);
      if (lifetime !== undefined) lifetime.heartbeatAt = at;
    };
    for (const [id, { heardIndex }] of after.sessions) if (heardIndex === after.index) record(id, now);
    if (entry?.kind === "alive") for (const { session } of entry.silent) record(session, undefined);
    if (entry?.kind !== "expire") return;
    for (const id of ended) {
      const [session, heartbeatAt] = [before.sessions.get(id), this.lifetimes.get(id)?.heartbeatAt];
      if (session === undefined || session.origin === entry.origin || heartbeatAt === undefined) continue;
      if (now - heartbeatAt < (session.timeoutMs * millisecond * 4) / 3 / drift)
        this.fail(
          "sessions-last",
          [sessionName(id)],
          `it expired ${now - heartbeatAt} µs after its last heartbeat, although its server may have extended its lease of ${session.timeoutMs} ms since`,
        );
    }
  }

  active(session: bigint): void {
    const lifetime = this.lifetimes.get(session);
    if (lifetime !== undefined) lifetime.activeAt = this.now();
  }

  /** A client has received a response, and relies on its session until then. */
  promised(session: bigint, until: Micros): void {
    const lifetime = this.lifetimes.get(session);
    if (lifetime === undefined) return;
    lifetime.promisedUntil = Math.max(lifetime.promisedUntil, until);
    const early = lifetime.promisedUntil - (lifetime.expiredAt ?? Number.POSITIVE_INFINITY);
    if (early > 0)
      this.fail(
        "sessions-last",
        [sessionName(session)],
        `it expired ${early} µs before the end of its lease`,
      );
  }
}
