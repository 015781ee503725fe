import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const kind = "failed-shutdown";
const failsOneIn = 100;

/** Shuts a bookie down while a checkpoint waits for its journal, and fails the journal's sync. It must still exit. */
export class FailedShutdowns implements BookieObserver {
  private readonly cluster: LedgerCluster;
  private count = 0;

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
  }

  sending(
    bookie: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): undefined {
    const { world, areFaultsOver } = this.cluster;
    // The shutdown first drains the adds in flight, so only one with deferred sync leaves the journal unsynced.
    const isUnsynced = request.type === "add" && response.status === "EOK" && (request.writeFlags ?? 0) !== 0;
    if (!isUnsynced || areFaultsOver) return undefined;
    const n = this.count++;
    const decided = world.world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      world.draw(kind, n) % failsOneIn === 0 ? "sync" : undefined,
    );
    if (decided !== undefined) bookie.clock.soon(() => this.shutDown(bookie));
    return undefined;
  }

  private shutDown(bookie: BookieProcess): void {
    const { world } = this.cluster;
    const { machine, node } = bookie;
    const store = node.entries;
    if (store === undefined || !bookie.isRunning || store.journal.durable === store.journal.lastIndex) return;
    world.world.count(kind);
    world.diskOf(machine).failNext = "sync";
    store.checkpoint();
    world.at(world.now(), () => {
      if (bookie.isRunning) world.shutDown(machine, (start) => world.at(world.now(), start));
    });
  }
}
