/** A host that runs the machine's real PostgreSQL in lock step with the simulation. */

import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { CrashKind } from "../../../../sim/engine/machines.ts";
import type { Site } from "../../../../sim/world/decisions.ts";
import { epoch } from "../../../../sim/world/world.ts";
import type { Guest } from "../../guest.ts";
import type { DatabaseFault, HostPlan, Query, QueryResult } from "../../protocol.ts";
import type { RunState } from "../../run/run-state.ts";
import { type Database, type DatabaseImage, DatabaseSetupError, type WaitListener } from "../database.ts";
import { digestOf } from "./digest.ts";
import { DirectSession } from "./direct-session.ts";
import { describeFailure, Link, type LinkFailure } from "./link.ts";
import { Listener } from "./listener.ts";
import { OfflineSession } from "./offline.ts";
import type { Instant, PostgresPlan } from "./protocol.ts";
import { applySchema } from "./schema.ts";
import { directConnectionsMax } from "./server/settings.ts";
import { callThread } from "./thread-call.ts";

const resetUnlogged = `set transaction isolation level read committed, read write;
  select quorumlog_reset_unlogged() as tables, array(select datname from pg_database
    where datallowconn and not datistemplate and datname <> current_database()) as others`;

/** How long a restarted server listens before it accepts sessions. */
const restartTime: Micros = 10 * millisecond;
const recoveryTime: Micros = 100 * millisecond;
const statementCharsMax = 100;
/** The errors for an unknown table, column, function or schema. */
const missingObject = /^(42P01|42703|42883|3F000)$/;

export function openDatabase(run: RunState, host: HostPlan): Database {
  const plan = host.database?.settings as PostgresPlan;
  const server = run.plan.hosts.filter(({ database }) => database?.kind === "postgres").indexOf(host);
  const setupError = (reason: string): Error => new DatabaseSetupError(`hosts.${host.name}: ${reason}`);
  let reply = callThread({ type: "reset", server, plan, image: run.preparation?.reuse?.image });
  if (reply.type === "no-template") {
    const link = new Link(server, {
      now: () => ({ monotonic: 0, wall: epoch }),
      seed: (session) => session << 16,
      failed: () => undefined,
    });
    // The watchdog would take a long schema for a hang.
    const failure = applySchema(link, plan, () => run.onTurn(host.name, 0));
    const feature = link.failure?.type === "refused" ? link.failure.feature : undefined;
    if (failure !== undefined) throw Object.assign(setupError(failure), { feature });
    reply = callThread({ type: "save-template", server });
  }
  if (reply.type === "failed") throw setupError(reply.message);
  return new PostgresHost(run, host, plan, server);
}

class PostgresHost implements Database {
  readonly image: DatabaseImage;
  readonly hasNames = true;
  private readonly run: RunState;
  private readonly host: HostPlan;
  private readonly plan: PostgresPlan;
  private readonly link: Link;
  private readonly faultSites = new Map<string, { readonly site: Site; count: number }>();
  private guest: Guest | undefined;
  private listener: Listener | undefined;
  /** Of the next or the current process. The first is ready at once, as behind a health check. */
  private startTime: Micros = 0;
  /** The databases other than the default one to which programs have connected. */
  private readonly otherDatabases = new Set<string>();
  /** The host's wall clock minus the world's time, as last seen. */
  private wallOffset: Micros = epoch;
  /** A new session costs ten times as much as a query, and clients often poll. */
  private spareSession: DirectSession | undefined;
  private runningQueries = 0;
  private readonly queuedQueries: (() => void)[] = [];

  constructor(run: RunState, host: HostPlan, plan: PostgresPlan, server: number) {
    this.run = run;
    this.host = host;
    this.plan = plan;
    this.link = new Link(server, {
      now: () => this.now(),
      seed: (session) => run.world.random.stream(`postgres(${host.name})`).draw(session),
      failed: (failure, peer) => this.fail(failure, peer?.host ?? host.name),
    });
    this.image = {
      digest: () =>
        digestOf((statement, database) =>
          this.queryAfterRun({ host: host.name, statement, parameters: [] }, database),
        ),
      save: (image) => {
        const reply = callThread({ type: "save-template", server, image });
        if (reply.type === "failed") throw new DatabaseSetupError(`hosts.${host.name}: ${reply.message}`);
      },
    };
  }

  start(guest: Guest): void {
    const { now, faultsEndAt } = this.run;
    // When the faults end, every host is up.
    if (now <= faultsEndAt) this.startTime = Math.min(this.startTime, faultsEndAt - now);
    this.guest = guest;
    this.link.send({ type: "start" });
    const listener = new Listener(guest, this.link, this.plan, {
      occurs: (fault, caller) => this.occurs(fault, caller),
      connects: (name) => name === (this.plan.database ?? "postgres") || this.otherDatabases.add(name),
      uninterrupted: (caller, sql, code) => this.reportUninterrupted(caller, sql, code),
    });
    this.listener = listener;
    listener.isStarting = true;
    this.whenReady(() => {
      listener.isStarting = false;
    });
  }

  whenReady(ready: () => void): void {
    if (this.startTime === 0) ready();
    else this.guest?.later(this.startTime, ready);
  }

  ended(how: CrashKind): void {
    const isCrash = this.listener?.isStopping === false;
    // First, because it concerns only the commits that were acknowledged.
    if (isCrash) this.link.send({ type: "crash" });
    this.listener?.ended(how);
    if (this.listener !== undefined) this.startTime = isCrash ? recoveryTime : restartTime;
    this.listener = this.guest = undefined;
    if (isCrash) this.resetUnloggedTables();
  }

  query(query: Query, done: (result: QueryResult) => void, onWait?: WaitListener): void {
    const name = query.host.slice(this.host.name.length + 1) || undefined;
    const finish = (result: QueryResult): void => done(name === undefined ? this.explain(result) : result);
    if (this.run.isOver) finish(this.queryAfterRun(query, name));
    else this.queryInRun(query, name, finish, onWait);
  }

  /** A query that names no database may have read another one than the programs use. */
  private explain(result: QueryResult): QueryResult {
    const { name } = this.host;
    const [other] = this.otherDatabases;
    if (other === undefined || this.plan.database !== undefined) return result;
    const hint = `query("${name}") reads the database "postgres", but a program uses the database "${other}". Name one, as in query("${name}:${other}"), or pass \`database: "${other}"\` to postgres().`;
    if ("value" in result) this.run.timeline.gap(`${name} database`, hint);
    else if (missingObject.test(result.error.code ?? ""))
      return { error: { ...result.error, message: `${result.error.message}. ${hint}` } };
    return result;
  }

  private reportUninterrupted(caller: string, sql: string, code: string): void {
    if (this.run.isInSetup) return;
    const line = sql.replace(/\s+/g, " ");
    const shown = line.length > statementCharsMax ? `${line.slice(0, statementCharsMax)}…` : line;
    this.run.timeline.gap(
      code,
      `${caller} sent ${JSON.stringify(shown)} to ${this.host.name}. Other sessions do not interleave between the statements of ${code} unless one waits, so races between them are untested.`,
    );
  }

  /** @param name of a database other than the default one. */
  private queryInRun(
    query: Query,
    name: string | undefined,
    done: (result: QueryResult) => void,
    onWait?: WaitListener,
  ): void {
    if (this.runningQueries >= directConnectionsMax)
      return void this.queuedQueries.push(() => this.queryInRun(query, name, done, onWait));
    this.runningQueries += 1;
    const session =
      (name === undefined ? this.takeSpare() : undefined) ?? this.openSession(name ?? this.plan.database);
    session.onWait = onWait;
    session.query(query.statement, query.parameters, (result) => {
      done(conclude(session, result));
      if (name !== undefined || session.isInTransaction || !/^\s*select\b/i.test(query.statement))
        session.close();
      else session.query("discard all", [], () => this.keepSpare(session));
      this.runningQueries -= 1;
      this.queuedQueries.shift()?.();
    });
  }

  private openSession(database: string | undefined): DirectSession {
    const { run, link, plan } = this;
    return new DirectSession(link, { ...plan, database }, (at, act) =>
      run.after(Math.max(0, at - run.now), act),
    );
  }

  /** Visits the databases in turn. */
  private resetUnloggedTables(database = this.plan.database, remaining?: readonly string[]): void {
    const { run, host } = this;
    const session = this.openSession(database);
    session.query(resetUnlogged, [], (result) => {
      session.close();
      if ("error" in result)
        return this.fail(
          { type: "failed", message: `Cannot empty the unlogged tables: ${result.error.message}` },
          host.name,
        );
      const [{ tables, others }] = result.value as [{ tables: string[]; others: string[] }];
      if (tables.length > 0)
        run.timeline.note(host.name, `loses the rows of its unlogged tables: ${tables.join(", ")}`);
      const [next, ...rest] = remaining ?? others;
      if (next !== undefined) this.resetUnloggedTables(next, rest);
    });
  }

  private takeSpare(): DirectSession | undefined {
    const spare = this.spareSession;
    this.spareSession = undefined;
    return spare?.isClosed ? undefined : spare;
  }

  private keepSpare(session: DirectSession): void {
    this.spareSession?.close();
    this.spareSession = session;
  }

  private queryAfterRun({ statement, parameters }: Query, database = this.plan.database): QueryResult {
    const { link } = this;
    // Nothing would release the locks of open transactions any more.
    const sessions = [...link.peers.keys()];
    link.peers.clear();
    link.send({ type: "terminate", sessions });
    const offline = new OfflineSession(link, { ...this.plan, database });
    return conclude(offline.session, offline.query(statement, parameters));
  }

  private now(): Instant {
    const { now } = this.run;
    if (this.guest?.alive) this.wallOffset = Math.round(this.guest.clock.wall()) - now;
    return { monotonic: now, wall: now + this.wallOffset };
  }

  private occurs(fault: DatabaseFault, caller: string): boolean {
    const { world, plan, isFaulty } = this.run;
    const { name, isSpared } = this.host;
    const probability = plan.databaseFaults?.[fault];
    if (probability === undefined || isSpared === true || !isFaulty) return false;
    const subject = `${caller}>${name}`;
    const key = `${fault}(${subject})`;
    const entry = this.faultSites.getOrInsertComputed(key, () => ({
      site: world.decisions.site(fault, subject, name, world.random.stream(key)),
      count: 0,
    }));
    return entry.site.occurs(entry.count++, this.run.isInMix(fault) ? probability : 0);
  }

  private fail(failure: LinkFailure, caller: string): void {
    if (failure.type === "refused") this.run.refuse(caller, failure.feature, failure.sql);
    else this.run.fail("simulator", this.host.name, describeFailure(failure), "");
  }
}

function conclude(session: DirectSession, result: QueryResult): QueryResult {
  const isUnfinished = session.isInTransaction && "value" in result;
  const message = "query: a transaction cannot span calls, so put BEGIN and COMMIT in the same call.";
  return isUnfinished ? { error: { message } } : result;
}
