import { type Call, type Done, forEachInPool, type Task, wait } from "../../base/task.ts";
import { asFault } from "../../io/faults.ts";
import type { TaskHealth } from "../../io/task-health.ts";
import type { ParkedLease } from "../consume/parked-leases.ts";

export type Parking = Pick<ParkedLease, "attemptId">;

/** A message that a push consumer is processing. */
export interface InvisibleMessage {
  /** The consumer's client id. */
  readonly client: string;
  /** Uniquely identifies this delivery. */
  readonly receipt: string;
  /**
   * Asks the broker to extend the invisibility period. The result is false if the message was redelivered to
   * another consumer, and a LogError if the request may succeed later.
   * @param parking is given if another proxy must continue the renewals.
   */
  readonly hold: (ms: number, parking: Parking | undefined, done: Done<boolean>) => void;
}

/** A message that another proxy has parked. */
export type ParkedMessage = InvisibleMessage & Omit<ParkedLease, "receipt">;

interface Client {
  /** The number of its open telemetry streams. */
  readonly open: number;
  readonly disconnectedAt: number;
  /** The subscriptions whose parked messages have been fetched, or are being fetched, since it last connected. */
  readonly adopted: Set<string>;
}

interface Renewed extends InvisibleMessage {
  readonly since: number;
  readonly attemptId: string;
  until: number;
  /** The tasks that wait for the renewal in flight. Undefined without one. */
  inFlight: Done<void>[] | undefined;
}

/** One receive call of a push consumer. */
export interface Attempt {
  readonly id: string;
  readonly startedAt: number;
  readonly receipts: string[];
  /** The client has repeated the call, so it will never process the response. */
  isAbandoned: boolean;
  /** Another proxy has served it. */
  readonly isAdopted?: boolean;
}

export interface RenewalTimes {
  /** Push consumers specify no invisibility period, so their messages are renewed repeatedly for this long. */
  readonly periodMs: number;
  /** The interval at which the owner calls `renewDue`. */
  readonly checkMs: number;
  /** A consumer that takes this long over a message is considered stuck, and the message is redelivered. */
  readonly processingMsMax: number;
  /** How long a disconnected client has to reconnect. */
  readonly reconnectMsMax: number;
}

export const renewalTimes: RenewalTimes = {
  periodMs: 60_000,
  checkMs: 5_000,
  processingMsMax: 3 * 3_600_000,
  reconnectMsMax: 15_000,
};
/** Per client. */
const subscriptionsMax = 4_096;
const concurrentParksMax = 256;
/** The delay before the messages of a terminated client are redelivered. */
export const redeliveryMs = 1_000;

/** Keeps messages invisible while their push consumers are connected and still processing them. Times are in milliseconds. */
export class Renewals {
  private readonly held = new Map<string, Renewed>();
  private readonly clients = new Map<string, Client>();
  /** For each adoption in flight, the receipts that consumers have settled since it began. */
  private readonly adoptions = new Set<Set<string>>();
  /** Set once the proxy is stopping. A renewal then lasts to the end of the longest processing time. */
  private isParking = false;
  /** By client and attempt id. */
  private readonly attempts = new Map<string, Attempt>();
  private readonly tasks: TaskHealth | undefined;
  private readonly times: RenewalTimes;

  constructor(tasks?: TaskHealth, times: RenewalTimes = renewalTimes) {
    this.tasks = tasks;
    this.times = times;
  }

  private failed(error: unknown): void {
    const fault = asFault(error);
    this.tasks?.count("message-renewal", fault);
  }

  /**
   * Registers a receive call. A client reuses the attempt id of a call that failed. The messages in a lost
   * response must be released, or they would be renewed for hours while no consumer has them.
   */
  begin(client: string, attemptId: string, now: number): Attempt {
    const key = `${client} ${attemptId}`;
    const previous = this.attempts.get(key);
    if (previous !== undefined) previous.isAbandoned = true;
    for (const receipt of previous?.receipts ?? []) {
      const message = this.held.get(receipt);
      if (message !== undefined) this.release(message);
    }
    const attempt = { id: attemptId, startedAt: now, receipts: [], isAbandoned: false };
    // After a restart of the proxy, the repeated call may arrive before the client's telemetry stream.
    this.attempts.set(key, attempt);
    return attempt;
  }

  /** Messages of an unknown client are not renewed: they get a single invisibility period. */
  add(message: InvisibleMessage, now: number, attempt?: Attempt): void {
    if (attempt?.isAbandoned) return this.release(message);
    if (!this.clients.has(message.client)) return;
    attempt?.receipts.push(message.receipt);
    const renewed = {
      ...message,
      attemptId: attempt?.id ?? "",
      since: now,
      until: now + this.times.periodMs,
      inFlight: undefined,
    };
    this.held.set(message.receipt, renewed);
    if (this.isParking) this.renew(renewed, now);
  }

  /** Hands the messages over to the brokers, because this proxy is stopping. Later ones follow as they are added. */
  *park(now: () => number): Task<void> {
    this.isParking = true;
    yield* forEachInPool([...this.held.values()], concurrentParksMax, (message) =>
      this.parkOne(message, now),
    );
  }

  private *parkOne(message: Renewed, now: () => number): Task<void> {
    yield* renewalOf(message);
    // The first attempt may have met an election.
    for (let attempt = 0; attempt < 2; attempt++) {
      if (!this.held.has(message.receipt) || message.until >= message.since + this.times.processingMsMax)
        return;
      this.renew(message, now());
      yield* renewalOf(message);
    }
  }

  has(receipt: string): boolean {
    return this.held.has(receipt);
  }

  /** Whether a renewal is in flight. */
  get isBusy(): boolean {
    for (const { inFlight } of this.held.values()) if (inFlight !== undefined) return true;
    return false;
  }

  /**
   * Continues the renewals that another proxy has parked, once for each connection and subscription of a client. That
   * proxy has parked them before it closed the client's telemetry stream.
   */
  *adopt(
    { client, subscription }: { readonly client: string; readonly subscription: string },
    fetch: Call<readonly ParkedMessage[]>,
    now: () => number,
  ): Task<void> {
    const adopted = this.clients.get(client)?.adopted;
    if (adopted === undefined || adopted.has(subscription) || adopted.size >= subscriptionsMax) return;
    const settled = new Set<string>();
    adopted.add(subscription);
    this.adoptions.add(settled);
    try {
      for (const message of yield* wait(fetch))
        if (!settled.has(message.receipt) && !this.held.has(message.receipt)) this.resume(message, now());
    } catch (error) {
      adopted.delete(subscription);
      this.failed(error);
    } finally {
      this.adoptions.delete(settled);
    }
  }

  /** The first renewal notifies the broker that its consumer has returned. */
  private resume({ remainingMs, ...message }: ParkedMessage, now: number): void {
    const { client, attemptId: id, receipt } = message;
    const key = `${client} ${id}`;
    const attempt = this.attempts.get(key) ?? {
      id,
      startedAt: now,
      receipts: [],
      isAbandoned: false,
      isAdopted: true,
    };
    // The client has repeated the call here, so the other proxy's response was lost.
    if (attempt.isAdopted !== true) return this.release(message);
    if (id !== "") this.attempts.set(key, attempt);
    attempt.receipts.push(receipt);
    const since = now + remainingMs - this.times.processingMsMax;
    const renewed = { ...message, since, until: now, inFlight: undefined };
    this.held.set(receipt, renewed);
    this.renew(renewed, now);
  }

  /** Stops renewing, because the consumer is settling the message. */
  *end(receipt: string): Task<void> {
    const message = this.held.get(receipt);
    this.held.delete(receipt);
    for (const settled of this.adoptions) settled.add(receipt);
    // A renewal that reached the broker later would override the consumer's request.
    if (message !== undefined) yield* renewalOf(message);
  }

  connected(client: string): void {
    const known = this.clients.get(client);
    this.clients.set(client, { open: (known?.open ?? 0) + 1, disconnectedAt: 0, adopted: new Set() });
  }

  disconnected(client: string, now: number): void {
    const known = this.clients.get(client);
    if (known !== undefined)
      this.clients.set(client, { ...known, open: known.open - 1, disconnectedAt: now });
  }

  /** The client announced its termination. */
  terminated(client: string): void {
    this.clients.delete(client);
    for (const message of this.held.values()) if (message.client === client) this.release(message);
  }

  /** Has a message redelivered soon, because its consumer will not process it. */
  release(message: InvisibleMessage): void {
    this.held.delete(message.receipt);
    // If this fails, the message is redelivered when its invisibility period expires.
    message.hold(redeliveryMs, undefined, (error) => error && this.failed(error));
  }

  /** Renews the messages that are about to expire. */
  renewDue(now: number): void {
    const { periodMs, processingMsMax, reconnectMsMax } = this.times;
    for (const [client, { open, disconnectedAt }] of this.clients)
      if (open <= 0 && now - disconnectedAt > reconnectMsMax) this.terminated(client);
    for (const message of this.held.values()) {
      if (!this.clients.has(message.client) || now - message.since > processingMsMax) this.release(message);
      // Half a period leaves time for an election, and for several attempts.
      else if (message.until - now <= periodMs / 2 && message.inFlight === undefined)
        this.renew(message, now);
    }
    // No receive call lasts as long as a renewal period.
    for (const [key, { startedAt, receipts }] of this.attempts)
      if (now - startedAt > periodMs && !receipts.some((receipt) => this.held.has(receipt)))
        this.attempts.delete(key);
  }

  private renew(message: Renewed, now: number): void {
    const { isParking, times } = this;
    const until = isParking ? message.since + times.processingMsMax : now + times.periodMs;
    const parking = isParking ? { attemptId: message.attemptId } : undefined;
    const waiters: Done<void>[] = [];
    message.inFlight = waiters;
    message.hold(Math.max(0, Math.round(until - now)), parking, (error, isHeld) => {
      message.inFlight = undefined;
      // The next check retries. If that is too late, the broker redelivers the message.
      if (error !== undefined) this.failed(error);
      else if (isHeld) message.until = until;
      else this.held.delete(message.receipt);
      for (const wake of waiters) wake(undefined, undefined);
    });
  }
}

/** Waits for the renewal in flight, if there is one. */
function* renewalOf({ inFlight }: Renewed): Task<void> {
  if (inFlight !== undefined) yield* wait<void>((done) => void inFlight.push(done));
}
