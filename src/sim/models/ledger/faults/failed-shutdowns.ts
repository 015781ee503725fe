import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

/** Shuts a bookie down while a checkpoint waits for its journal, and fails the journal's sync. It must still exit. */
export class FailedShutdowns implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
    this.fault = cluster.fault("failedShutdown");
  }

  sending(
    bookie: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): undefined {
    // The shutdown first drains the adds in flight, so only one with deferred sync leaves the journal unsynced.
    const isUnsynced = request.type === "add" && response.status === "EOK" && (request.writeFlags ?? 0) !== 0;
    if (isUnsynced && this.fault.occurs()) bookie.clock.soon(() => this.shutDown(bookie));
    return undefined;
  }

  private shutDown(bookie: BookieProcess): void {
    const { world } = this.cluster;
    const { machine, node } = bookie;
    const store = node.entries;
    if (store === undefined || !bookie.isRunning || store.journal.durable === store.journal.lastIndex) return;
    this.fault.struck();
    world.diskOf(machine).failNext = "sync";
    store.checkpoint();
    world.at(world.now(), () => {
      if (bookie.isRunning) world.shutDown(machine, (start) => world.at(world.now(), start));
    });
  }
}
