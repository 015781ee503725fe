import {
  decodeReport,
  errorResponse,
  FieldReader,
  integer,
  type Message,
  message,
  type Report,
} from "../messages.ts";
import { type Effect, type Instant, Refusal, type SessionId } from "../protocol.ts";
import type { Backend } from "../server/backend.ts";
import { callCode } from "../sql/catalog.ts";
import { describeCommands, endsTransaction, exceedsPauses, type Pause } from "../sql/commands.ts";
import type { Trait } from "../sql/rewrite.ts";
import { keepAliveOf, observedSettings, storedName } from "../sql/timeouts.ts";
import { canceled, timeoutErrors } from "./errors.ts";
import { Outbox } from "./outbox.ts";
import { showsRealClock } from "./real-clock.ts";
import { Recorder } from "./recorder.ts";
import { type Request, RequestQueue, untilReady } from "./requests.ts";
import { SessionTimers } from "./session-timers.ts";

export interface ConversationContext {
  readonly now: Instant;
  readonly traits: Set<Trait>;
  /** The latest commit that a real server would have acknowledged before its sync. */
  asynchronousCommitAt: Instant | undefined;
  /** 0 for a process that is not a session's. */
  simulatedPid(realPid: number): SessionId;
}

/** Each message of the extended protocol gets exactly one of these, unless it fails. */
const finalReplies = "123TnCIs";
/** The output of VERBOSE is dropped, because it includes real durations. */
const maintenanceSources = /^(analyze|vacuum|cluster|index)/;
const sampleReport =
  /^(".*"): scanned (\d+) of (\d+) pages, containing (\d+) live rows.* (\d+) rows in sample/;

/** Follows the protocol between a client and its backend, and removes from it what differs between two runs. */
export class Conversation {
  readonly requests: RequestQueue;
  readonly outbox: Outbox = new Outbox();
  readonly timers: SessionTimers = new SessionTimers();
  readonly recorder: Recorder;
  /** From the latest ReadyForQuery: idle, in a transaction block, or in a failed one. */
  status = "I";
  /** Unlike `status`, it follows the statements of a pipeline. */
  isInBlock = false;
  /** Whether nothing has been sent since the latest ReadyForQuery. */
  isReady = false;
  hasListened = false;
  statementAt: Instant;
  transactionAt: Instant | undefined;
  /** The call of `quorumlog_ask` that the backend waits in. */
  call: Report | undefined;
  /** Replaces the error of a statement that the simulation has canceled. */
  cancelReason: Report | undefined;
  private readonly backend: Backend;
  private readonly context: ConversationContext;
  private readonly emit: (effect: Effect) => void;
  private request: Request = { messages: [], replies: untilReady };
  private repliesDue = untilReady;
  /** The type of the next reply to something that the client did not send. */
  private hiddenType = "";
  /** Of the latest query: how many of its statements have completed, and the code that has reported that it runs. */
  private completedCommands = 0;
  private readonly uninterrupted = new Set<string>();
  private areSettingsStale = true;
  private maySettingsRevert = false;
  private commitsAsynchronously = false;

  constructor(
    backend: Backend,
    context: ConversationContext,
    emit: (effect: Effect) => void,
    interleaves: boolean,
  ) {
    this.requests = new RequestQueue(interleaves);
    this.emit = emit;
    this.backend = backend;
    this.context = context;
    this.recorder = new Recorder(emit);
    this.statementAt = context.now;
  }

  get isComplete(): boolean {
    return this.repliesDue === 0;
  }

  get hasExecuted(): boolean {
    return this.request.executes === true || this.request.commits === true;
  }

  /** The request has arrived. A commit is sent only later. */
  begin(request: Request): void {
    const { now, traits } = this.context;
    this.request = request;
    this.recorder.begin(request);
    this.timers.stop("idle_session_timeout", "idle_in_transaction_session_timeout");
    if (request.statement === undefined) return;
    for (const trait of request.statement.traits) traits.add(trait);
    if (request.statement.changesSetting) this.areSettingsStale = this.maySettingsRevert = true;
    const { commands } = request.statement;
    this.completedCommands = 0;
    this.uninterrupted.clear();
    if (request.executes === true && exceedsPauses(commands))
      this.emit({ type: "uninterrupted", code: "a long query", sql: request.statement.text });
    // No pause precedes the first statement of a query.
    if (this.transactionAt === undefined || (commands.length > 1 && endsTransaction(commands[0])))
      this.beginTransaction(now);
    this.statementAt = now;
  }

  /** The current statement runs this code without a pause, although it has several statements. */
  private onUninterrupted(code: string): void {
    if (this.uninterrupted.has(code)) return;
    this.uninterrupted.add(code);
    const { sql } = this.recorder;
    const command = describeCommands(sql)[this.completedCommands];
    this.emit({ type: "uninterrupted", code, sql: sql.slice(command?.start, command?.end) });
  }

  /** Call it before the backend continues after a call of `quorumlog_pause`. */
  resume(pause: Pause): void {
    const { context } = this;
    const isInner = pause.startsWith("inner");
    if (!isInner) this.hiddenType = "C";
    // Only in a procedure does the server read its clock again. Otherwise the time of the query counts.
    if (pause !== "statement") this.beginTransaction(isInner ? context.now : this.statementAt);
    if (pause === "inner commit" && this.commitsAsynchronously) context.asynchronousCommitAt = context.now;
  }

  send(): void {
    const { messages, replies, statement } = this.request;
    if (statement !== undefined) this.timers.start(this.context.now.monotonic, "statement_timeout");
    this.isReady &&= replies === 0;
    this.repliesDue = replies;
    this.backend.send(replies === untilReady ? messages : [...messages, message("H")]);
  }

  /** Processes what the backend has sent so far. @throws Refusal */
  receive(): void {
    for (const received of this.backend.take()) {
      const { type } = received;
      const isHidden = type === this.hiddenType;
      if (isHidden) this.hiddenType = "";
      if (finalReplies.includes(type)) this.repliesDue -= 1;
      const shown = this.translate(received);
      if (shown === undefined || isHidden || (this.request.isConverted && "12n".includes(type))) continue;
      if (type === "C") this.completedCommands += 1;
      this.recorder.observe(shown);
      const isCommit = this.outbox.add(shown);
      if (isCommit && this.commitsAsynchronously) this.context.asynchronousCommitAt = this.context.now;
    }
  }

  /** Call it once the request is complete. */
  async finish(): Promise<void> {
    this.cancelReason = undefined;
    if (this.request.isFlushed) this.outbox.flush();
    if (this.requests.copy === undefined) this.timers.stop("statement_timeout");
    if (!this.isReady || !this.areSettingsStale || this.status === "E") return;
    // SHOW takes no snapshot, so it does not affect the transaction.
    const rows = await this.backend.queryAside(observedSettings.map((name) => `show ${storedName(name)}`));
    this.configure(rows.flat());
    this.areSettingsStale = false;
    this.maySettingsRevert = this.status !== "I";
  }

  /** Takes the values of `observedSettings`. */
  private configure(texts: readonly string[]): void {
    const values = new Map(observedSettings.map((name, i) => [name, texts[i] ?? ""]));
    this.commitsAsynchronously = values.get("synchronous_commit") === "off";
    this.timers.configure(values, this.recorder.sql);
    this.emit({ type: "keep-alive", options: keepAliveOf(values, this.recorder.sql) });
  }

  private beginTransaction(at: Instant): void {
    this.transactionAt = at;
    this.timers.start(this.context.now.monotonic, "transaction_timeout");
  }

  private endTransaction(): void {
    this.transactionAt = undefined;
    this.timers.stop("transaction_timeout");
  }

  private translate(received: Message): Message | undefined {
    const { type, body } = received;
    if (type === "E") return this.onError(received);
    if (type === "N") return this.onNotice(received);
    if (type === "K" || type === "A") {
      const pid = integer(4, this.context.simulatedPid(body.readUInt32BE(0)));
      // The id also serves as the key for canceling.
      return message(type, pid, type === "K" ? pid : body.subarray(4));
    }
    if (type === "Z") this.onReady(body.toString());
    else if (type === "C") this.onCommandComplete(new FieldReader(body).text());
    else if (type === "G") {
      this.requests.copy = this.request.messages.some((sent) => sent.type === "E") ? "extended" : "simple";
      this.repliesDue = 0;
    } else if ((type === "D" || type === "d") && showsRealClock(body))
      throw new Refusal("the real clock", this.recorder.sql);
    return received;
  }

  private onReady(status: string): void {
    this.status = status;
    this.isInBlock = status !== "I";
    this.isReady = true;
    this.repliesDue = 0;
    const idleTimeout = status === "I" ? "idle_session_timeout" : "idle_in_transaction_session_timeout";
    this.timers.start(this.context.now.monotonic, idleTimeout);
    if (status !== "I") return;
    this.endTransaction();
    this.areSettingsStale ||= this.maySettingsRevert;
  }

  private onCommandComplete(tag: string): void {
    const { now } = this.context;
    this.timers.start(now.monotonic, "statement_timeout");
    this.hasListened ||= tag === "LISTEN";
    this.areSettingsStale ||=
      /^(RESET|DISCARD)/.test(tag) || (this.maySettingsRevert && /^(ROLLBACK|COMMIT)/.test(tag));
    // In a pipeline, another transaction may follow without a ReadyForQuery.
    const [command, second] = this.request.statement?.commands ?? [];
    if (command === undefined || second !== undefined) return;
    this.isInBlock ||= command.role === "begins";
    if (!endsTransaction(command)) return;
    this.isInBlock = command.isChained;
    if (command.isChained) this.beginTransaction(this.statementAt);
    else this.endTransaction();
  }

  private onNotice(notice: Message): Message | undefined {
    const report = decodeReport(notice.body);
    if (report.V === "INFO" && maintenanceSources.test(report.F ?? "")) {
      const [, table, scanned, pages, rows, sampled] = sampleReport.exec(report.M ?? "") ?? [];
      if (scanned === pages && rows === sampled) return undefined;
      throw new Refusal(`ANALYZE of a random sample of ${table}`, this.recorder.sql);
    }
    if (report.C !== callCode) return notice;
    if (report.M === "runs") this.onUninterrupted(report.D ?? "");
    else if (report.M !== "settings") this.call = report;
    else {
      this.configure(report.D?.split("|") ?? []);
      this.areSettingsStale = this.maySettingsRevert = true;
      if (report.H === "true") this.hiddenType = "C";
    }
    return undefined;
  }

  private onError(error: Message): Message {
    let report = decodeReport(error.body);
    if (this.repliesDue !== untilReady) {
      // The server reports an error before it releases its locks. Only ReadyForQuery shows that it has.
      if (report.V === "ERROR") this.backend.send([message("S")]);
      this.repliesDue = untilReady;
      this.hiddenType = "Z";
      this.requests.skipToSync();
    }
    if (report.C === canceled.C && this.cancelReason !== undefined) {
      const mayBeCaught = this.context.traits.has("catches-lock-timeout") && report.W?.includes("PL/pgSQL");
      if (this.cancelReason === timeoutErrors.lock_timeout && mayBeCaught)
        throw new Refusal("a handler for lock_timeout inside a function", this.recorder.sql);
      report = this.cancelReason;
    } else if (report.C !== timeoutErrors.deadlock_timeout.C) return error;
    const detail = report.D?.replace(
      /(?<=process )\d+/gi,
      (pid) => `${this.context.simulatedPid(Number(pid))}`,
    );
    return errorResponse("ERROR", detail === undefined ? report : { ...report, D: detail });
  }
}
