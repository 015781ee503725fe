import type { Micros } from "../base/units.ts";
import { mebibyte, millisecond } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { ClientConnection } from "./connection.ts";
import type { MetadataLimits } from "./limits.ts";
import type { AliveEntry, Silence, Tag } from "./log-entry.ts";
import { encodeEntry } from "./log-entry.ts";
import type { MetadataLog } from "./server.ts";
import type { MetadataState } from "./state.ts";
import { isDue } from "./state.ts";

/** Sessions or paths of one entry, so that it stays small. */
const entryItemsMax = 10_000;
/** A sweep entry takes no further path from here on. With one more path it is still far below the log's limit. */
const sweepBytesMax = mebibyte;
const encoder = new TextEncoder();

export interface LivenessOptions {
  readonly state: MetadataState;
  readonly log: MetadataLog;
  readonly clock: Clock;
  readonly limits: MetadataLimits;
  /** The connections of this server, by session. */
  readonly connections: ReadonlyMap<bigint, ClientConnection>;
  tag(): Tag;
  /** @param applied told once the log has it; never, when it was lost. */
  append(entry: AliveEntry, applied: () => void): void;
}

/** What the leader knows of a session. */
interface Heard {
  readonly at: Micros;
  /** Whether that was the client's last sign of life, or there may be later ones that nobody has told yet. */
  readonly isLast: boolean;
  /** When it last came to a server that may know nothing of what the one before has heard; 0 when it never did. */
  readonly movedAt: Micros;
}

/**
 * Which sessions live. The leader ends those that it has not heard from for their time-outs: it hears its own clients
 * itself, and those of other servers through the log. Their requests tell enough; for clients that are silent or only
 * read, their server writes one entry for all of them now and then.
 *
 * A client counts on its session for a time-out after the last answer that it got. So the leader waits longer for clients
 * of others, by `untoldMax`, and their server answers only while the last sign that the log has of them is no older.
 */
export class Liveness {
  private readonly options: LivenessOptions;
  /** Sessions of the log; empty while this node does not lead. */
  private readonly heardOf = new Map<bigint, Heard>();
  /** Sessions whose connections have ended here, and when they were heard last. */
  private readonly gone = new Map<bigint, Micros>();
  private leading = false;
  private steps = 0;
  /** Its start, before the first one. */
  private leaderSeenAt: Micros;
  private hasSeenLeader = false;
  private sweptAt: Micros;

  constructor(options: LivenessOptions) {
    this.options = options;
    this.leaderSeenAt = options.clock.monotonic();
    this.sweptAt = this.leaderSeenAt;
  }

  private get now(): Micros {
    return this.options.clock.monotonic();
  }

  /** Nobody has led for so long that clients are better off elsewhere. */
  get abandoned(): boolean {
    const { leaderlessMax, firstLeaderMax } = this.options.limits;
    return this.now - this.leaderSeenAt > (this.hasSeenLeader ? leaderlessMax : firstLeaderMax);
  }

  /** Whether the session lives for its time-out from now on, should its client not be heard any more. */
  assures({ attachment, provenAt }: ClientConnection): boolean {
    if (this.options.log.leads || attachment === undefined) return true;
    return this.now <= provenAt + this.untoldMax(attachment.timeoutMs);
  }

  /** Clients that have nothing to say ping after a third of their time-outs. */
  private untoldMax(timeoutMs: number): Micros {
    return Math.ceil((timeoutMs * millisecond) / 3) + this.options.limits.tick;
  }

  /** Called four times in a tick: what is told late would cost a session with the shortest time-out its life. */
  step(): void {
    const { log, limits } = this.options;
    if (log.hasLeader) {
      this.leaderSeenAt = this.now;
      this.hasSeenLeader = true;
    }
    this.steps += 1;
    if (!log.leads) {
      this.leading = false;
      this.heardOf.clear();
      this.tell();
      return;
    }
    if (!this.leading) this.lead();
    if (this.steps % 4 === 0) this.expire();
    if (this.now - this.sweptAt >= limits.sweepInterval) this.sweep();
  }

  /** Nobody knows what the last leader heard, so every session has its whole time-out again. */
  private lead(): void {
    this.leading = true;
    this.gone.clear();
    for (const session of this.options.state.sessions.keys())
      this.heardOf.set(session, { at: this.now, isLast: false, movedAt: 0 });
  }

  /** The log has a sign of life. */
  heard(session: bigint, hasMoved = false): void {
    if (!this.leading || !this.options.state.sessions.has(session)) return;
    const movedAt = hasMoved ? this.now : (this.heardOf.get(session)?.movedAt ?? 0);
    this.heardOf.set(session, { at: this.now, isLast: false, movedAt });
  }

  /** The log tells how long a session has been silent. */
  silent({ session, ageMs }: Silence): void {
    if (!this.leading || !this.options.state.sessions.has(session)) return;
    const at = this.now - ageMs * millisecond;
    const { movedAt } = this.heardOf.get(session) ?? { movedAt: 0 };
    // What a server says of the time before the session came to it is no news: the client may have spoken to another one.
    if (at >= movedAt) this.heardOf.set(session, { at, isLast: true, movedAt });
  }

  /** A connection of this server has ended, and its session goes on without one. */
  left(connection: ClientConnection): void {
    const { attachment } = connection;
    if (attachment === undefined) return;
    const heard = heardOn(connection);
    if (this.leading) this.heardOf.set(attachment.session, heard);
    else if (heard.isLast) this.gone.set(attachment.session, heard.at);
  }

  ended(session: bigint): void {
    this.heardOf.delete(session);
    this.gone.delete(session);
  }

  private expire(): void {
    const { state, connections, log, tag } = this.options;
    const silent: bigint[] = [];
    for (const { id, timeoutMs } of state.sessions.values()) {
      const own = connections.get(id);
      const heard = own === undefined ? this.heardOf.get(id) : heardOn(own);
      const untold = heard?.isLast === true ? 0 : this.untoldMax(timeoutMs);
      if (heard !== undefined && this.now < heard.at + timeoutMs * millisecond + untold) continue;
      if (silent.push(id) >= entryItemsMax) break;
    }
    if (silent.length === 0) return;
    log.propose(encodeEntry({ kind: "expire", ...tag(), asOf: state.index, sessions: silent }));
  }

  private sweep(): void {
    this.sweptAt = this.now;
    const { state, log, tag, limits } = this.options;
    const paths: string[] = [];
    const time = Math.floor(this.options.clock.wall() / millisecond);
    let bytes = 0;
    for (const path of state.tree.mortal) {
      const seen = state.tree.see(path);
      if (seen === undefined || !isDue(seen, time)) continue;
      bytes += encoder.encode(path).length;
      if (paths.push(path) < entryItemsMax && bytes < sweepBytesMax) continue;
      // The rest follows after a tick, not after a whole interval.
      this.sweptAt -= Math.max(limits.sweepInterval - limits.tick, 0);
      break;
    }
    if (paths.length > 0) log.propose(encodeEntry({ kind: "sweep", ...tag(), time, paths }));
  }

  /** Tells the leader of clients that it would otherwise take for gone, and with them of all that it does not know of yet. */
  private tell(): void {
    const { connections, tag, append } = this.options;
    const silent = this.silences();
    const news: ClientConnection[] = [];
    let isUrgent = silent.length > 0;
    for (const connection of connections.values()) {
      const { attachment, heardAt, toldAt } = connection;
      if (attachment === undefined || heardAt <= toldAt || news.length >= entryItemsMax) continue;
      news.push(connection);
      isUrgent ||= this.now - toldAt >= (attachment.timeoutMs * millisecond) / 4;
    }
    if (!isUrgent) return;
    const told = this.now;
    for (const connection of news) connection.toldAt = told;
    const sessions = news.map(({ attachment }) => attachment?.session ?? 0n);
    append({ kind: "alive", ...tag(), sessions, silent }, () => {
      for (const connection of news) connection.prove(told);
    });
  }

  /** Clients that have left, or were not heard for half of their time-outs. Each is told once. */
  private silences(): Silence[] {
    const silent: Silence[] = [];
    const add = (session: bigint, heardAt: Micros): void =>
      void silent.push({ session, ageMs: Math.floor((this.now - heardAt) / millisecond) });
    for (const [session, heardAt] of this.gone) {
      if (silent.length >= entryItemsMax) return silent;
      this.gone.delete(session);
      if (!this.options.connections.has(session)) add(session, heardAt);
    }
    for (const connection of this.options.connections.values()) {
      const { attachment, heardAt, toldAt, silenceToldAt } = connection;
      if (attachment === undefined || heardAt > toldAt || silenceToldAt >= heardAt) continue;
      if (this.now - heardAt < (attachment.timeoutMs * millisecond) / 2) continue;
      if (!heardOn(connection).isLast) continue;
      if (silent.length >= entryItemsMax) break;
      connection.silenceToldAt = this.now;
      // From here on the leader waits no longer than it must. Who speaks again is answered once it knows.
      connection.provenAt = Number.NEGATIVE_INFINITY;
      add(attachment.session, heardAt);
    }
    return silent;
  }
}

/**
 * A connect entry can reach the log long after the client gave that connection up and was answered on another one. So
 * until a resumed connection hears from the client, its silence says nothing about the client.
 */
function heardOn({ heardAt, resumedAt }: ClientConnection): Heard {
  return { at: Math.max(heardAt, resumedAt), isLast: heardAt >= resumedAt, movedAt: resumedAt };
}
