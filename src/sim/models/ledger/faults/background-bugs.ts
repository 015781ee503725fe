import { inject } from "../../../engine/hook.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

/** Raises one bug in the garbage collection of some bookies, and checks that it ends the process. */
export class BackgroundBugs implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
    this.fault = cluster.fault("backgroundBug");
  }

  serving(bookie: BookieProcess): void {
    const { cluster, fault } = this;
    const { metadata, machine, monitor, clock } = bookie;
    if (!fault.occurs()) return;
    inject(metadata, "exists", fault.kind, (exists, path, done, watch) => {
      // In a bookie that is ready, only the garbage collector tests whether a ledger exists.
      if (cluster.areFaultsOver || bookie.node.notReady.length > 0 || !/\/L\d+$/.test(path))
        return exists(path, done, watch);
      fault.struck();
      clock.soon(() => {
        const bug = new TypeError("an injected bug");
        try {
          done(bug, undefined);
          monitor.fail("bugs-are-reported", "continues after a bug in a background task");
        } catch (error) {
          if (error !== bug) throw error;
          cluster.world.at(cluster.world.now(), () => {
            if (bookie.isRunning) cluster.world.restart(machine);
          });
        }
      });
    });
  }
}
