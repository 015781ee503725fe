import { LogError } from "../base/errors.ts";
import { LinkedQueue } from "../base/linked-queue.ts";
import type { Call, Done } from "../base/task.ts";
import { kibibyte, type Micros, millisecond } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { DelayWindow, type Ticket } from "../io/delay-window.ts";

/** At most 512 requests are in flight, which is half of what the log's client allows. */
const inFlightMax = 512;
/** What a query and its page of commits usually take, and the least that any request counts as. */
const smallBytes = 256;

/** One request of a read. */
export interface ReadRequest<T> {
  /** The size of its response, if the caller can estimate it. Otherwise it counts as a recent entry. */
  readonly bytes?: number | undefined;
  /** It fails after waiting this long while no response arrives, in whole or in part. Undefined for no limit. */
  readonly timeout: Micros | undefined;
  /** Sends it. Its timeout must measure silence, because an estimate may be far too low. */
  readonly call: Call<T>;
  sizeOf?(response: T): number;
}

/**
 * Bounds the delay of the responses that the reads of one client wait for. They share a connection, so without it each
 * request would spend its timeout behind those of other reads.
 */
export class ReadWindow {
  private readonly clock: Clock;
  private readonly receivingAt: () => Micros;
  private readonly window = new DelayWindow();
  /** Functions that send a request. It is empty unless the window is full. */
  private readonly waiting = new LinkedQueue<() => void>();
  private inFlight = 0;
  private respondedAt: Micros = Number.NEGATIVE_INFINITY;
  /** Follows a larger entry at once, and smaller ones gradually. It starts high, so that a new client sends few requests. */
  private recentBytes = 256 * kibibyte;

  /** @param receivingAt see `Client.receivingAt`. */
  constructor(clock: Clock, receivingAt: () => Micros) {
    this.receivingAt = receivingAt;
    this.clock = clock;
  }

  /** @returns a function that withdraws the request if it is still waiting, and fails it with an error. */
  send<T>(request: ReadRequest<T>, done: Done<T>): (error: Error) => void {
    if (this.waiting.first === undefined && this.hasRoom) {
      this.transmit(request, done);
      return () => undefined;
    }
    const position = this.waiting.push(() => {
      stopTimer();
      this.transmit(request, done);
    });
    const withdraw = (error: Error): void => {
      stopTimer();
      if (this.waiting.remove(position)) done(error, undefined as T);
    };
    const stopTimer = this.afterSilence(request.timeout, withdraw);
    return withdraw;
  }

  /** @returns a function that stops the timer. */
  private afterSilence(timeout: Micros = Number.POSITIVE_INFINITY, fail: (error: Error) => void): () => void {
    const { clock } = this;
    let timer: Timer | undefined;
    const check = (): void => {
      const heardAt = Math.max(this.respondedAt, this.receivingAt());
      if (clock.monotonic() < heardAt + timeout) timer = clock.at(heardAt + timeout, check);
      else fail(new LogError("timeout", `timed out after ${timeout / millisecond} ms waiting for the log`));
    };
    if (Number.isFinite(timeout)) timer = clock.at(clock.monotonic() + timeout, check);
    return () => timer?.cancel();
  }

  private get hasRoom(): boolean {
    return this.inFlight < inFlightMax && this.window.hasRoom;
  }

  private transmit<T>({ bytes, call, sizeOf }: ReadRequest<T>, done: Done<T>): void {
    const expected = sizeOf === undefined ? 0 : (bytes ?? this.recentBytes);
    const ticket = this.window.sent(smallBytes + expected, this.clock.monotonic());
    this.inFlight += 1;
    call((error, response) => {
      this.inFlight -= 1;
      if (error === undefined) this.completed(ticket, sizeOf?.(response));
      else this.window.abandoned(ticket);
      while (this.waiting.first !== undefined && this.hasRoom) this.waiting.shift()?.();
      done(error, response);
    });
  }

  private completed(ticket: Ticket, bytes: number | undefined): void {
    this.respondedAt = this.clock.monotonic();
    if (bytes !== undefined) this.recentBytes = Math.max(bytes, Math.floor(this.recentBytes / 2));
    // An estimate that was far too high would overstate the rate of the link.
    if (bytes !== undefined && ticket.bytes > 2 * (smallBytes + bytes)) this.window.abandoned(ticket);
    else this.window.completed(ticket, this.respondedAt);
  }
}
