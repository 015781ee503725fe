import { type Micros, millisecond } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { Events } from "../io/events.ts";
import type { ZooKeeperConnection } from "./connection.ts";
import { sessionEvent } from "./events.ts";
import type { MetadataLimits } from "./limits.ts";
import { type AliveEntry, type ConnectEntry, encodeEntry, type Silence, type Tag } from "./log-entry.ts";
import { reportDelayGranted, reportDelayReliedOn } from "./report-delay.ts";
import type { MetadataLog } from "./server.ts";
import type { MetadataState } from "./state.ts";
import { planSweep } from "./sweep.ts";

/** Maximum sessions per entry, to keep entries small. */
const entryItemsMax = 10_000;

export interface SessionTrackerOptions {
  readonly state: MetadataState;
  readonly log: MetadataLog;
  readonly clock: Clock;
  readonly limits: MetadataLimits;
  /** The connections of this server, by session. */
  readonly connections: ReadonlyMap<bigint, ZooKeeperConnection>;
  readonly events?: Events;
  tag(): Tag;
  /** Whether the connection has entries that are numbered, but still wait for admission to the log. */
  hasQueuedEntries(connection: ZooKeeperConnection): boolean;
  /** @param applied is called once the entry is applied; never if it is lost. */
  append(entry: AliveEntry, applied: () => void): void;
}

/** What the leader knows about the time until which a session's client may have been answered. */
interface Activity {
  /** According to the latest heartbeat, report of silence or closed connection. A report can lower it. */
  reportedUntil: Micros;
  /**
   * What no report can rule out, because its author may not have known of it: the responses of an earlier leader,
   * of this leader, and on both connections of a move. It never decreases.
   */
  floor: Micros;
  /** The highest entry number among the heartbeats that the session's current server has written for it. */
  heartbeatNumber: number;
}

/**
 * Tracks session liveness. The leader expires sessions that have been silent for their timeout. It observes
 * its own clients directly, and those of other servers through the log. A write counts as a heartbeat; for
 * clients that only read or ping, their server periodically writes one entry that covers all of them.
 *
 * A client relies on its session for one timeout after the last response that it received. So the leader
 * gives clients of other servers an extra report delay, and their server responds only while their last
 * heartbeat in the log is no older than that. A new leader gives every session the same extra time, so a leader
 * responds only while its last confirmation by a majority is no older than that either.
 */
export class SessionTracker {
  private readonly options: SessionTrackerOptions;
  /**
   * By session; empty unless this node is the leader. It is cleared in each term, because a session may have
   * been active under another leader in between.
   */
  private readonly activities = new Map<bigint, Activity>();
  /** Sessions whose connection to this server has closed, with the time of their last activity. */
  private readonly disconnected = new Map<bigint, Micros>();
  /** Whether this node led at the last step, in `term`. `activities` and `leadingSince` are valid only then. */
  private leading = false;
  private leadingSince: Micros = 0;
  private term = 0;
  private steps = 0;
  /** The server's start time, until it has seen a leader. */
  private leaderSeenAt: Micros;
  private hasSeenLeader = false;
  private sweptAt: Micros;

  constructor(options: SessionTrackerOptions) {
    this.options = options;
    this.leaderSeenAt = options.clock.monotonic();
    this.sweptAt = this.leaderSeenAt;
  }

  private get now(): Micros {
    return this.options.clock.monotonic();
  }

  /** There has been no leader for so long that clients should try another server. */
  get isLeaderlessTooLong(): boolean {
    const { leaderlessMax, firstLeaderMax } = this.options.limits;
    return this.now - this.leaderSeenAt > (this.hasSeenLeader ? leaderlessMax : firstLeaderMax);
  }

  /**
   * Whether the session is guaranteed to survive for a full timeout from now, even if its client falls
   * silent.
   */
  hasLease({ attachment, leaseConfirmedAt }: ZooKeeperConnection): boolean {
    if (attachment === undefined) return true;
    const confirmedAt = Math.max(leaseConfirmedAt, this.options.log.confirmedAt);
    return this.now <= confirmedAt + reportDelayReliedOn(this.options.limits, attachment.timeoutMs);
  }

  /** Called four times per tick, because a late report could expire a session with the minimum timeout. */
  step(): void {
    const { log, limits } = this.options;
    if (log.hasLeader) {
      this.leaderSeenAt = this.now;
      this.hasSeenLeader = true;
    }
    this.steps += 1;
    if (!log.leads) {
      this.leading = false;
      this.activities.clear();
      this.reportToLeader();
      return;
    }
    // Another server may have led since the last step.
    if (log.term !== this.term) this.leading = false;
    this.term = log.term;
    if (!this.leading) this.becomeLeader();
    for (const connection of this.options.connections.values())
      if (connection.responses.heldFrames > 0) connection.releaseResponses();
    if (this.steps % 4 === 0) this.expire();
    if (this.now - this.sweptAt >= limits.sweepInterval) this.sweep();
  }

  private becomeLeader(): void {
    this.leading = true;
    this.leadingSince = this.now;
    this.activities.clear();
    this.disconnected.clear();
  }

  /** Undefined if this node does not lead, or the session has ended. */
  private activityOf(session: bigint): Activity | undefined {
    if (!this.leading || !this.options.state.sessions.has(session)) return undefined;
    let activity = this.activities.get(session);
    if (activity === undefined) {
      // An earlier leader writes nothing about its own clients, and may answer them for another report delay.
      activity = { reportedUntil: 0, floor: this.leaseEnd(session, this.leadingSince), heartbeatNumber: 0 };
      this.activities.set(session, activity);
    }
    return activity;
  }

  private leaseEnd(session: bigint, confirmedAt: Micros): Micros {
    const { limits, state } = this.options;
    return confirmedAt + reportDelayGranted(limits, state.sessions.get(session)?.timeoutMs ?? 0);
  }

  /** The latest time at which any server may have answered the client. Its timeout counts from then. */
  private answeredUntil(session: bigint): Micros {
    const { reportedUntil = 0, floor = 0 } = this.activityOf(session) ?? {};
    return Math.max(this.options.connections.get(session)?.heardAt ?? reportedUntil, floor);
  }

  /** Records a connect entry that has opened a session. @param isLocal whether this server proposed it. */
  opened(entry: ConnectEntry, isLocal: boolean): void {
    if (isLocal && this.leading)
      this.activities.set(entry.session, { reportedUntil: 0, floor: 0, heartbeatNumber: 0 });
    this.heard(entry.session, entry);
  }

  /**
   * Records a connect entry that has moved a session, before its previous connection is closed. The client may
   * have abandoned the new connection and still use the previous one. If it has not, a report about the previous
   * one may still be on its way, and must not end the lease of the new one.
   */
  resumed(entry: ConnectEntry, isLocal: boolean): void {
    const { session } = entry;
    const activity = this.activityOf(session);
    if (activity === undefined) return;
    const previousUntil = this.answeredUntil(session);
    activity.floor = Math.max(previousUntil, isLocal ? this.now : this.leaseEnd(session, this.now));
    activity.heartbeatNumber = 0;
    this.heard(session, entry);
  }

  /** Records a heartbeat from the log. */
  heard(session: bigint, tag: Tag): void {
    const activity = this.activityOf(session);
    if (activity === undefined) return;
    activity.reportedUntil = this.leaseEnd(session, this.now);
    if (this.isFromCurrentServer(session, tag))
      activity.heartbeatNumber = Math.max(activity.heartbeatNumber, tag.number);
  }

  /**
   * Records a report from the log of how long a session has been silent, unless the session has since moved to
   * another server, or a later heartbeat has overtaken the report.
   */
  silent({ session, ageMs }: Silence, tag: Tag): void {
    const activity = this.activityOf(session);
    if (activity === undefined || !this.isFromCurrentServer(session, tag)) return;
    if (tag.number < activity.heartbeatNumber) return;
    // The age omits the report's time in transit, so a late report would otherwise postpone the expiry.
    activity.reportedUntil = Math.min(activity.reportedUntil, this.now - ageMs * millisecond);
  }

  private isFromCurrentServer(session: bigint, { origin }: Tag): boolean {
    return this.options.state.sessions.get(session)?.origin === origin;
  }

  /** A connection to this server has closed. Its session continues without one. */
  connectionClosed(connection: ZooKeeperConnection): void {
    const { attachment, heardAt } = connection;
    if (attachment === undefined) return;
    const activity = this.activityOf(attachment.session);
    if (activity !== undefined) {
      activity.reportedUntil = heardAt;
      activity.floor = Math.max(activity.floor, heardAt);
    } else if (isHeardSinceResume(connection)) this.disconnected.set(attachment.session, heardAt);
  }

  sessionEnded(session: bigint): void {
    this.activities.delete(session);
    this.disconnected.delete(session);
  }

  private expire(): void {
    const { state, connections, log, tag } = this.options;
    const silent: bigint[] = [];
    for (const { id, timeoutMs } of state.sessions.values()) {
      if (this.now < this.answeredUntil(id) + timeoutMs * millisecond) continue;
      if (silent.push(id) >= entryItemsMax) break;
    }
    if (silent.length === 0) return;
    for (const id of silent)
      this.options.events?.emit(
        sessionEvent("proposes to expire", id, { values: { asOf: state.index }, isHandOver: true }),
      );
    log.propose(encodeEntry({ kind: "expire", ...tag(), asOf: state.index, sessions: silent }));
    // Until the entry is applied, a response would promise the client another timeout. If the session survives,
    // the client resumes it through the log.
    for (const id of silent) connections.get(id)?.end();
  }

  private sweep(): void {
    this.sweptAt = this.now;
    const { state, log, tag, limits } = this.options;
    const { paths, time, isComplete } = planSweep(state.tree, log);
    // The rest follows after a tick, not after a whole interval.
    if (!isComplete) this.sweptAt -= Math.max(limits.sweepInterval - limits.tick, 0);
    if (paths.length > 0) log.propose(encodeEntry({ kind: "sweep", ...tag(), time, paths }));
  }

  /**
   * Reports clients that the leader would otherwise expire soon, along with all other unreported activity.
   */
  private reportToLeader(): void {
    const { connections, tag, append } = this.options;
    const silent = this.silences();
    const active: ZooKeeperConnection[] = [];
    let isUrgent = silent.length > 0;
    for (const connection of connections.values()) {
      const { attachment, heardAt, leaseRequestedAt } = connection;
      if (attachment === undefined || heardAt <= leaseRequestedAt || active.length >= entryItemsMax) continue;
      active.push(connection);
      isUrgent ||= this.now - leaseRequestedAt >= (attachment.timeoutMs * millisecond) / 4;
    }
    if (!isUrgent) return;
    for (const { session, ageMs } of silent)
      this.options.events?.emit(sessionEvent("reports the silence of", session, { values: { ageMs } }));
    const reportedAt = this.now;
    for (const connection of active) connection.leaseRequestedAt = reportedAt;
    const sessions = active.map(({ attachment }) => attachment?.session ?? 0n);
    append({ kind: "alive", ...tag(), sessions, silent }, () => {
      for (const connection of active) connection.confirmLease(reportedAt);
    });
  }

  /** Clients that have disconnected, or have been silent for half of their timeout. Each is reported at most once. */
  private silences(): Silence[] {
    const silent: Silence[] = [];
    const add = (session: bigint, heardAt: Micros): void =>
      void silent.push({ session, ageMs: Math.floor((this.now - heardAt) / millisecond) });
    for (const [session, heardAt] of this.disconnected) {
      if (silent.length >= entryItemsMax) return silent;
      this.disconnected.delete(session);
      if (!this.options.connections.has(session)) add(session, heardAt);
    }
    for (const connection of this.options.connections.values()) {
      const { attachment, heardAt, leaseRequestedAt, silenceReportedAt } = connection;
      if (attachment === undefined || heardAt > leaseRequestedAt || silenceReportedAt >= heardAt) continue;
      if (this.now - heardAt < (attachment.timeoutMs * millisecond) / 2) continue;
      if (!isHeardSinceResume(connection)) continue;
      if (silent.length >= entryItemsMax) break;
      connection.silenceReportedAt = this.now;
      // A queued write will renew the lease. It has a lower number than a report, so it would not cancel a late one.
      if (this.options.hasQueuedEntries(connection)) continue;
      // The leader will now drop the extra delay, so revoke the lease. If the client resumes, its responses
      // wait for a new heartbeat.
      connection.leaseConfirmedAt = Number.NEGATIVE_INFINITY;
      add(attachment.session, heardAt);
    }
    return silent;
  }
}

/**
 * A connect entry can reach the log long after the client abandoned that connection and continued on another
 * one. So until a resumed connection hears from the client, its silence is not reported: a leader of 0.5 would
 * rely on that report.
 */
function isHeardSinceResume({ heardAt, resumedAt }: ZooKeeperConnection): boolean {
  return heardAt >= resumedAt;
}
