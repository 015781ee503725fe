import { encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";
import { LedgerPeriods } from "./ledger-periods.ts";

/**
 * For some ledgers, all bookies refuse adds as busy for longer than the add timeout. The writer's replacements are
 * then busy too, and receive entries that have already waited.
 */
export class BusyBookies implements BookieObserver {
  private readonly workload: Workload;
  private readonly periods: LedgerPeriods;

  constructor(workload: Workload) {
    this.workload = workload;
    const { cluster, limits } = workload;
    this.periods = new LedgerPeriods(cluster.fault("busyBookies"), () => 1.5 * limits.addTimeout);
  }

  sending(
    { machine }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined {
    const { cluster, models, clientFaults } = this.workload;
    if (request.type !== "add" || request.flag !== undefined || response.status !== "EOK") return undefined;
    const { ledgerId } = request;
    // The probe's ledgers have no model, and it expects exact responses.
    if (cluster.areFaultsOver || !models.some((one) => one.ledgerId === ledgerId)) return undefined;
    this.periods.consider(ledgerId, machine, cluster.world.now());
    if (!this.periods.affects(ledgerId, cluster.world.now())) return undefined;
    clientFaults.disturb(machine);
    return encodeResponse({ ...response, status: "ETOOMANYREQUESTS" });
  }
}
