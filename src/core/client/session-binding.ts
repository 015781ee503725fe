import type { AppendCall, AppendQueue } from "./append-queue.ts";
import type { Turn } from "./client-event.ts";

/** The appender's callbacks. */
export interface BindingEvents {
  /** The call may or may not be in the log, and its session has expired, so a retry is unsafe. */
  lost(call: AppendCall, turn: Turn): void;
  /** Calls from this position on have lost their sequences, and must be resent. */
  unbound(from: number): void;
}

/**
 * Assigns session sequences to queued calls. The bound calls are always a prefix of the queue, from the head
 * to `boundEnd`.
 *
 * A session's entries enter the log in sequence order, without gaps. So if one append certainly never entered
 * the log and will not be resent, no later one did or will. The later calls may then move to another session,
 * even those whose responses were lost. That is the only way for a pending call to change sessions.
 * Source: dissertation §6.3, which leaves open what a client does when its session expires. Here, appends
 * that may have been applied fail with `outcome-unknown`, and the rest are neither lost nor duplicated.
 */
export class SessionBinding {
  private readonly queue: AppendQueue;
  private readonly events: BindingEvents;
  /** 0 before the first append, and between two sessions. */
  session = 0;
  /** The cluster no longer knows the session, so nothing more is sent in it. */
  expired = false;
  private opening = false;
  /** No further call is bound to this session. */
  private retired = false;
  private nextSequence = 1;
  private boundEnd = 0;

  constructor(queue: AppendQueue, events: BindingEvents) {
    this.queue = queue;
    this.events = events;
  }

  /** Whether there is a session to send in. A retired one ends with its last bound call. */
  ready(): boolean {
    if (this.retired && this.queue.head >= this.boundEnd) {
      this.session = 0;
      this.retired = false;
      this.expired = false;
    }
    return this.session !== 0;
  }

  /** @returns false if a session is already being opened. */
  beginOpening(): boolean {
    if (this.opening) return false;
    this.opening = true;
    return true;
  }

  /** @param session 0 when the opening failed. */
  endOpening(session: number): void {
    this.opening = false;
    if (session === 0) return;
    this.session = session;
    this.nextSequence = 1;
    this.boundEnd = this.queue.head;
  }

  /**
   * Assigns the call at `position` a sequence, unless it has one.
   * @param expectedSequence the sequence that it needs to share a frame with the calls before it; undefined
   * if it is first.
   * @returns false if it cannot be sent now, or not in the same frame.
   */
  bind(position: number, inFlightMax: number, expectedSequence: number | undefined): boolean {
    if (this.expired) return false;
    const call = this.queue.at(position);
    if (call.sequence !== 0) return expectedSequence === undefined || expectedSequence === call.sequence;
    if (this.retired) return false;
    const head = this.queue.head;
    const oldest = head < this.boundEnd ? this.queue.at(head).sequence : this.nextSequence;
    // Nodes remember this many sequences, and every unanswered one must stay within that window.
    if (this.nextSequence + call.bodies.length - oldest > inFlightMax) return false;
    if (expectedSequence !== undefined && expectedSequence !== this.nextSequence) return false;
    call.sequence = this.nextSequence;
    this.nextSequence += call.bodies.length;
    this.boundEnd = position + 1;
    return true;
  }

  /** Unbinds the calls from a position on, which are certainly not in the log. See the class comment. */
  unbindFrom(position: number): void {
    for (let p = Math.max(position, this.queue.head); p < this.boundEnd; p++) {
      const call = this.queue.at(p);
      if (call.state === "gone") continue;
      if (call.state === "kept") this.queue.remove(call);
      call.sequence = 0;
      call.attemptsInFlight = 0;
      call.uncertain = false;
    }
    this.retired = true;
    this.boundEnd = Math.min(this.boundEnd, position);
    this.events.unbound(position);
  }

  /** All calls were abandoned, some unanswered, so their sequences may never be used. */
  retire(): void {
    this.retired = true;
  }

  /** The session is unusable. Its calls are settled as their attempts end. */
  expire(turn: Turn): void {
    this.expired = true;
    this.retired = true;
    this.settle(turn);
  }

  /**
   * In an expired session, a call with no attempt in flight fails as unknown, or is unbound if it certainly
   * had no effect.
   */
  settle(turn: Turn): void {
    if (!this.expired) {
      this.dropKept();
      return;
    }
    for (let p = this.queue.head; p < this.boundEnd; p++) {
      const call = this.queue.at(p);
      if (call.state === "gone" || call.attemptsInFlight > 0) continue;
      if (call.uncertain) this.events.lost(call, turn);
      else {
        this.unbindFrom(p);
        return;
      }
    }
  }

  /** Drops the kept calls once no live call is bound, and retires the session, which may now have a gap. */
  dropKept(): void {
    let kept = false;
    for (let p = this.queue.head; p < this.boundEnd; p++) {
      const state = this.queue.at(p).state;
      if (state === "live") return;
      kept ||= state === "kept";
    }
    if (!kept) return;
    for (let p = this.queue.head; p < this.boundEnd; p++) this.queue.remove(this.queue.at(p));
    this.retired = true;
  }
}
