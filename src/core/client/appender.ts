import { LogError } from "../base/errors.ts";
import { NumberMap } from "../base/number-map.ts";
import { type Micros, mebibyte, millisecond } from "../base/units.ts";
import { type ClientResponse, errorOf, type Fault, type ServerLimits } from "../commitlog/protocol.ts";
import { Backoff } from "../io/backoff.ts";
import { DelayWindow, requestOverheadBytes } from "../io/delay-window.ts";
import { AppendFrame, assignedIndexesOf, resultOf } from "./append-frame.ts";
import { type AppendCall, AppendQueue } from "./append-queue.ts";
import type { ClientConfig } from "./client-config.ts";
import type { Turn } from "./client-event.ts";
import type { NodeLink } from "./link.ts";
import { appendTimedOut } from "./reader.ts";
import type { Router } from "./router.ts";
import { SessionBinding } from "./session-binding.ts";

/**
 * A frame takes no more calls beyond this many entries. A leader accepts a frame as a whole or not at all, and
 * its `uncommittedBytesMax` may be as low as 64 KiB: the default `frameBytesMax`, plus 64 bytes per record.
 */
const frameEntriesMax = 512;

/** On a slow path frames are smaller, because every other client waits for one of them in each turn. */
const framesPerWindowMin = 8;

/** Within a leader's limit on uncommitted records (8 MiB), so that a single client never exceeds it. */
const inFlightBytesMax = 6 * mebibyte;

/** Beyond this many calls, the queue is searched for timeouts less often, so that the search takes little of the CPU. */
const exactTimeoutsMax = 4_096;
const searchPausePerCall: Micros = 0.5;

/**
 * Redirects that are followed immediately. Further ones are delayed, or two nodes with stale hints would make
 * the client spin.
 */
const immediateRedirectsMax = 2;

/** The end of a call's timeout that is reserved for the response to its last retry: a share, up to a limit. */
const responseReserveShare = 0.1;
const responseReserveMax: Micros = 250 * millisecond;

/**
 * The append pipeline. Calls are queued in order, batched into frames and pipelined to the leader. Unanswered
 * calls are resent with the same sequences, which the session makes idempotent. A window limits the frames in flight, so
 * under overload the calls wait here, where they can still fail as certainly not stored.
 */
export class Appender {
  private readonly config: ClientConfig;
  private readonly router: Router;
  private readonly backoff: Backoff;
  private readonly queue = new AppendQueue();
  private readonly binding: SessionBinding;
  /** In-flight frames, by number. */
  private readonly frames = new NumberMap<AppendFrame>();
  /** It has one ticket for each of `frames`. */
  private readonly window = new DelayWindow();
  private framesSent = 0;
  private inFlight = 0;
  /** The position of the next call to send. */
  private cursor = 0;
  private retryAt: Micros = 0;
  private redirects = 0;
  /** A refusal has caused a backoff, and nothing has succeeded since. */
  private isRefused = false;
  /** `retryAt` is the deadline of calls that are too late for a retry, not the end of a backoff. */
  private isPostponed = false;
  /** A lower bound of the earliest deadline of a live call. */
  private earliest: Micros = Number.POSITIVE_INFINITY;
  /** A call was rejected because the queue was full, and no `drained` has been emitted since. */
  private drainWanted = false;

  constructor(config: ClientConfig, router: Router, random: () => number) {
    this.config = config;
    this.router = router;
    this.backoff = new Backoff({ min: config.retryDelayMin, max: config.retryDelayMax }, random);
    this.binding = new SessionBinding(this.queue, {
      lost: (call, turn) => this.fail(call, unknownOutcome("the session expired at the cluster"), turn),
      unbound: (from) => this.rewind(from),
    });
  }

  /** Why an append is rejected up front; undefined if it can be queued. */
  refusal(bodies: readonly Uint8Array[]): LogError | undefined {
    const error = tooLarge(bodies, bytesOf(bodies), this.config);
    if (error !== undefined || this.hasSpaceFor(bodies)) return error;
    this.drainWanted = true;
    return new LogError(
      "pending-full",
      `${this.queue.size} appends of ${this.queue.bytes} bytes are pending in this client: await some of them first`,
    );
  }

  hasSpaceFor(bodies: readonly Uint8Array[]): boolean {
    const { pendingAppendsMax, pendingBytesMax } = this.config;
    return this.queue.size < pendingAppendsMax && this.queue.bytes + bytesOf(bodies) <= pendingBytesMax;
  }

  /** Whether there is something to send at `now`. */
  waiting(now: Micros): boolean {
    return this.cursor < this.queue.end && now >= this.retryAt;
  }

  append(call: number, bodies: readonly Uint8Array[], deadline: Micros, turn: Turn): void {
    const { now } = turn;
    const bytes = bytesOf(bodies);
    const waitingBytes =
      this.queue.bytes + this.queue.size * requestOverheadBytes - this.window.inFlightBytes;
    if (!this.window.admits(Math.max(0, waitingBytes), deadline - now, now))
      return void turn.out.push({ type: "failed", call, error: overloaded() });
    this.queue.push({
      call,
      bodies,
      bytes,
      queuedAt: now,
      deadline,
      sequence: 0,
      attemptsInFlight: 0,
      uncertain: false,
      state: "live",
    });
    this.earliest = Math.min(this.earliest, deadline);
    if (this.isPostponed) this.retryAt = 0;
  }

  pump(turn: Turn): void {
    if (!this.waiting(turn.now)) return;
    this.retryAt = 0;
    this.isPostponed = false;
    const link = this.router.leaderLink(turn);
    if (link === undefined) return;
    if (this.config.sessions && !this.binding.ready()) {
      this.openSession(link, turn);
      return;
    }
    const postponedUntil = this.isRefused ? this.deadlineOfLateCalls(turn.now) : undefined;
    if (postponedUntil !== undefined) {
      this.retryAt = postponedUntil;
      this.isPostponed = true;
      return;
    }
    while (this.window.hasRoom) {
      const frame = this.nextFrame(link.limits, turn);
      if (frame === undefined) return;
      this.frames.set(frame.number, frame);
      this.inFlight += frame.entries;
      const bodies: Uint8Array[] = [];
      for (const call of frame.calls) {
        call.attemptsInFlight += 1;
        for (const body of call.bodies) bodies.push(body);
      }
      const { session, firstSequence } = frame;
      link.request({ type: "append", session, firstSequence, bodies }, frame, turn);
    }
  }

  /**
   * A retry that is unanswered at a call's deadline turns a refusal into an unknown outcome, so calls that are
   * about to time out are not retried. That applies to all waiting calls or to none, so that none overtakes another.
   * @returns the last deadline of the waiting calls; undefined if one of them needs the retry.
   */
  private deadlineOfLateCalls(now: Micros): Micros | undefined {
    let lastDeadline: Micros | undefined;
    for (let position = this.queue.end - 1; position >= Math.max(this.cursor, this.queue.head); position--) {
      const { state, queuedAt, deadline, uncertain } = this.queue.at(position);
      if (state !== "live") continue;
      const reserve = Math.min((deadline - queuedAt) * responseReserveShare, responseReserveMax);
      if (uncertain || deadline - now > reserve) return undefined;
      lastDeadline = Math.max(lastDeadline ?? deadline, deadline);
    }
    return lastDeadline;
  }

  private openSession(link: NodeLink, turn: Turn): void {
    if (!this.binding.beginOpening()) return;
    const waiter = {
      onResponse: (response: ClientResponse, from: NodeLink, then: Turn): void => {
        const opened = response.type === "session-opened" && response.session >= 1;
        this.binding.endOpening(opened ? response.session : 0);
        if (opened) return this.onSuccess();
        if (response.type !== "fault") return this.protocolBroken(response, from, then);
        const error = errorOf(response);
        this.router.noteRefusal(error);
        if (response.retry === "never") this.failAll(error, then);
        else this.delay(response, from, then);
      },
      lost: (): void => this.binding.endOpening(0),
    };
    link.request({ type: "open-session" }, waiter, turn);
  }

  /** Batches calls from the cursor on into one frame; undefined if none can be sent now. */
  private nextFrame(server: ServerLimits | undefined, turn: Turn): AppendFrame | undefined {
    const { queue, binding, config } = this;
    const entriesMax = Math.min(
      frameEntriesMax,
      config.appendEntriesMax,
      server?.appendEntriesMax ?? frameEntriesMax,
    );
    const bytesMax = Math.min(config.appendBytesMax, server?.appendBytesMax ?? config.appendBytesMax);
    const fullAt = Math.min(bytesMax, config.frameBytesMax, this.window.windowBytes / framesPerWindowMin);
    const inFlightMax = Math.min(config.inFlightMax, server?.inFlightMax ?? config.inFlightMax);
    const calls: AppendCall[] = [];
    let position = -1;
    let entries = 0;
    let bytes = 0;
    if (this.cursor < queue.head) this.cursor = queue.head;
    for (; this.cursor < queue.end; this.cursor++) {
      const call = queue.at(this.cursor);
      // Without a session, a call is resent only after its attempt was rejected.
      if (call.state === "gone" || (!config.sessions && call.attemptsInFlight > 0)) continue;
      const refused = call.sequence === 0 && this.whyNotToSend(call, server, turn.now);
      if (refused) {
        this.fail(call, refused, turn);
        this.drained(turn);
        continue;
      }
      const more = call.bodies.length;
      if (position >= 0 && (entries + more > entriesMax || bytes + call.bytes > fullAt)) break;
      if (this.inFlight > 0 && this.window.inFlightBytes + bytes + call.bytes > inFlightBytesMax) break;
      if (!config.sessions) {
        if (this.inFlight > 0 && this.inFlight + entries + more > inFlightMax) break;
      } else if (
        !binding.bind(
          this.cursor,
          inFlightMax,
          calls.length === 0 ? undefined : (calls[0] as AppendCall).sequence + entries,
        )
      ) {
        break;
      }
      if (position < 0) position = this.cursor;
      calls.push(call);
      entries += more;
      bytes += call.bytes;
    }
    if (position < 0) return undefined;
    this.framesSent += 1;
    return new AppendFrame(this, {
      number: this.framesSent,
      session: config.sessions ? binding.session : 0,
      position,
      calls,
      entries,
      ticket: this.window.sent(bytes + entries * requestOverheadBytes, turn.now),
    });
  }

  /** For a call that is certainly not in the log. */
  private whyNotToSend(
    call: AppendCall,
    server: ServerLimits | undefined,
    now: Micros,
  ): LogError | undefined {
    if (now >= call.deadline) return appendTimedOut(this.router.lastError);
    if (!this.window.canFinish(call.queuedAt, call.deadline, now)) return overloaded();
    return server && tooLarge(call.bodies, call.bytes, server);
  }

  onFrameResponse(frame: AppendFrame, response: ClientResponse, link: NodeLink, turn: Turn): void {
    if (response.type === "appended") this.window.completed(frame.ticket, turn.now);
    else this.window.abandoned(frame.ticket);
    this.ended(frame);
    if (response.type === "fault") {
      this.frameRefused(frame, response, link, turn);
      return;
    }
    const assigned = assignedIndexesOf(response, frame.entries);
    if (assigned === undefined) {
      this.markUncertain(frame, turn);
      this.protocolBroken(response, link, turn);
      return;
    }
    if (!this.counts(frame)) return;
    frame.forEachCurrent((call, offset) => {
      if (call.state === "live") turn.out.push(resultOf(call, assigned, offset));
      this.queue.remove(call);
    });
    this.onSuccess();
    this.binding.settle(turn);
    this.drained(turn);
  }

  frameLost(frame: AppendFrame, turn: Turn): void {
    this.window.abandoned(frame.ticket);
    this.ended(frame);
    this.markUncertain(frame, turn);
  }

  private ended(frame: AppendFrame): void {
    this.frames.delete(frame.number);
    this.inFlight -= frame.entries;
    if (!this.counts(frame)) return;
    frame.forEachCurrent((call) => {
      call.attemptsInFlight -= 1;
    });
  }

  /** A late response for an earlier session is ignored. */
  private counts(frame: AppendFrame): boolean {
    return !this.config.sessions || frame.session === this.binding.session;
  }

  /** The frame's attempts ended with an unknown outcome. */
  private markUncertain(frame: AppendFrame, turn: Turn): void {
    if (!this.counts(frame)) return;
    frame.forEachCurrent((call) => {
      call.uncertain = true;
      // Without a session, a retry could append a duplicate.
      if (!this.config.sessions)
        this.fail(
          call,
          unknownOutcome("the connection or the leader was lost before the response arrived"),
          turn,
        );
    });
    if (this.config.sessions) this.rewind(frame.position);
    this.binding.settle(turn);
    this.drained(turn);
  }

  private frameRefused(frame: AppendFrame, fault: Fault, link: NodeLink, turn: Turn): void {
    if (fault.retry === "unknown") this.markUncertain(frame, turn);
    if (!this.counts(frame)) return;
    const error = errorOf(fault);
    this.router.noteRefusal(error);
    if (fault.retry === "never") {
      this.frameFailedPermanently(frame, error, turn);
      return;
    }
    if (this.binding.expired || frame.superseded) {
      this.binding.settle(turn);
      return;
    }
    // Nothing after a gap enters the log, so resend everything from the oldest unanswered append, in order.
    const from = fault.code === "sequence-gap" ? this.queue.head : frame.position;
    this.rewind(from);
    this.delay(fault, link, turn);
  }

  private frameFailedPermanently(frame: AppendFrame, error: LogError, turn: Turn): void {
    frame.forEachCurrent((call) => {
      // Session expiry is handled below: calls whose attempts were all rejected continue in the next session.
      if (call.attemptsInFlight > 0 || error.code === "session-expired") return;
      const last = call.uncertain ? unknownOutcome(error.message, error) : error;
      this.fail(call, last, turn);
    });
    if (this.config.sessions) this.binding.expire(turn);
    this.drained(turn);
  }

  /** Resends from a position on. In-flight frames after it are superseded. */
  private rewind(from: number): void {
    this.cursor = Math.min(this.cursor, from);
    if (!this.config.sessions) return;
    for (const frame of this.frames.values()) if (frame.position >= from) frame.superseded = true;
  }

  /** Schedules the retry after a fault: immediately for a redirect, otherwise after a backoff. */
  private delay(fault: Fault, link: NodeLink, turn: Turn): void {
    const hinted = fault.leader !== "" && fault.leader !== link.peer.node;
    if (!staysWithLeader(fault)) this.router.notLeader(link, fault);
    if (hinted && fault.code === "not-leader" && this.redirects < immediateRedirectsMax) {
      this.redirects += 1;
      return;
    }
    this.isRefused = true;
    this.isPostponed = false;
    this.retryAt = turn.now + this.backoff.next();
  }

  private onSuccess(): void {
    this.redirects = 0;
    this.isRefused = false;
    this.backoff.reset();
    this.router.clearLastError();
  }

  private protocolBroken(response: ClientResponse, link: NodeLink, turn: Turn): void {
    this.router.drop(
      link,
      turn,
      new LogError("malformed-frame", `an unexpected response of type ${response.type}`),
      true,
    );
  }

  private fail(call: AppendCall, error: LogError, turn: Turn): void {
    if (call.state === "live") turn.out.push({ type: "failed", call: call.call, error });
    this.queue.remove(call);
  }

  private drained(turn: Turn): void {
    const { pendingAppendsMax, pendingBytesMax } = this.config;
    const full = this.queue.size * 2 > pendingAppendsMax || this.queue.bytes * 2 > pendingBytesMax;
    if (!this.drainWanted || full) return;
    this.drainWanted = false;
    turn.out.push({ type: "drained" });
  }

  /** @returns whether the call was a pending append. */
  cancel(callNumber: number, error: LogError, turn: Turn): boolean {
    const position = this.queue.positionOf(callNumber);
    if (position === undefined || this.queue.at(position).state !== "live") return false;
    this.abandon(position, error, turn);
    this.binding.dropKept();
    this.drained(turn);
    return true;
  }

  /** The caller has stopped waiting. It gets `error` only if the append certainly had no effect. */
  private abandon(position: number, error: LogError, turn: Turn): void {
    const call = this.queue.at(position);
    if (call.attemptsInFlight === 0 && !call.uncertain) {
      this.fail(call, error, turn);
      // Its sequence will never be used, so no later append can enter the log in this session.
      if (call.sequence !== 0) this.binding.unbindFrom(position + 1);
      return;
    }
    const unknown = unknownOutcome(error.message, error);
    if (!this.config.sessions) {
      this.fail(call, unknown, turn);
      return;
    }
    turn.out.push({ type: "failed", call: call.call, error: unknown });
    call.state = "kept";
  }

  failAll(error: LogError, turn: Turn): void {
    for (let p = this.queue.head; p < this.queue.end; p++) {
      const call = this.queue.at(p);
      const certain = call.attemptsInFlight === 0 && !call.uncertain;
      if (call.state !== "gone")
        this.fail(call, certain ? error : unknownOutcome(error.message, error), turn);
    }
    this.binding.retire();
    this.drained(turn);
  }

  expire(turn: Turn): void {
    if (turn.now < this.earliest) return;
    this.earliest = Number.POSITIVE_INFINITY;
    for (let p = this.queue.head; p < this.queue.end; p++) {
      const call = this.queue.at(p);
      if (call.state !== "live") continue;
      if (turn.now >= call.deadline) this.abandon(p, appendTimedOut(this.router.lastError), turn);
      else this.earliest = Math.min(this.earliest, call.deadline);
    }
    const { size } = this.queue;
    if (size > exactTimeoutsMax)
      this.earliest = Math.max(this.earliest, turn.now + Math.floor(size * searchPausePerCall));
    this.binding.dropKept();
    this.drained(turn);
  }

  deadline(now: Micros): Micros {
    const retry =
      this.cursor < this.queue.end && this.retryAt > now ? this.retryAt : Number.POSITIVE_INFINITY;
    return Math.min(this.earliest, retry);
  }
}

/** Faults after which the node is still the leader, or will soon name the new one. */
function staysWithLeader(fault: Fault): boolean {
  switch (fault.code) {
    case "leader-not-ready":
    case "leader-transferring":
    case "pending-full":
    case "sequence-gap":
    case "disk-full":
    case "read-only":
      return true;
    default:
      return false;
  }
}

export function unknownOutcome(message: string, cause?: LogError): LogError {
  return new LogError("outcome-unknown", `the append may or may not be in the log: ${message}`, { cause });
}

function overloaded(): LogError {
  return new LogError(
    "pending-full",
    "the log is overloaded, and the append could not have finished within its timeout; nothing was appended",
  );
}

function bytesOf(bodies: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const body of bodies) bytes += body.length;
  return bytes;
}

type SizeLimits = Pick<ServerLimits, "entryBodyBytesMax" | "appendEntriesMax" | "appendBytesMax">;

function tooLarge(bodies: readonly Uint8Array[], bytes: number, limits: SizeLimits): LogError | undefined {
  if (bodies.length === 0) return new LogError("malformed-frame", "an append without an entry");
  for (const body of bodies) {
    if (body.length <= limits.entryBodyBytesMax) continue;
    const text = `an entry of ${body.length} bytes exceeds the limit of ${limits.entryBodyBytesMax}`;
    return new LogError("entry-too-large", text);
  }
  if (bodies.length <= limits.appendEntriesMax && bytes <= limits.appendBytesMax) return undefined;
  const text = `a batch of ${bodies.length} entries and ${bytes} bytes exceeds the limit of ${limits.appendEntriesMax} entries or ${limits.appendBytesMax} bytes`;
  return new LogError("batch-too-large", text);
}
