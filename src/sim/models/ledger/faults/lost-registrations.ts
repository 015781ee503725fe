import { millisecond } from "../../../../core/base/units.ts";
import { anyVersion } from "../../../../core/io/metadata.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

/**
 * Deletes some registrations soon after their bookie has started, as a delayed request of its previous process does.
 * `FinalState` checks that the bookie registers again.
 */
export class LostRegistrations implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = workload.cluster.fault("lostRegistration");
  }

  serving({ id, machine }: BookieProcess): void {
    const { cluster, clientFaults } = this.workload;
    const path = `${cluster.root}/available/${id}`;
    cluster.world.at(cluster.world.now() + 100 * millisecond, () => {
      if (cluster.singleTree.view(path) === undefined || !this.fault.occurs()) return;
      this.fault.struck(machine);
      clientFaults.noteFault(machine);
      cluster.singleTree.write(0n, { op: "delete", path, version: anyVersion });
    });
  }
}
