import { type Micros, millisecond } from "../../../../core/base/units.ts";

/** What an operation waits for in sequence, on open connections and without faults. */
export interface Budget {
  readonly roundTrips: number;
  readonly syncs: number;
  /** A deliberate wait, such as one that collects a batch. */
  readonly delay?: Micros;
}

/** A "delivery" lasts from the start of a write until a waiting reader has it. */
export const budgets: ReadonlyMap<string, Budget> = new Map<string, Budget>([
  ["log append", { roundTrips: 2, syncs: 1 }],
  ["log read", { roundTrips: 1, syncs: 0 }],
  ["log read index at the leader", { roundTrips: 2, syncs: 0 }],
  ["log read index at a follower", { roundTrips: 3, syncs: 0 }],
  ["log delivery", { roundTrips: 2.5, syncs: 1 }],
  ["metadata read", { roundTrips: 1, syncs: 0 }],
  ["metadata sync", { roundTrips: 3, syncs: 1 }],
  ["metadata write", { roundTrips: 3, syncs: 1 }],
  ["metadata watch delivery", { roundTrips: 3, syncs: 1 }],
  ["ledger create", { roundTrips: 9, syncs: 2 }],
  ["ledger open", { roundTrips: 3, syncs: 0 }],
  ["ledger append", { roundTrips: 1, syncs: 1 }],
  ["ledger delivery", { roundTrips: 2, syncs: 1 }],
  ["ledger read", { roundTrips: 1, syncs: 0 }],
  ["ledger close", { roundTrips: 3, syncs: 1 }],
  ["ledger recovery", { roundTrips: 10, syncs: 4 }],
  ["ledger delete", { roundTrips: 4, syncs: 1 }],
  ["stream append", { roundTrips: 2, syncs: 1 }],
  ["stream delivery", { roundTrips: 2.5, syncs: 1 }],
  ["broker send", { roundTrips: 2, syncs: 1 }],
  ["broker pull delivery", { roundTrips: 2, syncs: 1 }],
  ["broker pop", { roundTrips: 2, syncs: 1 }],
  ["broker acknowledgement", { roundTrips: 2, syncs: 1 }],
  ["broker offset commit", { roundTrips: 2, syncs: 1, delay: 20 * millisecond }],
]);
