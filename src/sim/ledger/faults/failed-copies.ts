import { encodeResponse } from "../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

const kind = "failed-copy";

/**
 * For some closed ledgers, reports an error for the first copy that a bookie has stored. Repair must then resume
 * a replacement that is partly done.
 */
export class FailedCopies implements BookieObserver {
  private readonly workload: Workload;
  private readonly seen = new Set<bigint>();

  constructor(workload: Workload) {
    this.workload = workload;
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
    if (cluster.areFaultsOver || this.seen.has(ledgerId) || registry.of(ledgerId)?.state !== "CLOSED")
      return undefined;
    const { world, draw } = cluster.world;
    const n = this.seen.add(ledgerId).size;
    const status = world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      draw(kind, n) % 3 === 0 ? "EIO" : undefined,
    );
    if (status === undefined) return undefined;
    world.count(kind);
    world.trace.fault(machine, kind, `ledger ${ledgerId}`);
    clientFaults.disturb(machine);
    return encodeResponse({ ...response, status: "EIO" });
  }
}
