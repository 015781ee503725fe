import { encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

/** Few enough that the recovery still ends soon. */
const writeBackFailuresMax = 4;

/**
 * For some closed ledgers, reports an error for the first copy that a bookie has stored. Repair must then resume
 * a replacement that is partly done. For some ledgers in recovery, several copies fail, so that one recovery
 * changes its ensemble repeatedly.
 */
export class FailedCopies implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;
  private readonly seen = new Set<bigint>();
  /** By ledger in recovery: how many more of its copies may fail. */
  private readonly failuresLeft = new Map<bigint, number>();

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = workload.cluster.fault("failedCopy");
  }

  sending(
    { machine }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined {
    if (request.type !== "add" || request.flag !== "RECOVERY_ADD" || response.status !== "EOK")
      return undefined;
    const { cluster, registry, clientFaults } = this.workload;
    const { ledgerId } = request;
    if (cluster.areFaultsOver) return undefined;
    const state = registry.of(ledgerId)?.state;
    const fails =
      state === "CLOSED"
        ? this.failsRepair(ledgerId)
        : state === "IN_RECOVERY" && this.failsWriteBack(ledgerId);
    if (!fails) return undefined;
    this.fault.struck(machine, `ledger ${ledgerId}`);
    clientFaults.noteFault(machine);
    return encodeResponse({ ...response, status: "EIO" });
  }

  private failsRepair(ledgerId: bigint): boolean {
    if (this.seen.has(ledgerId)) return false;
    this.seen.add(ledgerId);
    return this.fault.occurs() !== undefined;
  }

  private failsWriteBack(ledgerId: bigint): boolean {
    const { models } = this.workload;
    // The probe's ledgers have no model, and it expects exact responses.
    if (!models.some((model) => model.ledgerId === ledgerId)) return false;
    const left = this.failuresLeft.get(ledgerId) ?? (this.fault.occurs() ? writeBackFailuresMax : 0);
    const fails = left > 0 && this.fault.occurs() !== undefined;
    this.failuresLeft.set(ledgerId, left - Number(fails));
    return fails;
  }
}
