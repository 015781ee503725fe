import { MetadataFault, type Znode } from "../../../../core/io/metadata.ts";
import { ledgerPath } from "../../../../core/ledger/metadata/ledger-path.ts";
import { inject, observe } from "../../../engine/hook.ts";
import { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

/**
 * Conditions of the metadata under which a bookie must still start:
 *
 * - Its server is a follower that applies the format of the cluster only when it is synced.
 * - It has lost its disk, and may not read the znode of one closed ledger.
 *
 * While it serves, it may not read the znodes of the ledgers whose fences it has lost, as their writers return.
 */
export class StartupMetadata implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = new ServiceFault(workload.cluster.world, "startupMetadata");
  }

  booted(bookie: BookieProcess): void {
    const { metadata, monitor, clock } = bookie;
    if (!this.fault.occurs()) return;
    const { registry } = this.workload;
    const closed = registry.ids.find((id) => registry.of(id)?.state === "CLOSED");
    let isSynced = false;
    observe(metadata, "sync", () => {
      isSynced = true;
    });
    inject(metadata, "get", this.fault.kind, (get, path, done, watch) => {
      if (this.deniesLookup(bookie, path)) {
        this.fault.struck();
        return clock.soon(() =>
          done(new MetadataFault("not-authorised", path), undefined as unknown as Znode),
        );
      }
      const isProtected =
        monitor.isLost && closed !== undefined && path.endsWith(ledgerPath("hierarchical", closed));
      if (!isProtected && (isSynced || !path.endsWith("/INSTANCEID"))) return get(path, done, watch);
      if (isProtected) monitor.protectedLedger = closed;
      this.fault.struck();
      const fault = new MetadataFault(isProtected ? "not-authorised" : "no-node", path);
      clock.soon(() => done(fault, undefined as unknown as Znode));
    });
  }

  private deniesLookup({ node, monitor }: BookieProcess, path: string): boolean {
    const { cluster, registry } = this.workload;
    if (cluster.areFaultsOver || (node.bookie?.collected?.lookupsInFlight ?? 0) === 0) return false;
    const ledgerId = cluster.ledgerAt(path);
    return registry.of(ledgerId) !== undefined && monitor.hasLostFence(ledgerId);
  }

  refused({ monitor }: BookieProcess, error: Error): boolean {
    if (error instanceof MetadataFault && error.code === "not-authorised")
      monitor.fail("bookie-refuses-with-cause", `does not start because of one ledger: ${error.message}`);
    return false;
  }
}
