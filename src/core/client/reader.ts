import { unreachable } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import { NumberMap } from "../base/number-map.ts";
import { type Micros, second } from "../base/units.ts";
import { type ClientRequest, type ClientResponse, errorOf, type Fault } from "../commitlog/protocol.ts";
import { Backoff } from "../io/backoff.ts";
import type { ClientConfig } from "./client-config.ts";
import type { CallRequest, CallResponse, Target, Turn } from "./client-event.ts";
import type { NodeLink, Unnumbered, Waiter } from "./link.ts";
import type { Router } from "./router.ts";

/** When calls are retried, and at which node. */
interface RetryState {
  readonly backoff: Backoff;
  /** Failures since the last success. */
  attempt: number;
  notBefore: Micros;
  /** After a failure one call probes, and the others wait for its result. */
  probing: boolean;
}

interface PendingCall {
  readonly call: number;
  readonly request: CallRequest;
  readonly target: Target;
  deadline: Micros;
  readonly silenceMax?: Micros | undefined;
  /** Where it was last sent. */
  link?: NodeLink;
  requestId?: number;
  sentAt: Micros;
  readonly pace: RetryState;
  /** Whether a request is in flight, and whether an earlier one ended without a definite refusal. */
  readonly attempts: { isOpen: boolean; isUncertain: boolean };
}

type NewCall = Omit<PendingCall, "pace" | "attempts" | "sentAt">;

/** Calls that change something, by what to report when their outcome is unknown. `LogClient` does so for transfers. */
const changes: { readonly [kind in CallRequest["kind"]]?: string } = {
  trim: "the log may or may not be trimmed",
  "accept-loss": "the loss may or may not be accepted",
  "change-members": "the members may or may not change",
  "set-read-only": "the node's read-only mode may or may not change",
};

/**
 * Redirects that a call follows immediately. Further ones are delayed, or two nodes with stale hints would
 * make it spin.
 */
const immediateRedirectsMax = 2;

/** A longer wait takes several requests, because a node that never responds is noticed only after this long. */
const requestWaitMax: Micros = 10 * second;

/**
 * Handles calls other than appends. Each is sent to one node, and retried at the next until it succeeds or
 * times out. All of them are idempotent.
 */
export class Reader {
  private readonly config: ClientConfig;
  private readonly router: Router;
  private readonly random: () => number;
  private readonly calls = new NumberMap<PendingCall>();
  private waitingQueryCount = 0;
  /** Calls waiting to be sent. */
  private queued = new Set<PendingCall>();
  /** The retry state shared by all pending reads of a target. */
  private readonly paces = new Map<string, { readonly pace: RetryState; calls: number }>();
  /** A lower bound of the earliest deadline of a call. */
  private earliest: Micros = Number.POSITIVE_INFINITY;
  /**
   * Where a call that may use another node last failed. A success does not clear it, because a node may serve one
   * read and not another.
   */
  private failedAt: NodeLink | undefined;

  constructor(config: ClientConfig, router: Router, random: () => number) {
    this.config = config;
    this.router = router;
    this.random = random;
  }

  /** The pending calls, except for waiting queries. */
  get size(): number {
    return this.calls.size - this.waitingQueryCount;
  }

  get waitingQueries(): number {
    return this.waitingQueryCount;
  }

  /** Whether there is something to send at `now`. */
  waiting(now: Micros): boolean {
    for (const pendingCall of this.queued) if (maySend(pendingCall, now)) return true;
    return false;
  }

  pendingCall(request: NewCall): void {
    const attempts = { isOpen: false, isUncertain: false };
    const pendingCall = { ...request, pace: this.paceOf(request), attempts, sentAt: 0 };
    this.calls.set(pendingCall.call, pendingCall);
    if (request.request.kind === "waiting-query") this.waitingQueryCount += 1;
    this.queued.add(pendingCall);
    this.earliest = Math.min(this.earliest, pendingCall.deadline);
  }

  private paceOf({ request, target }: NewCall): RetryState {
    const delays = { min: this.config.retryDelayMin, max: this.config.retryDelayMax };
    const fresh = { backoff: new Backoff(delays, this.random), attempt: 0, notBefore: 0, probing: false };
    if (!isRead(request)) return fresh;
    const shared = this.paces.getOrInsertComputed(keyOf(target), () => ({ pace: fresh, calls: 0 }));
    shared.calls += 1;
    return shared.pace;
  }

  pump(turn: Turn): void {
    // A long-lived Set keeps its deleted elements alive (see `NumberMap`), so it is replaced when it becomes
    // empty.
    if (this.queued.size === 0) return;
    for (const pendingCall of this.queued) {
      if (!maySend(pendingCall, turn.now)) continue;
      const link = this.router.readLink(pendingCall.target, this.failedAt, turn);
      if (link === undefined) this.failFast(pendingCall, turn);
      else {
        pendingCall.pace.probing = pendingCall.pace.attempt > 0;
        pendingCall.attempts.isOpen = true;
        pendingCall.link = link;
        pendingCall.sentAt = turn.now;
        // A trim waits for a snapshot, which may take minutes. Pings still detect a dead node.
        const extra = pendingCall.request.kind === "trim" ? Math.max(pendingCall.deadline - turn.now, 0) : 0;
        const request = wireRequestOf(pendingCall.request, turn.now);
        pendingCall.requestId = link.request(
          request,
          this.waiterOf(pendingCall, this.take(pendingCall)),
          turn,
          request.type === "waiting-query" ? request.waitMicros : extra,
        );
      }
    }
    if (this.queued.size === 0) this.queued = new Set();
  }

  /**
   * Dequeues the calls that one request will answer. A read index covers every call made before it was
   * requested, so one request serves them all: while there is no leader, many callers cause no more traffic
   * than one.
   */
  private take(first: PendingCall): readonly PendingCall[] {
    this.queued.delete(first);
    const calls = [first];
    if (first.request.kind !== "read-index") return calls;
    for (const pendingCall of this.queued) {
      if (pendingCall.request.kind !== "read-index" || pendingCall.pace !== first.pace) continue;
      this.queued.delete(pendingCall);
      calls.push(pendingCall);
    }
    return calls;
  }

  /**
   * Fails a status call to an unreachable node immediately, because no other node can answer for it. Also
   * fails calls to an unknown node.
   */
  private failFast(pendingCall: PendingCall, turn: Turn): void {
    if (typeof pendingCall.target !== "object") return;
    const link = this.router.linkOf(pendingCall.target.node);
    if (link === undefined) {
      if (this.router.mayDiscover) return;
      this.fail(
        pendingCall,
        new LogError("unknown-node", `no node ${pendingCall.target.node} among the peers`),
        turn,
      );
    } else if (
      pendingCall.request.kind === "status" &&
      link.state === "down" &&
      link.lastError !== undefined
    ) {
      this.fail(pendingCall, link.lastError, turn);
    }
  }

  /** The result updates the retry state even if the calls have timed out, as the oldest one that probes often has. */
  private waiterOf(first: PendingCall, sent: readonly PendingCall[]): Waiter {
    const endAttempt = (isUncertain: boolean): PendingCall[] => {
      for (const { pace, attempts } of sent) {
        pace.probing = false;
        attempts.isOpen = false;
        attempts.isUncertain ||= isUncertain;
      }
      return sent.filter((pendingCall) => this.calls.has(pendingCall.call));
    };
    return {
      onResponse: (response, link, turn) =>
        this.onResponse(
          first,
          endAttempt(response.type !== "fault" || response.retry === "unknown"),
          response,
          link,
          turn,
        ),
      lost: (link, turn) => this.requeue(first, endAttempt(true), link, turn.now),
    };
  }

  private onResponse(
    first: PendingCall,
    calls: readonly PendingCall[],
    response: ClientResponse,
    link: NodeLink,
    turn: Turn,
  ): void {
    if (response.type === "fault") {
      this.faulted(first, calls, response, link, turn);
      return;
    }
    const answer = callResponseOf(first.request, response);
    if (answer === undefined) {
      this.requeue(first, calls, link, turn.now);
      this.router.drop(
        link,
        turn,
        new LogError("malformed-frame", `an unexpected response of type ${response.type}`),
        true,
      );
      return;
    }
    this.onSuccess(first.pace);
    const { request } = first;
    if (
      response.type === "query-expired" &&
      request.kind === "waiting-query" &&
      turn.now < request.waitUntil
    ) {
      // A node that allows no wait must not be polled in a tight loop.
      first.pace.notBefore = Math.min(first.sentAt + this.config.retryDelayMin, request.waitUntil);
      for (const pendingCall of calls) this.queued.add(pendingCall);
      return;
    }
    for (const pendingCall of calls) {
      this.remove(pendingCall);
      turn.out.push({ type: "answered", call: pendingCall.call, response: answer });
    }
  }

  private faulted(
    first: PendingCall,
    calls: readonly PendingCall[],
    fault: Fault,
    link: NodeLink,
    turn: Turn,
  ): void {
    const error = errorOf(fault);
    if (fault.retry === "never" || isFinal(first.request, fault)) {
      this.onSuccess(first.pace);
      for (const pendingCall of calls) this.fail(pendingCall, error, turn);
      return;
    }
    this.router.noteRefusal(error);
    const { target, pace } = first;
    const redirected =
      fault.code === "not-leader" && fault.leader !== "" && pace.attempt < immediateRedirectsMax;
    if (target === "leader" && fault.code !== "leader-not-ready") this.router.notLeader(link, fault);
    else this.router.learn(fault);
    // Concurrent calls fail together, which counts as one failure for the backoff.
    const failing = pace.notBefore > turn.now;
    const notBefore = redirected ? turn.now : failing ? pace.notBefore : turn.now + pace.backoff.next();
    this.requeue(first, calls, link, notBefore);
  }

  private onSuccess(pace: RetryState): void {
    pace.backoff.reset();
    pace.attempt = 0;
    pace.notBefore = 0;
  }

  private requeue(
    { pace, target }: PendingCall,
    calls: readonly PendingCall[],
    link: NodeLink,
    notBefore: Micros,
  ): void {
    pace.attempt += 1;
    pace.notBefore = notBefore;
    if (target === "any" || target === "follower") this.failedAt = link;
    for (const pendingCall of calls) this.queued.add(pendingCall);
  }

  private remove(pendingCall: PendingCall): void {
    this.calls.delete(pendingCall.call);
    this.queued.delete(pendingCall);
    if (pendingCall.request.kind === "waiting-query") this.waitingQueryCount -= 1;
    if (!isRead(pendingCall.request)) return;
    const shared = this.paces.get(keyOf(pendingCall.target));
    if (shared === undefined) return;
    shared.calls -= 1;
    if (shared.calls === 0) this.paces.delete(keyOf(pendingCall.target));
  }

  private fail(pendingCall: PendingCall, error: LogError, turn: Turn): void {
    this.remove(pendingCall);
    const { request, link, requestId } = pendingCall;
    if (request.kind === "waiting-query" && requestId !== undefined) link?.cancelQuery(requestId, turn);
    turn.out.push({ type: "failed", call: pendingCall.call, error: finalError(pendingCall, error) });
  }

  /** @returns whether the call was pending here. */
  cancel(call: number, error: LogError, turn: Turn): boolean {
    const pendingCall = this.calls.get(call);
    if (pendingCall === undefined) return false;
    this.fail(pendingCall, error, turn);
    return true;
  }

  failAll(error: LogError, turn: Turn): void {
    for (const pendingCall of this.calls.values()) this.fail(pendingCall, error, turn);
  }

  expire(turn: Turn): void {
    if (turn.now < this.earliest) return;
    this.earliest = Number.POSITIVE_INFINITY;
    for (const pendingCall of this.calls.values()) {
      const { link, silenceMax, deadline, attempts } = pendingCall;
      if (silenceMax !== undefined && link !== undefined && attempts.isOpen)
        pendingCall.deadline = Math.max(deadline, link.dataAt + silenceMax);
      if (turn.now >= pendingCall.deadline) this.fail(pendingCall, timedOut(this.router.lastError), turn);
      else this.earliest = Math.min(this.earliest, pendingCall.deadline);
    }
  }

  deadline(now: Micros): Micros {
    let earliest = this.earliest;
    for (const { pace } of this.queued) {
      if (pace.notBefore > now && !pace.probing) earliest = Math.min(earliest, pace.notBefore);
    }
    return earliest;
  }
}

/** A change that a node may have accepted is never reported as one that did not happen. */
function finalError({ request, attempts }: PendingCall, cause: LogError): LogError {
  const change = changes[request.kind];
  if (change === undefined || !(attempts.isOpen || attempts.isUncertain)) return cause;
  return new LogError("outcome-unknown", `${change}: ${cause.message}`, { cause });
}

function maySend({ pace }: PendingCall, now: Micros): boolean {
  return now >= pace.notBefore && !pace.probing;
}

/**
 * Whether a call reads the log. Whatever makes one such call fail usually affects the others too. A waiting query does
 * not count, because the others could not wait for its result.
 */
function isRead({ kind }: CallRequest): boolean {
  return kind === "get" || kind === "read-index" || kind === "query";
}

function keyOf(target: Target): string {
  return typeof target === "object" ? `node ${target.node}` : target;
}

/** The error for a call that timed out without effect. `reason` is the latest failure. */
export function timedOut(reason: LogError | undefined): LogError {
  if (reason === undefined) return new LogError("timeout", "no answer in time");
  return new LogError("timeout", `no answer in time; last: ${reason.code}: ${reason.message}`, {
    cause: reason,
  });
}

/**
 * The error for an append that timed out. If the cause is one that retrying does not fix, reports that cause
 * instead.
 */
export function appendTimedOut(reason: LogError | undefined): LogError {
  if (reason?.code !== "disk-full" && reason?.code !== "read-only") return timedOut(reason);
  return new LogError(reason.code, `${reason.message}; retried until the append timed out`, {
    cause: reason,
  });
}

/** A rejected leadership transfer is not retried: the caller decides. */
function isFinal(request: CallRequest, { code }: Fault): boolean {
  if (request.kind !== "transfer") return false;
  return code === "transfer-failed" || code === "read-only" || code === "disk-full";
}

function wireRequestOf(request: CallRequest, now: Micros): Unnumbered<ClientRequest> {
  switch (request.kind) {
    case "get":
      return {
        type: "get",
        index: request.index,
        linearizable: request.linearizable,
        ...(request.outcomes && { outcomes: true }),
      };
    case "query":
      return { type: "query", program: request.program, input: request.input };
    case "waiting-query": {
      const waitMicros = Math.ceil(Math.min(Math.max(request.waitUntil - now, 0), requestWaitMax));
      return { type: "waiting-query", program: request.program, input: request.input, waitMicros };
    }
    case "read-index":
      return { type: "read-index" };
    case "status":
      return { type: "status" };
    case "transfer":
      return { type: "transfer", to: request.to };
    case "trim":
      return { type: "trim", before: request.before };
    case "accept-loss":
      return { type: "accept-loss", last: request.last, force: request.force };
    case "members":
      return { type: "members" };
    case "change-members":
      return { type: "change-members", change: request.change };
    case "set-read-only":
      return { type: "set-read-only", readOnly: request.readOnly };
    default:
      return unreachable(request);
  }
}

/** @returns undefined if the response does not match the request. */
function callResponseOf(request: CallRequest, response: ClientResponse): CallResponse | undefined {
  switch (response.type) {
    case "entry":
      if (request.kind !== "get" || response.entry.index !== request.index) return undefined;
      return { kind: "get", entry: response.entry };
    case "query-answered":
    case "query-expired":
      if (request.kind !== "query" && request.kind !== "waiting-query") return undefined;
      return { kind: "query", answer: response.answer };
    case "read-index-confirmed":
      return request.kind === "read-index" ? { kind: "read-index", index: response.index } : undefined;
    case "status-report":
      return request.kind === "status" ? { kind: "status", status: response.status } : undefined;
    case "transferred":
      return request.kind === "transfer" ? { kind: "transfer" } : undefined;
    case "trimmed":
      return request.kind === "trim" || request.kind === "accept-loss"
        ? { kind: "trim", first: response.first }
        : undefined;
    case "members-report":
      return request.kind === "members" || request.kind === "change-members"
        ? { kind: "members", members: response.members }
        : undefined;
    case "read-only-set":
      return request.kind === "set-read-only" ? { kind: "set-read-only" } : undefined;
    default:
      return undefined;
  }
}
