import { type Micros, second } from "../../../../core/base/units.ts";
import { type LedgerMetadata, lastFragment } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import { isFence } from "../model/bookie-refusals.ts";
import type { Workload } from "../workload/ledger-client.ts";

const durationMin: Micros = 1 * second;
const durationMax: Micros = 6 * second;

/**
 * For some ledgers that are recovered while one of their bookies is absent, the other bookies fail all fencing reads
 * for a while. Clients give up and repair retries, so readers, writers and repair meet a ledger that stays in recovery.
 */
export class FailedRecoveries implements BookieObserver {
  private readonly workload: Workload;
  private readonly fault: ServiceFault;
  /** By each ledger that has been considered. */
  private readonly endsAt = new Map<bigint, Micros>();

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = workload.cluster.fault("failedRecovery");
  }

  sending(
    { machine }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined {
    const { cluster, registry, clientFaults } = this.workload;
    if (!isFence(request) || response.type !== "read" || cluster.areFaultsOver) return undefined;
    const { ledgerId } = request;
    const metadata = registry.of(ledgerId);
    if (metadata?.state !== "IN_RECOVERY") return undefined;
    const now = cluster.world.now();
    if (!this.endsAt.has(ledgerId) && this.isExposed(ledgerId, metadata)) {
      const taken = this.fault.occurs();
      this.endsAt.set(
        ledgerId,
        taken ? now + durationMin + taken.draw("lasts", durationMax - durationMin) : 0,
      );
      if (taken) this.fault.struck(machine, `ledger ${ledgerId}`);
    }
    if (now >= (this.endsAt.get(ledgerId) ?? 0)) return undefined;
    clientFaults.noteFault(machine);
    return encodeResponse({ ...response, status: "EIO", body: undefined });
  }

  /** The probe's ledgers have no model, and it expects exact responses. */
  private isExposed(ledgerId: bigint, metadata: LedgerMetadata): boolean {
    const { cluster, models } = this.workload;
    const isAbsent = (bookie: string): boolean =>
      cluster.ensemble.view(`${cluster.root}/available/${bookie}`) === undefined &&
      cluster.ensemble.view(`${cluster.root}/available/readonly/${bookie}`) === undefined;
    return lastFragment(metadata).bookies.some(isAbsent) && models.some((one) => one.ledgerId === ledgerId);
  }
}
