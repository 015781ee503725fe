import { asFault } from "../../../core/io/faults.ts";
import type { TaskHealth } from "../../../core/io/task-health.ts";

/** A message that a push consumer is processing. */
export interface InvisibleMessage {
  /** The consumer's client id. */
  readonly client: string;
  /** Uniquely identifies this delivery. */
  readonly receipt: string;
  /**
   * Asks the broker to extend the invisibility period. @returns false if the message was redelivered to
   * another consumer.
   */
  readonly hold: (ms: number) => Promise<boolean>;
}

interface Renewed extends InvisibleMessage {
  readonly since: number;
  until: number;
  inFlight: Promise<void> | undefined;
}

/** One receive call of a push consumer. */
export interface Attempt {
  readonly startedAt: number;
  readonly receipts: string[];
  /** The client has repeated the call, so it will never process the response. */
  isAbandoned: boolean;
}

/** Push consumers specify no invisibility period, so their messages are renewed repeatedly for this long. */
export const renewalPeriodMs = 60_000;
const renewBeforeMs = 10_000;
export const renewalCheckMs = 5_000;
/** A consumer that takes this long over a message is considered stuck, and the message is redelivered. */
const processingMsMax = 3 * 3_600_000;
/** How long a disconnected client has to reconnect. */
const reconnectMsMax = 15_000;
/** The delay before the messages of a terminated client are redelivered. */
export const redeliveryMs = 1_000;

/** Keeps messages invisible while their push consumers are connected and still processing them. */
export class Renewals {
  private readonly held = new Map<string, Renewed>();
  /** For each client, the number of open telemetry streams and the time of the last disconnect. */
  private readonly clients = new Map<string, { open: number; disconnectedAt: number }>();
  /** By client and attempt id. */
  private readonly attempts = new Map<string, Attempt>();
  private readonly tasks: TaskHealth | undefined;

  constructor(tasks?: TaskHealth) {
    this.tasks = tasks;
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
    const attempt = { startedAt: now, receipts: [], isAbandoned: false };
    if (this.clients.has(client)) this.attempts.set(key, attempt);
    return attempt;
  }

  /** Messages of an unknown client are not renewed: they get a single invisibility period. */
  add(message: InvisibleMessage, now: number, attempt?: Attempt): void {
    if (attempt?.isAbandoned) return this.release(message);
    if (!this.clients.has(message.client)) return;
    attempt?.receipts.push(message.receipt);
    this.held.set(message.receipt, {
      ...message,
      since: now,
      until: now + renewalPeriodMs,
      inFlight: undefined,
    });
  }

  has(receipt: string): boolean {
    return this.held.has(receipt);
  }

  /** Stops renewing, because the consumer is settling the message. */
  async end(receipt: string): Promise<void> {
    const message = this.held.get(receipt);
    this.held.delete(receipt);
    // A renewal that reached the broker later would override the consumer's request.
    await message?.inFlight;
  }

  connected(client: string): void {
    const known = this.clients.get(client);
    this.clients.set(client, { open: (known?.open ?? 0) + 1, disconnectedAt: 0 });
  }

  disconnected(client: string, now: number): void {
    const known = this.clients.get(client);
    if (known !== undefined) this.clients.set(client, { open: known.open - 1, disconnectedAt: now });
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
    message.hold(redeliveryMs).catch((error: unknown) => this.failed(error));
  }

  /** Renews the messages that are about to expire. */
  renewDue(now: number): void {
    for (const [client, { open, disconnectedAt }] of this.clients)
      if (open <= 0 && now - disconnectedAt > reconnectMsMax) this.terminated(client);
    for (const message of this.held.values()) {
      if (!this.clients.has(message.client) || now - message.since > processingMsMax) this.release(message);
      else if (message.until - now <= renewBeforeMs && message.inFlight === undefined)
        message.inFlight = this.renew(message, now);
    }
    // No receive call lasts as long as a renewal period.
    for (const [key, { startedAt, receipts }] of this.attempts)
      if (now - startedAt > renewalPeriodMs && !receipts.some((receipt) => this.held.has(receipt)))
        this.attempts.delete(key);
  }

  private async renew(message: Renewed, now: number): Promise<void> {
    try {
      if (await message.hold(renewalPeriodMs)) message.until = now + renewalPeriodMs;
      else this.held.delete(message.receipt);
    } catch (error) {
      // The next check retries. If that is too late, the broker redelivers the message.
      this.failed(error);
    } finally {
      message.inFlight = undefined;
    }
  }
}
