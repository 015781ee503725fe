import { LogError } from "../base/errors.ts";
import { kibibyte, type Micros } from "../base/units.ts";
import { type ClientResponse, type Entries, errorOf, withoutRefused } from "../commitlog/protocol.ts";
import { Backoff } from "../io/backoff.ts";
import type { ClientConfig } from "./client-config.ts";
import type { TailPlan, Turn } from "./client-event.ts";
import type { NodeLink, Waiter } from "./link.ts";
import type { Router } from "./router.ts";

/**
 * A response that takes longer than a ping's timeout makes a slow link look dead. After a lost connection, a
 * tail therefore requests only this much, and this much more with each response.
 */
const cautiousBytes = 64 * kibibyte;

interface TailState extends Waiter {
  readonly call: number;
  readonly plan: TailPlan;
  readonly backoff: Backoff;
  /** A node that has reported that its log has no outcomes, so that no command is refused. Cleared by any failure. */
  plainAt: NodeLink | undefined;
  /** The first index not yet delivered. After any failure, the tail resumes here. */
  next: number;
  /** Where the latest failure occurred. It is never cleared, so that the tail does not return to that node. */
  failedAt: NodeLink | undefined;
  notBefore: Micros;
  /** The size of the next request, at most the plan's. */
  bytesMax: number;
  /** The node that responded last. The tail stays with it. */
  link: NodeLink | undefined;
  /** Whether a request is in flight. */
  inFlight: boolean;
  /** The tail has had a response. From then on, deleted entries are an error and are not skipped. */
  hasResponse: boolean;
  /** Set until the entry before `next` has been read again, and found to have this term. */
  expectedTerm: number | undefined;
  paused: boolean;
  /**
   * A response that arrived while the tail was paused. There is at most one, because a paused tail sends no
   * requests.
   */
  buffered: Entries | undefined;
}

/**
 * Manages tails. Each has at most one request in flight and one buffered response, however slow its reader
 * is. A tail survives the loss of connections, leaders and nodes; it ends when it is cancelled or rejected
 * permanently.
 */
export class Tailer {
  private readonly config: ClientConfig;
  private readonly router: Router;
  private readonly random: () => number;
  private readonly tails = new Map<number, TailState>();

  constructor(config: ClientConfig, router: Router, random: () => number) {
    this.config = config;
    this.router = router;
    this.random = random;
  }

  get size(): number {
    return this.tails.size;
  }

  /** Whether there is something to request or deliver at `now`. */
  waiting(now: Micros): boolean {
    for (const tail of this.tails.values()) {
      if (!tail.inFlight && !tail.paused && (tail.buffered !== undefined || now >= tail.notBefore))
        return true;
    }
    return false;
  }

  open(call: number, plan: TailPlan): void {
    const delays = { min: this.config.retryDelayMin, max: this.config.retryDelayMax };
    const tail: TailState = {
      call,
      plan,
      backoff: new Backoff(delays, this.random),
      plainAt: undefined,
      next: plan.from,
      failedAt: undefined,
      notBefore: 0,
      bytesMax: plan.bytesMax,
      link: undefined,
      inFlight: false,
      hasResponse: false,
      expectedTerm: plan.afterTerm,
      paused: false,
      buffered: undefined,
      onResponse: (response, link, turn) => this.onResponse(tail, response, link, turn),
      lost: (link, turn) => {
        tail.bytesMax = Math.min(plan.bytesMax, cautiousBytes);
        scheduleRetry(tail, link, turn.now);
      },
    };
    this.tails.set(call, tail);
  }

  /** After a resume, the next `pump` delivers the buffered response. */
  pause(call: number, paused: boolean): void {
    const tail = this.tails.get(call);
    if (tail !== undefined) tail.paused = paused;
  }

  pump(turn: Turn): void {
    for (const tail of this.tails.values()) {
      if (tail.buffered !== undefined && !tail.paused) {
        deliver(tail, tail.buffered, turn);
        tail.buffered = undefined;
      }
      if (!wantsEntries(tail) || turn.now < tail.notBefore) continue;
      const { target, entriesMax } = tail.plan;
      const wait = checksPosition(tail) ? 0 : tail.plan.wait;
      const stays = target === "any" && tail.link?.state === "ready";
      const link = stays ? tail.link : this.router.readLink(target, tail.failedAt, turn);
      if (link === undefined) continue;
      tail.inFlight = true;
      const request = {
        type: "tail",
        from: firstRequested(tail),
        entriesMax,
        bytesMax: tail.bytesMax,
        waitMicros: wait,
        // Committed entries need no confirmation, and an empty result is never shown to the caller. A stale
        // node rejects the request.
        linearizable: checksPosition(tail),
        ...(asksForOutcomes(tail, link) && { outcomes: true }),
      } as const;
      link.request(request, tail, turn, wait);
    }
  }

  private onResponse(tail: TailState, response: ClientResponse, link: NodeLink, turn: Turn): void {
    if (this.tails.get(tail.call) !== tail) return;
    if (response.type === "fault") {
      const error = errorOf(response);
      const { firstIndex } = error;
      // The entry to compare is deleted. The next request shows whether a later one is too.
      if (tail.expectedTerm !== undefined && firstIndex !== undefined) {
        tail.expectedTerm = undefined;
        tail.inFlight = false;
        return;
      }
      if (tail.plan.orFirst && !tail.hasResponse && firstIndex !== undefined && firstIndex > tail.next) {
        tail.next = firstIndex;
        tail.inFlight = false;
        return;
      }
      const isPlain = error.code === "bad-configuration" && response.retry === "never";
      if (isPlain && tail.plan.refused === "omitted" && asksForOutcomes(tail, link)) {
        tail.plainAt = link;
        tail.link = link;
        tail.inFlight = false;
        return;
      }
      if (response.retry === "never") {
        this.tails.delete(tail.call);
        turn.out.push({ type: "failed", call: tail.call, error });
        return;
      }
      this.router.noteRefusal(error);
      if (tail.plan.target === "leader") this.router.notLeader(link, response);
      else this.router.learn(response);
      scheduleRetry(tail, link, turn.now + tail.backoff.next());
      return;
    }
    if (response.type !== "entries" || !follows(firstRequested(tail), response)) {
      scheduleRetry(tail, link, turn.now + tail.backoff.next());
      this.router.drop(
        link,
        turn,
        new LogError("malformed-frame", "an invalid response to a tail request"),
        true,
      );
      return;
    }
    const error = checksPosition(tail) ? whyLost(tail, response) : undefined;
    if (error !== undefined) {
      this.tails.delete(tail.call);
      turn.out.push({ type: "failed", call: tail.call, error });
      return;
    }
    if (tail.expectedTerm !== undefined) {
      // A response without entries that has not advanced proves nothing.
      if (response.next < tail.next) return scheduleRetry(tail, link, turn.now + tail.backoff.next());
      tail.expectedTerm = undefined;
      return this.onResponse(tail, { ...response, entries: response.entries.slice(1) }, link, turn);
    }
    tail.inFlight = false;
    tail.hasResponse = true;
    tail.link = link;
    tail.backoff.reset();
    tail.bytesMax = Math.min(tail.plan.bytesMax, tail.bytesMax + cautiousBytes);
    // Without a wait, the node would be polled in a tight loop.
    if (response.next === tail.next && tail.plan.wait === 0) {
      tail.notBefore = turn.now + this.config.retryDelayMin;
    }
    if (tail.paused) tail.buffered = response;
    else deliver(tail, response, turn);
  }

  /** Ends a tail without notifying its caller. @returns whether the call was a tail. */
  cancel(call: number): boolean {
    return this.tails.delete(call);
  }

  failAll(error: LogError, turn: Turn): void {
    for (const { call } of this.tails.values()) turn.out.push({ type: "failed", call, error });
    this.tails.clear();
  }

  deadline(now: Micros): Micros {
    let earliest = Number.POSITIVE_INFINITY;
    for (const tail of this.tails.values()) {
      if (wantsEntries(tail) && tail.notBefore > now) earliest = Math.min(earliest, tail.notBefore);
    }
    return earliest;
  }
}

const restoreAdvice = "If it was restored, resume after the last index that `restore` or `recover` printed";

/** The error for a tail that resumes after an entry that the log lacks. Waiting would skip the entries up to it. */
export function lostPosition(after: number, last: number): LogError {
  return new LogError(
    "index-out-of-range",
    `cannot resume after entry ${after}: the log ends at ${last}. ${restoreAdvice}`,
  );
}

/** Why the first response to a tail that resumes shows that this is not the log that it has read. */
function whyLost({ next, expectedTerm }: TailState, response: Entries): LogError | undefined {
  const after = next - 1;
  if (response.commitIndex < after) return lostPosition(after, response.commitIndex);
  if (expectedTerm === undefined || response.next <= after) return undefined;
  const [first] = response.entries;
  if (first?.index === after && first.term === expectedTerm) return undefined;
  return new LogError(
    "index-out-of-range",
    `cannot resume after entry ${after} of term ${expectedTerm}: the log has another entry there. ${restoreAdvice}`,
  );
}

function firstRequested({ next, expectedTerm }: TailState): number {
  return expectedTerm === undefined ? next : next - 1;
}

/** Only a majority can confirm that an entry does not exist. */
function checksPosition(tail: TailState): boolean {
  return tail.plan.resumes && !tail.hasResponse;
}

function asksForOutcomes({ plan, plainAt }: TailState, link: NodeLink): boolean {
  if (plan.refused !== "omitted") return plan.refused === "marked";
  return plainAt !== link;
}

function wantsEntries(tail: TailState): boolean {
  return !tail.inFlight && !tail.paused && tail.buffered === undefined;
}

function scheduleRetry(tail: TailState, link: NodeLink, notBefore: Micros): void {
  tail.inFlight = false;
  tail.failedAt = link;
  tail.link = undefined;
  tail.plainAt = undefined;
  tail.notBefore = notBefore;
}

function deliver(tail: TailState, { entries, next, commitIndex }: Entries, turn: Turn): void {
  const isProgress = tail.plan.reportsProgress === true && next > tail.next;
  tail.next = next;
  if (entries.length === 0 && !isProgress) return;
  const isFiltered = tail.plan.refused === "omitted" && entries[0]?.refused !== undefined;
  const wanted = isFiltered ? withoutRefused(entries) : entries;
  turn.out.push({ type: "entries", call: tail.call, entries: wanted, next, commitIndex });
}

/** Whether the entries are ascending and lie in [from, next). */
function follows(from: number, { entries, next }: Entries): boolean {
  let least = from;
  for (const { index } of entries) {
    if (index < least) return false;
    least = index + 1;
  }
  return next >= least;
}
