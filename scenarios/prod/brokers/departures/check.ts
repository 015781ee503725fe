import assert from "node:assert/strict";

/** A message that was sent while consumers were leaving. Times are milliseconds since the Unix epoch. */
export interface Probe {
  readonly body: string;
  /** From the last departure of its round until its send. Absent if the send raced with the departures. */
  readonly afterDepartureMs?: number;
  readonly acknowledgedAt: number;
  /** Its first delivery to the consumer that stays. */
  delivery?: { readonly at: number; readonly attempt: number };
}

export const invisibleMs = 5_000;
/** The time for a departure to reach the proxy. Until then, the proxy may still send messages to the consumer. */
export const noticeMs = 200;
/** A last pop that cannot be withdrawn lasts a second, and the broker looks for expired pops every 100 ms. */
export const lastPopMsMax: number = noticeMs + 1_300;
/** A released message is redelivered after a second. */
export const delayMsMax = 2_500;

/** @throws AssertionError if a message is lost, or a consumer that has left delays it or uses up an attempt. */
export function checkDepartures(probes: readonly Probe[]): void {
  for (const { body, afterDepartureMs, acknowledgedAt, delivery } of probes) {
    assert(delivery !== undefined, `"${body}" was acknowledged, but never reached the consumer that stayed.`);
    if (afterDepartureMs === undefined) continue;
    const sent = `"${body}" was sent ${afterDepartureMs} ms after the other consumers had left`;
    const delayMs = delivery.at - acknowledgedAt;
    assert(delayMs <= delayMsMax, `${sent}, but was delayed by ${delayMs} ms.`);
    assert(
      afterDepartureMs <= lastPopMsMax || delivery.attempt === 1,
      `${sent}, but was first delivered as attempt ${delivery.attempt}.`,
    );
  }
}
