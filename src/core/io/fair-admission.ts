import { FairQueue } from "../base/fair-queue.ts";
import { type Micros, millisecond } from "../base/units.ts";
import type { Clock } from "./clock.ts";
import { DelayWindow, type Ticket } from "./delay-window.ts";

/** A server whose queue has been this long reports that it is overloaded, even if it refuses nothing. */
const overloadedWait: Micros = 500 * millisecond;
/** Requests that are started or refused in one turn. */
const releasesPerTurnMax = 1_024;

/** Exactly one of the two methods is called, once, unless the request is withdrawn. */
export interface Applicant {
  /** The payload and `requestOverheadBytes`. */
  readonly bytes: number;
  /** For how long its caller waits; Infinity if it must never be refused. */
  readonly timeout: Micros;
  /** Executes the request. Pass the ticket to `finish` when it has ended. */
  start(ticket: Ticket): void;
  /** The request could not have finished in time, and was not executed. */
  refuse(): void;
}

interface Waiting {
  readonly applicant: Applicant;
  readonly bytes: number;
  readonly queuedAt: Micros;
}

/** The state of a point of admission, for metrics and status. */
export interface Load {
  /** Of a new request of the source with the longest queue; 0 while nothing waits. */
  readonly expectedWait: Micros;
  readonly waitingBytes: number;
  /** Since the start of the process. */
  readonly refusals: number;
  readonly isOverloaded: boolean;
}

/**
 * A server's point of admission. It executes as many requests at once as a `DelayWindow` allows. The others wait by
 * source, usually a connection, and the sources take turns, so a heavy client delays only itself. The requests of a
 * source start in the order of `submit`. The owner bounds the memory, by refusing or pausing a source.
 */
export class FairAdmission<Source> {
  private readonly clock: Clock;
  private readonly window = new DelayWindow();
  /** It is only non-empty while the window is full, admission is paused, or a release is scheduled. */
  private readonly queue = new FairQueue<Source, Waiting>();
  private isReleaseScheduled = false;
  private isPaused = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  private get hasRoom(): boolean {
    return !this.isPaused && this.window.hasRoom;
  }

  /** May call `start` or `refuse` before it returns. A refusal may overtake earlier requests of the source. */
  submit(source: Source, applicant: Applicant): void {
    const now = this.clock.monotonic();
    const { bytes, timeout } = applicant;
    if (this.queue.size === 0 && this.hasRoom) applicant.start(this.window.sent(bytes, now));
    else if (this.window.admits(this.queue.bytesAheadOf(source), timeout, now))
      this.queue.push(source, { applicant, bytes, queuedAt: now });
    else applicant.refuse();
  }

  /** @param isCompleted false if the request failed, so that its latency shows nothing. */
  finish(ticket: Ticket, isCompleted: boolean): void {
    if (isCompleted) this.window.completed(ticket, this.clock.monotonic());
    else this.window.abandoned(ticket);
    this.scheduleRelease();
  }

  /** No further request starts until `resume`. It may be called from `start`. */
  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.scheduleRelease();
  }

  /** Removes the requests of a source that have not started. @returns them in order. */
  withdraw(source: Source): Applicant[] {
    return this.queue.remove(source).map(({ applicant }) => applicant);
  }

  withdrawAll(): Applicant[] {
    const applicants: Applicant[] = [];
    for (let next = this.queue.shift(); next !== undefined; next = this.queue.shift())
      applicants.push(next.applicant);
    return applicants;
  }

  /** Refuses a request because of the owner's own limits, and counts that. */
  reject(applicant: Applicant): void {
    this.window.refuse(applicant.timeout, this.clock.monotonic());
    applicant.refuse();
  }

  get waitingCount(): number {
    return this.queue.size;
  }

  /** The bytes of the requests that have not started: of one source, or of all. */
  waitingBytes(source?: Source): number {
    return source === undefined ? this.queue.bytes : this.queue.bytesOf(source);
  }

  get load(): Load {
    const waitingBytes = this.queue.bytes;
    const expectedWait = waitingBytes === 0 ? 0 : this.window.expectedWait(waitingBytes);
    const isOverloaded = expectedWait > overloadedWait || this.window.isOverloaded(this.clock.monotonic());
    return { expectedWait, waitingBytes, refusals: this.window.refusals, isOverloaded };
  }

  /** In a separate turn, so that a batch of completions releases one batch of requests. */
  private scheduleRelease(): void {
    if (this.isReleaseScheduled || this.queue.size === 0 || !this.hasRoom) return;
    this.isReleaseScheduled = true;
    this.clock.soon(() => this.release());
  }

  private release(): void {
    const now = this.clock.monotonic();
    this.isReleaseScheduled = false;
    for (let count = 0; count < releasesPerTurnMax && this.hasRoom; count++) {
      const waiting = this.queue.shift();
      if (waiting === undefined) return;
      const { applicant, bytes, queuedAt } = waiting;
      if (this.window.canFinish(queuedAt, queuedAt + applicant.timeout, now))
        applicant.start(this.window.sent(bytes, now));
      else applicant.refuse();
    }
    this.scheduleRelease();
  }
}
