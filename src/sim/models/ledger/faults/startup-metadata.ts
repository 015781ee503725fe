import { MetadataFault, type MetadataFaultCode, type Znode } from "../../../../core/io/metadata.ts";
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
      const fail = (code: MetadataFaultCode): void => {
        this.fault.struck();
        clock.soon(() => done(new MetadataFault(code, path), undefined as unknown as Znode));
      };
      if (this.deniesLookup(bookie, path)) return fail("not-authorised");
      if (monitor.isLost && closed !== undefined && path.endsWith(ledgerPath("hierarchical", closed))) {
        monitor.protectedLedger = closed;
        return fail("not-authorised");
      }
      if (!isSynced && path.endsWith("/INSTANCEID")) return fail("no-node");
      get(path, done, watch);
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
