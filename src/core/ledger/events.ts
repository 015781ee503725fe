import type { EventValue, ObjectEvent } from "../io/events.ts";

type Values = Readonly<Record<string, EventValue>>;

/** A ledger's name in events. */
export function ledgerName(ledgerId: bigint): string {
  return `ledger ${ledgerId}`;
}

export function ledgerEvent(action: string, ledgerId: bigint, values: Values = {}): ObjectEvent {
  return { action, about: [ledgerName(ledgerId)], values };
}

/** A step of a recovery, an ensemble change or a re-replication. */
export function handOverEvent(action: string, ledgerId: bigint, values: Values = {}): ObjectEvent {
  return { ...ledgerEvent(action, ledgerId, values), isHandOver: true };
}
