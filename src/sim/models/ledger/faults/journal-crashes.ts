import { entryBodyBytesMax } from "../../../../core/base/entry.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

/**
 * Crashes a bookie while only its journal has an entry that needs special care: one that spans several
 * records, or one that was acknowledged without a sync and is about to be forced.
 */
export class JournalCrashes implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  private readonly processes = new Map<BookieId, BookieProcess>();
  /** As `bookie ledgerId entryId`. */
  private readonly planned = new Set<string>();

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
    this.fault = cluster.fault("journalCrash");
  }

  serving(bookie: BookieProcess): void {
    this.processes.set(bookie.id, bookie);
  }

  sending(
    { id }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): undefined {
    if (request.type !== "add" || response.status !== "EOK") return undefined;
    const isPlanned = this.planned.delete(`${id} ${request.ledgerId} ${request.entryId}`);
    if (isPlanned || request.body.length > entryBodyBytesMax) this.crash(id);
    return undefined;
  }

  /** With deferred sync, the bookie then loses the entry. */
  crashAtAcknowledgement(id: BookieId, ledgerId: bigint, entryId: number): void {
    this.planned.add(`${id} ${ledgerId} ${entryId}`);
  }

  crash(id: BookieId): void {
    const { world } = this.cluster;
    const bookie = this.processes.get(id);
    if (bookie === undefined || !this.fault.strikes()) return;
    world.at(world.now(), () => {
      if (bookie.isRunning) world.restart(bookie.machine, "power");
    });
  }
}
