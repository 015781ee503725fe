import { MetadataFault } from "../../../../core/io/metadata.ts";
import { ledgerPath } from "../../../../core/ledger/metadata/ledger-path.ts";
import { inject } from "../../../engine/hook.ts";
import { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

/**
 * Denies the garbage collector of some bookies access to the znode of their oldest ledger, also after the other
 * faults have ended. `FinalState` checks that the deleted ledgers are still collected, and this class that the bookie
 * has counted the fault.
 */
export class ProtectedLedgers implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;
  private readonly denied = new Set<BookieProcess>();

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = new ServiceFault(workload.cluster.world, "protectedLedger");
  }

  booted(bookie: BookieProcess): void {
    if (!this.fault.occurs()) return;
    const { registry } = this.workload;
    const { metadata, clock } = bookie;
    const isProtected = (path: string): boolean => {
      for (const ledgerId of bookie.node.entries?.ledgers.keys() ?? [])
        if (registry.of(ledgerId) !== undefined) return path.endsWith(ledgerPath("hierarchical", ledgerId));
      return false;
    };
    inject(metadata, "exists", this.fault.kind, (exists, path, done, watch) => {
      // A bookie on restored metadata surveys all of its ledgers, and cannot do without any.
      if (bookie.node.notReady.length > 0 || !isProtected(path)) return exists(path, done, watch);
      this.denied.add(bookie);
      this.fault.struck();
      clock.soon(() => done(new MetadataFault("not-authorised", path), undefined));
    });
  }

  waitingFor(): string | undefined {
    for (const { id, isRunning, tasks } of this.denied)
      if (isRunning && !tasks.faults.get("garbage-collection"))
        return `bookie ${id} has not counted a fault of its garbage collection`;
    return undefined;
  }
}
