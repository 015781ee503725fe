import type { Micros } from "../../../../core/base/units.ts";
import type { Opportunity, ServiceFault } from "../../../engine/service-fault.ts";

/** A fault that affects some ledgers for a while, from the moment at which each is first considered. */
export class LedgerPeriods {
  private readonly fault: ServiceFault;
  private readonly durationOf: (opportunity: Opportunity) => Micros;
  private readonly endsAt = new Map<bigint, Micros>();

  constructor(fault: ServiceFault, durationOf: (opportunity: Opportunity) => Micros) {
    this.fault = fault;
    this.durationOf = durationOf;
  }

  /** Decides whether the ledger gets the fault, unless that has been decided. */
  consider(ledgerId: bigint, machine: string, now: Micros): void {
    if (this.endsAt.has(ledgerId)) return;
    const taken = this.fault.occurs();
    this.endsAt.set(ledgerId, taken ? now + this.durationOf(taken) : 0);
    if (taken) this.fault.struck(machine, `ledger ${ledgerId}`);
  }

  affects(ledgerId: bigint, now: Micros): boolean {
    return now < (this.endsAt.get(ledgerId) ?? 0);
  }
}
