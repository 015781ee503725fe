import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { DiskFault } from "../../../../core/io/disk.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import { inject } from "../../../engine/hook.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import { isFence } from "../model/bookie-refusals.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";

const triggers = ["recovery", "scan", "read-lac"] as const;
const spanMin: Micros = 20 * millisecond;
const spanMax: Micros = 150 * millisecond;

interface Plan {
  readonly trigger: string | undefined;
  /** The matching requests that are served before the errors begin. */
  skips: number;
  readonly span: Micros;
  until?: Micros;
}

/**
 * Makes all copies of a ledger unreadable for a moment: during its recovery, in the
 * middle of a scan, or when a reader looks for its end. Independent disk errors rarely hit all copies at once.
 */
export class ReadErrors implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  private readonly plans = new Map<bigint, Plan>();
  private readonly affected = new WeakSet<BookieProcess>();

  constructor(cluster: LedgerCluster, registry: LedgerRegistry) {
    this.cluster = cluster;
    this.fault = cluster.fault("unreadableLedger");
    this.registry = registry;
  }

  serving(process: BookieProcess): void {
    const { bookie, entries } = process.node;
    const { world } = this.cluster;
    if (bookie === undefined || entries === undefined || !this.fault.isActive) return;
    inject(bookie, "handle", this.fault.kind, (handle, request, respond, reads) => {
      this.arrived(process, request);
      handle(request, respond, reads);
    });
    inject(entries, "read", this.fault.kind, (read, ledgerId, entryId, done) => {
      if (world.now() >= (this.plans.get(ledgerId)?.until ?? 0)) return read(ledgerId, entryId, done);
      this.affected.add(process);
      done(new DiskFault("io", "input/output error"), undefined);
    });
  }

  hasCorrupted(bookie: BookieProcess): boolean {
    return this.affected.has(bookie);
  }

  private arrived({ machine }: BookieProcess, request: BookieRequest): void {
    if (request.type !== "read" && request.type !== "read-lac") return;
    const { ledgerId } = request;
    const { world, areFaultsOver } = this.cluster;
    if (areFaultsOver || this.registry.of(ledgerId) === undefined) return;
    if (request.type === "read" && request.entryId < 0) return;
    const plan = this.planOf(ledgerId);
    const trigger = request.type === "read-lac" ? "read-lac" : isFence(request) ? "recovery" : "scan";
    if (plan.trigger !== trigger || plan.until !== undefined || plan.skips-- > 0) return;
    plan.until = world.now() + plan.span;
    this.fault.struck(machine, `ledger ${ledgerId}`);
  }

  private planOf(ledgerId: bigint): Plan {
    const known = this.plans.get(ledgerId);
    if (known !== undefined) return known;
    const taken = this.fault.occurs();
    const trigger = taken && triggers[taken.draw("trigger", triggers.length)];
    const skips = trigger === "recovery" ? 0 : (taken?.draw("skips", 8) ?? 0);
    const plan = { trigger, skips, span: spanMin + (taken?.draw("span", spanMax - spanMin) ?? 0) };
    this.plans.set(ledgerId, plan);
    return plan;
  }
}
