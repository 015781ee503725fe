import { millisecond } from "../../../../core/base/units.ts";
import { anyVersion } from "../../../../core/io/metadata.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

const kind = "lost-registration";

/**
 * Deletes some registrations soon after their bookie has started, as a delayed request of its previous process does.
 * `FinalState` checks that the bookie registers again.
 */
export class LostRegistrations implements BookieObserver {
  private readonly workload: Workload;
  private starts = 0;

  constructor(workload: Workload) {
    this.workload = workload;
  }

  serving({ id, machine }: BookieProcess): void {
    const { cluster, clientFaults } = this.workload;
    const { world, draw } = cluster.world;
    const path = `${cluster.root}/available/${id}`;
    const n = this.starts++;
    cluster.world.at(cluster.world.now() + 100 * millisecond, () => {
      if (cluster.areFaultsOver || cluster.singleTree.view(path) === undefined) return;
      const target = world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
        draw(kind, n) % 6 === 0 ? machine : undefined,
      );
      if (target === undefined) return;
      world.count(kind);
      world.trace.fault(machine, kind, "");
      clientFaults.disturb(machine);
      cluster.singleTree.write(0n, { op: "delete", path, version: anyVersion });
    });
  }
}
