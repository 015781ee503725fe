import {
  type Effects,
  type Instant,
  type PostgresPlan,
  Refusal,
  type ServerEvent,
  type SessionId,
  type Startup,
} from "../protocol.ts";
import type { Cluster } from "../server/cluster.ts";
import { superuser } from "../server/settings.ts";
import type { Trait } from "../sql/rewrite.ts";
import { parseDuration, storedName } from "../sql/timeouts.ts";
import { canceled, terminated } from "./errors.ts";
import { Mailbox } from "./mailbox.ts";
import type { Monitor } from "./monitor.ts";
import { Session, type SessionContext } from "./session.ts";

/** What is known about the code in a server's databases. */
export interface Code {
  readonly traits: Set<Trait>;
}

/**
 * Drives a real server through one run. One backend runs at a time, and a step ends when each is idle or waits,
 * so the outcome depends only on the order of events and never on the machine's speed.
 */
export class LockStep implements SessionContext {
  now: Instant = { monotonic: 0, wall: 0 };
  startedAt: Instant = this.now;
  active: Session | undefined;
  asynchronousCommitAt: Instant | undefined;
  readonly plan: PostgresPlan;
  readonly monitor: Monitor;
  readonly mailbox: Mailbox;
  readonly traits: Set<Trait>;
  readonly effects: Effects = [];
  readonly sessions: Map<SessionId, Session> = new Map();
  readonly blocked: Set<Session> = new Set();
  private readonly cluster: Cluster;
  /** A notification can outlive the session that sent it. */
  private readonly formerPids = new Map<number, SessionId>();

  constructor(plan: PostgresPlan, cluster: Cluster, monitor: Monitor, code: Code | undefined) {
    this.plan = plan;
    this.cluster = cluster;
    this.monitor = monitor;
    this.mailbox = new Mailbox(cluster.data);
    this.traits = new Set(code?.traits);
  }

  simulatedPid(realPid: number): SessionId {
    const session = [...this.sessions.values()].find(({ backend }) => backend.pid === realPid);
    return session?.id ?? this.formerPids.get(realPid) ?? 0;
  }

  /** @throws Refusal */
  async step(event: ServerEvent, now: Instant): Promise<Effects> {
    this.now = now;
    this.active = undefined;
    await this.handle(event);
    // Input is only queued, so no backend has run yet.
    if (event.type !== "input" || (await this.sessions.get(event.session)?.advance())) {
      do for (const session of this.sessions.values()) await session.collectNotifications();
      while (await this.runNext());
    }
    for (const session of this.sessions.values()) {
      session.report();
      if (!session.isClosed) continue;
      this.sessions.delete(session.id);
      if (session.backend.pid !== 0) this.formerPids.set(session.backend.pid, session.id);
    }
    return this.effects.splice(0);
  }

  private async handle(event: ServerEvent): Promise<void> {
    const session = "session" in event ? this.sessions.get(event.session) : undefined;
    switch (event.type) {
      case "start":
        this.startedAt = this.now;
        this.asynchronousCommitAt = undefined;
        return;
      case "crash":
        return this.refuseLostCommits();
      case "terminate":
        for (const id of event.committed ?? []) await this.sessions.get(id)?.shutDown();
        for (const id of event.sessions) await this.sessions.get(id)?.terminate(terminated);
        return;
      case "open": {
        const startup = await this.adapt(event.startup);
        const opened = new Session(event.session, event.address, this.cluster.connect(startup), this);
        this.effects.push([opened.id, { type: "connects", database: startup.parameters["database"] ?? "" }]);
        this.sessions.set(opened.id, opened);
        return opened.open(event.seed, event.announces);
      }
      case "input":
        return session?.conversation.requests.push(event.bytes);
      case "disconnect":
        return session?.onDisconnect();
      case "proceed":
        return session?.onProceed();
      case "synced":
        return session?.onSynced();
      case "timer":
        return session?.onTimer();
      case "cancel":
        return session?.cancel(canceled);
    }
  }

  /** Commits cannot be undone here. Source of the window: PostgreSQL's manual, "Asynchronous Commit". */
  private refuseLostCommits(): void {
    const { asynchronousCommitAt, now, plan } = this;
    const riskWindow = 3 * parseDuration(plan.settings["wal_writer_delay"] ?? "200", "ms");
    if (asynchronousCommitAt !== undefined && now.monotonic - asynchronousCommitAt.monotonic < riskWindow)
      throw new Refusal("synchronous_commit = off just before a crash", "");
  }

  /** @returns false if no session can run. */
  private async runNext(): Promise<boolean> {
    const waiters = [...this.blocked];
    const blockers = await this.monitor.blockers(waiters.map(({ backend }) => backend.pid));
    const granted = waiters.find((_, i) => blockers[i]?.length === 0);
    await granted?.onLockGranted();
    if (granted !== undefined) return true;
    for (const session of this.sessions.values()) if (await session.advance()) return true;
    return false;
  }

  /** Accepts the credentials that the service uses in production. */
  private async adapt({ version, parameters }: Startup): Promise<Startup> {
    const { user = "", database = user, options = "", replication = "off" } = parameters;
    if (!/^(off|false|no|0)$/.test(replication)) throw new Refusal("replication", "");
    const exists = await this.monitor.exists(user, database);
    return {
      version,
      parameters: {
        ...Object.fromEntries(Object.entries(parameters).map(([name, value]) => [storedName(name), value])),
        user: exists.user ? user : superuser,
        database: exists.database || this.plan.database !== undefined ? database : "postgres",
        options: options.replace(/(?<=-c\s*|--)[\w-]+(?==)/g, storedName),
      },
    };
  }
}
