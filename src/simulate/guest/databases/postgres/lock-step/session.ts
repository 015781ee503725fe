import { setTimeout as sleep } from "node:timers/promises";
import { type Micros, second } from "../../../../../core/base/units.ts";
import { errorResponse, type Report } from "../messages.ts";
import {
  type Effect,
  type Effects,
  type Instant,
  type PostgresPlan,
  Refusal,
  type SessionId,
} from "../protocol.ts";
import type { Backend } from "../server/backend.ts";
import { realDeadlockCheckMs } from "../server/settings.ts";
import { statementGap } from "../sql/catalog.ts";
import type { Pause } from "../sql/commands.ts";
import { checkExtension } from "../sql/extensions.ts";
import { rewrite } from "../sql/rewrite.ts";
import { Conversation, type ConversationContext } from "./conversation.ts";
import { type Deadlock, findDeadlock } from "./deadlocks.ts";
import { canceled, terminated, timeoutErrors } from "./errors.ts";
import { type Mailbox, timestamp } from "./mailbox.ts";
import type { Monitor } from "./monitor.ts";
import type { Request } from "./requests.ts";

/** What the sessions of one server share. */
export interface SessionContext extends ConversationContext {
  readonly plan: PostgresPlan;
  readonly startedAt: Instant;
  readonly monitor: Monitor;
  readonly mailbox: Mailbox;
  readonly effects: Effects;
  readonly sessions: ReadonlyMap<SessionId, Session>;
  /** The sessions that wait for another, in the order in which they began to. */
  readonly blocked: Set<Session>;
  /** The session whose backend ran last. */
  active: Session | undefined;
}

type State = "idle" | "running" | "blocked" | "sleeping" | "pausing" | "syncing" | "closed";

const never: Micros = Number.POSITIVE_INFINITY;
const pollMsMax = 20;
const waitEvents: Partial<Record<State, readonly [type: string, event: string]>> = {
  idle: ["Client", "ClientRead"],
  sleeping: ["Timeout", "PgSleep"],
  syncing: ["IO", "WALSync"],
};

/** Decides when one backend runs. Each asynchronous method resolves once the backend can do nothing further. */
export class Session {
  readonly id: SessionId;
  readonly backend: Backend;
  readonly conversation: Conversation;
  /** The client's. A session without one serves the test itself, and runs each query in one go. */
  private readonly address: string | undefined;
  private readonly context: SessionContext;
  private readonly openedAt: Instant;
  private state: State = "running";
  private changedAt: Instant;
  private turn = 0;
  private wakeAt = never;
  private timerAt = never;
  /** When it last completed a statement or a commit. */
  private completedAt = never;
  /** What ends the state `pausing` or `syncing`. Undefined if the request has not been sent yet. */
  private pause: Pause | undefined;
  /** A cancellation that arrived during `pause`. */
  private deferredCancel: Report | undefined;
  private announces = false;
  /** The request that waits for `proceed`. The state is `idle` meanwhile. */
  private announced: Request | undefined;

  constructor(id: SessionId, address: string | undefined, backend: Backend, context: SessionContext) {
    this.address = address;
    this.id = id;
    this.backend = backend;
    this.context = context;
    this.conversation = new Conversation(
      backend,
      context,
      (effect) => this.emit(effect),
      address !== undefined,
    );
    this.openedAt = this.changedAt = context.now;
  }

  get isClosed(): boolean {
    return this.state === "closed";
  }

  /** @param seed a 32-bit integer. */
  async open(seed: number, announces: boolean): Promise<void> {
    this.announces = announces;
    await this.run(() => undefined);
    if (!this.isClosed) await this.backend.query(`set seed = ${(seed >>> 0) / 2 ** 32}`);
  }

  /** Runs the client's next request. @returns false if the session is busy or has none. */
  async advance(): Promise<boolean> {
    const { conversation } = this;
    if (this.state !== "idle" || this.announced !== undefined) return false;
    this.context.active = this;
    const request = conversation.requests.next(conversation.isInBlock);
    if (request === undefined) return false;
    if (request === "terminate") await this.terminate();
    else if (this.announces && request.executes) {
      this.announced = request;
      this.emit({ type: "announce", text: request.statement?.text ?? "" });
      return false;
    } else await this.begin(request);
    return true;
  }

  async onProceed(): Promise<void> {
    const { announced } = this;
    this.announced = undefined;
    this.context.active = this;
    if (announced !== undefined && !this.isClosed) await this.begin(announced);
  }

  private async begin(request: Request): Promise<void> {
    const { conversation } = this;
    conversation.begin(request);
    const isPipelined = this.address !== undefined && this.completedAt === this.context.now.monotonic;
    if (request.commits) this.wait("syncing");
    else if (request.executes && isPipelined) this.wait("pausing");
    else await this.run(() => conversation.send());
  }

  async onSynced(): Promise<void> {
    if (this.state === "syncing") await this.resume();
  }

  async onDisconnect(): Promise<void> {
    if (this.announced !== undefined) return this.terminate();
    const { requests, timers, statementAt } = this.conversation;
    requests.disconnect();
    timers.expireNextPeriod(
      "client_connection_check_interval",
      statementAt.monotonic,
      this.context.now.monotonic,
    );
  }

  onLockGranted(): Promise<void> {
    return this.run(() => this.backend.signal("SIGCONT"));
  }

  async onTimer(): Promise<void> {
    const { timers } = this.conversation;
    const { name, at } = timers.next;
    this.timerAt = never;
    if (Math.min(at, this.wakeAt) > this.context.now.monotonic) return;
    if (name === undefined || this.wakeAt < at)
      return this.state === "pausing" ? this.resume() : this.run(this.answering(""));
    timers.stop(name);
    if (name === "deadlock_timeout") await this.checkDeadlock();
    else if (name === "statement_timeout" || name === "lock_timeout") await this.cancel(timeoutErrors[name]);
    // A commit cannot be interrupted.
    else if (this.state !== "syncing") await this.terminate(timeoutErrors[name]);
  }

  async cancel(reason: Report): Promise<void> {
    const { conversation, backend, state } = this;
    if (this.pause !== undefined && this.pause !== "commit") this.deferredCancel = reason;
    const isCopying = conversation.requests.copy !== undefined;
    if (state !== "blocked" && state !== "sleeping" && !isCopying) return;
    conversation.cancelReason = reason;
    if (isCopying) return conversation.requests.failCopy();
    if (state === "sleeping") return this.run(this.answering("cancel"));
    await this.settleRealTimer();
    const wait = await this.identifyWait();
    await this.run(
      () => backend.signal("SIGINT", "SIGCONT"),
      async () => (await this.identifyWait()) !== wait,
    );
  }

  /** As SIGTERM does, which a commit in progress defers. */
  async shutDown(): Promise<void> {
    await this.onSynced();
    await this.terminate(terminated);
  }

  /** @param reason undefined if the client has left. */
  async terminate(reason?: Report): Promise<void> {
    const { recorder, outbox, transactionAt } = this.conversation;
    if (this.isClosed) return;
    if (reason !== undefined && reason !== terminated) recorder.ended(`FATAL ${reason.C}: ${reason.M}`);
    else if (transactionAt !== undefined) recorder.ended("ROLLBACK");
    if (reason !== undefined) outbox.add(errorResponse("FATAL", reason));
    if (this.state === "blocked") await this.settleRealTimer();
    await this.backend.terminate();
    this.enter("closed");
  }

  /** A commit signals the listeners, which send their notifications before they answer anything else. */
  async collectNotifications(): Promise<void> {
    const { hasListened, isReady, status } = this.conversation;
    if (this.isClosed || !isReady || status !== "I" || !(hasListened || this.context.traits.has("listens")))
      return;
    await this.backend.queryAside([]);
    this.conversation.receive();
  }

  /** Emits what the simulated host has to do for this session. */
  report(): void {
    const output = this.conversation.outbox.take();
    if (output !== undefined) this.emit(output);
    const at = this.isClosed ? never : Math.min(this.wakeAt, this.conversation.timers.next.at);
    if (at !== this.timerAt) this.emit({ type: "timer", at });
    this.timerAt = at;
    if (this.isClosed) this.emit({ type: "closed" });
  }

  /** Lets the other sessions run until the disk has synced, or for a moment. */
  private wait(state: "syncing" | "pausing", pause?: Pause): void {
    this.enter(state);
    this.pause = pause;
    if (state === "syncing") this.emit({ type: "sync" });
    else this.wakeAt = this.context.now.monotonic + statementGap;
  }

  private resume(): Promise<void> {
    const { conversation, pause, deferredCancel } = this;
    if (pause === undefined) return this.run(() => conversation.send());
    if (deferredCancel === undefined) conversation.resume(pause);
    else conversation.cancelReason = deferredCancel;
    return this.run(this.answering(deferredCancel === undefined ? "" : "cancel"));
  }

  /** Whether it is a client's session, and another client has one too. */
  private get hasRival(): boolean {
    const isRival = (other: Session): boolean => other !== this && other.address !== undefined;
    return this.address !== undefined && this.context.sessions.values().some(isRival);
  }

  /** @param hasReacted false while the backend is still in a wait that it is about to leave. */
  private async run(release: () => void, hasReacted?: () => Promise<boolean>): Promise<void> {
    const { backend, conversation } = this;
    this.beginTurn();
    release();
    for (let polls = 0; this.state === "running";) {
      conversation.receive();
      if (backend.hasExited) this.enter("closed");
      else if (conversation.call !== undefined) await this.serve(conversation.call);
      else if (conversation.isComplete) {
        await conversation.finish();
        this.enter("idle");
        if (conversation.hasExecuted) this.completedAt = this.context.now.monotonic;
      } else {
        await backend.activity(Math.min(pollMsMax, 1 + polls++));
        if (!backend.hasNews && (hasReacted === undefined || (await hasReacted())))
          await this.suspendIfBlocked();
      }
    }
  }

  private beginTurn(): void {
    const { context } = this;
    const { statementAt, transactionAt = context.now } = this.conversation;
    this.enter("running");
    context.active = this;
    this.turn = context.mailbox.publish({
      clock: timestamp(context.now.wall),
      statement: timestamp(statementAt.wall),
      transaction: timestamp(transactionAt.wall),
      start: timestamp(context.startedAt.wall),
      session: `${this.id}`,
      address: this.address ?? "",
    });
  }

  /** Otherwise one commit could wake several backends, which would race with each other and with the committer. */
  private async suspendIfBlocked(): Promise<void> {
    const { backend, context, conversation } = this;
    const [blockers = []] = await context.monitor.blockers([backend.pid]);
    const cause = blockers.length === 0 ? undefined : await context.monitor.sleepsFor(backend.pid);
    if (cause === undefined) return;
    backend.signal("SIGSTOP");
    conversation.receive();
    conversation.recorder.waits(blockers.map((pid) => context.simulatedPid(pid)).sort((a, b) => a - b));
    this.enter("blocked");
    if (cause === "lock")
      conversation.timers.start(context.now.monotonic, "lock_timeout", "deadlock_timeout");
  }

  private async identifyWait(): Promise<string | undefined> {
    return (await this.context.monitor.lockWaits()).get(this.backend.pid)?.since;
  }

  private findDeadlock(): Promise<Deadlock | undefined> {
    const pids = [...this.context.sessions.values()].map(({ backend }) => backend.pid);
    return findDeadlock(this.context.monitor, this.backend.pid, pids);
  }

  /** A backend whose real timer has expired reorders queues when it resumes. If that matters, let it always expire. */
  private async settleRealTimer(): Promise<void> {
    const deadlock = await this.findDeadlock();
    if (deadlock !== undefined && deadlock.detail === undefined) await sleep(realDeadlockCheckMs);
  }

  private async checkDeadlock(): Promise<void> {
    const deadlock = await this.findDeadlock();
    if (deadlock === undefined) return;
    if (deadlock.detail !== undefined && !this.context.traits.has("catches-deadlock"))
      return this.cancel({ ...timeoutErrors.deadlock_timeout, D: deadlock.detail });
    const wait = await this.identifyWait();
    const waitingSince = this.changedAt;
    await this.run(
      () => this.backend.signal("SIGCONT"),
      async () => (await this.identifyWait()) !== wait || (await this.findDeadlock()) === undefined,
    );
    if ((await this.identifyWait()) !== wait) return;
    // A queue was reordered, and the same wait continues.
    this.conversation.timers.stop("deadlock_timeout");
    this.conversation.timers.start(waitingSince.monotonic, "lock_timeout");
  }

  /** Serves a call of `quorumlog_ask`. */
  private async serve({ M: verb, D: argument = "" }: Report): Promise<void> {
    const { conversation, context } = this;
    conversation.call = undefined;
    if (verb === "refuse") throw new Refusal(argument, conversation.recorder.sql);
    if (verb === "pause")
      return this.wait(argument.endsWith("commit") ? "syncing" : "pausing", argument as Pause);
    if (verb === "sleep") {
      this.enter("sleeping");
      this.wakeAt = context.now.monotonic + Math.max(0, Math.round(Number(argument) * second) || 0);
      return;
    }
    const open = [...context.sessions.values()].filter(({ isClosed }) => !isClosed);
    const target = open.find(({ id }) => id === Number(argument));
    let answer = `${target !== undefined}`;
    if (verb === "sessions") answer = JSON.stringify(open.map((session) => session.describe()));
    else if (verb === "rewrite") answer = rewrite(argument, "dynamic", context.traits).sql;
    else if (verb === "extension")
      checkExtension(argument, context.plan.allowExtensions, conversation.recorder.sql);
    else if (verb === "terminate") await target?.shutDown();
    else if (target !== this) await target?.cancel(canceled);
    else [answer, conversation.cancelReason] = ["cancel", canceled];
    if (this.isClosed) return;
    const release = this.answering(answer);
    this.beginTurn();
    release();
  }

  /** @returns a function that answers the pending call, for use once the next turn has begun. */
  private answering(answer: string): () => void {
    const { turn } = this;
    return () => this.context.mailbox.answer(turn, answer);
  }

  /** A row of `quorumlog_sessions`. */
  private describe(): object {
    const { transactionAt, statementAt, recorder } = this.conversation;
    return {
      real_pid: this.backend.pid,
      pid: this.id,
      client_addr: this.address,
      backend_start: timestamp(this.openedAt.wall),
      xact_start: transactionAt && timestamp(transactionAt.wall),
      query_start: timestamp(statementAt.wall),
      state_change: timestamp((this.state === "idle" ? this.changedAt : statementAt).wall),
      waitstart: timestamp(this.changedAt.wall),
      wait_event_type: waitEvents[this.state]?.[0],
      wait_event: waitEvents[this.state]?.[1],
      query: Buffer.from(recorder.sql).toString("utf8", 0, 1_023),
    };
  }

  private enter(state: State): void {
    this.state = state;
    this.changedAt = this.context.now;
    this.wakeAt = never;
    this.pause = this.deferredCancel = undefined;
    this.conversation.timers.stop("lock_timeout", "deadlock_timeout");
    if (state === "blocked") this.context.blocked.add(this);
    else this.context.blocked.delete(this);
  }

  private emit(effect: Effect): void {
    if (effect.type !== "uninterrupted" || this.hasRival) this.context.effects.push([this.id, effect]);
  }
}
