import type { Task } from "../../../../core/base/task.ts";
import { WatermarkFile } from "../../../../core/ledger/bookie/identity/watermark.ts";
import type { SalvageOptions, SalvagePorts } from "../../../../core/ledger/bookie/salvage/salvage.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

/** Starts a bookie as after an upgrade from release 0.5, whose watermark has no record of a former disk. */
export class OldWatermarks implements BookieObserver {
  private readonly fault: ServiceFault;

  constructor(cluster: LedgerCluster) {
    this.fault = cluster.fault("oldWatermark");
  }

  prepare(
    bookie: BookieProcess,
    { disk }: SalvagePorts,
    { ledgerDirectory }: Pick<SalvageOptions, "ledgerDirectory">,
  ): Task<void> | undefined {
    if (bookie.monitor.isLost || !this.fault.occurs()) return undefined;
    return this.rewrite(bookie, new WatermarkFile(disk, ledgerDirectory));
  }

  private *rewrite({ machine, monitor }: BookieProcess, file: WatermarkFile): Task<void> {
    yield* file.open();
    const { mark } = file;
    if (mark === undefined) return;
    monitor.wasUpgraded = true;
    this.fault.struck(machine);
    // Release 0.5 did record the loss of a watermark.
    const isLost = (mark.fences === "lost" || mark.fences === "refenced") && !monitor.hadFormerDisk;
    yield* file.save({ ...mark, fences: isLost ? "lost" : "unchecked" });
    yield* file.close();
  }
}
