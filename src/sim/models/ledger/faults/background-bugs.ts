import { inject } from "../../../engine/hook.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const kind = "background-bug";

/** Raises one bug in the garbage collection of some bookies, and checks that it ends the process. */
export class BackgroundBugs implements BookieObserver {
  private readonly cluster: LedgerCluster;
  private starts = 0;

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
  }

  serving(bookie: BookieProcess): void {
    const { cluster } = this;
    const { world, draw } = cluster.world;
    const { metadata, machine, monitor, clock } = bookie;
    const n = this.starts++;
    const target = world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      draw(kind, n) % 6 === 0 ? machine : undefined,
    );
    if (target === undefined) return;
    inject(metadata, "exists", kind, (exists, path, done, watch) => {
      // In a bookie that is ready, only the garbage collector tests whether a ledger exists.
      if (cluster.areFaultsOver || bookie.node.notReady.length > 0 || !/\/L\d+$/.test(path))
        return exists(path, done, watch);
      world.count(kind);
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
