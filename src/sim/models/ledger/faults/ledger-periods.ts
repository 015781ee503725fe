import type { Micros } from "../../../../core/base/units.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

/** A fault that affects some ledgers for a while, from the moment at which each is first considered. */
export class LedgerPeriods {
  private readonly world: ServiceWorld;
  private readonly kind: string;
  private readonly drawDuration: (n: number) => Micros | undefined;
  private readonly endsAt = new Map<bigint, Micros>();

  /** @param drawDuration how long the fault lasts for the nth ledger; undefined if it spares that ledger. */
  constructor(world: ServiceWorld, kind: string, drawDuration: (n: number) => Micros | undefined) {
    this.world = world;
    this.kind = kind;
    this.drawDuration = drawDuration;
  }

  /** Decides whether the ledger gets the fault, unless that has been decided. */
  consider(ledgerId: bigint, machine: string): void {
    if (this.endsAt.has(ledgerId)) return;
    const { kind } = this;
    const { world } = this.world;
    const n = this.endsAt.size;
    const duration = world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      this.drawDuration(n)?.toString(),
    );
    this.endsAt.set(ledgerId, world.scheduler.now + Number(duration ?? 0));
    if (duration === undefined) return;
    world.count(kind);
    world.trace.fault(machine, kind, `ledger ${ledgerId}`);
  }

  affects(ledgerId: bigint): boolean {
    return this.world.now() < (this.endsAt.get(ledgerId) ?? 0);
  }
}
