/** A message that a push consumer is processing. */
export interface Held {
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

interface Renewed extends Held {
  readonly since: number;
  until: number;
  underway: Promise<void> | undefined;
}

/** Push consumers specify no invisibility period, so their messages are renewed repeatedly for this long. */
export const heldMs = 60_000;
const renewBeforeMs = 10_000;
export const renewalsLookMs = 5_000;
/** A consumer that takes this long over a message is considered stuck, and the message is redelivered. */
const heldMsMax = 3 * 3_600_000;
/** How long a disconnected client has to reconnect. */
const awayMsMax = 15_000;
/** The delay before the messages of a terminated client are redelivered. */
const givenBackMs = 1_000;

/** Keeps messages invisible while their push consumers are connected and still processing them. */
export class Renewals {
  private readonly held = new Map<string, Renewed>();
  /** For each client, the number of open telemetry streams and the time of the last disconnect. */
  private readonly clients = new Map<string, { open: number; awaySince: number }>();

  /** Messages of an unknown client are not renewed: they get a single invisibility period. */
  add(one: Held, now: number): void {
    if (!this.clients.has(one.client)) return;
    this.held.set(one.receipt, { ...one, since: now, until: now + heldMs, underway: undefined });
  }

  /** Stops renewing, because the consumer is settling the message. */
  async end(receipt: string): Promise<void> {
    const one = this.held.get(receipt);
    this.held.delete(receipt);
    // A renewal that reached the broker later would override the consumer's request.
    await one?.underway;
  }

  came(client: string): void {
    const known = this.clients.get(client);
    this.clients.set(client, { open: (known?.open ?? 0) + 1, awaySince: 0 });
  }

  left(client: string, now: number): void {
    const known = this.clients.get(client);
    if (known !== undefined) this.clients.set(client, { open: known.open - 1, awaySince: now });
  }

  /** The client announced its termination. */
  ended(client: string): void {
    this.clients.delete(client);
    for (const one of this.held.values()) if (one.client === client) this.giveBack(one);
  }

  private giveBack(one: Renewed): void {
    this.held.delete(one.receipt);
    // If this fails, the message is redelivered when its invisibility period expires.
    one.hold(givenBackMs).catch(() => undefined);
  }

  /** Renews the messages that are about to expire. */
  look(now: number): void {
    for (const [client, { open, awaySince }] of this.clients)
      if (open <= 0 && now - awaySince > awayMsMax) this.ended(client);
    for (const one of this.held.values()) {
      if (!this.clients.has(one.client) || now - one.since > heldMsMax) this.giveBack(one);
      else if (one.until - now <= renewBeforeMs && one.underway === undefined)
        one.underway = this.renew(one, now);
    }
  }

  private async renew(one: Renewed, now: number): Promise<void> {
    try {
      if (await one.hold(heldMs)) one.until = now + heldMs;
      else this.held.delete(one.receipt);
    } catch {
      // The next check retries. If that is too late, the broker redelivers the message.
    } finally {
      one.underway = undefined;
    }
  }
}
