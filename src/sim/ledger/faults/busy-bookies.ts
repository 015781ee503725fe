import type { Micros } from "../../../core/base/units.ts";
import { encodeResponse } from "../../../core/ledger/protocol/frames.ts";
import type { BookieRequest } from "../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

const kind = "busy-bookies";
const busyOneIn = 6;

/**
 * For some ledgers, all bookies refuse adds as busy for longer than the add timeout. The writer's replacements are
 * then busy too, and receive entries that have already waited.
 */
export class BusyBookies implements BookieObserver {
  private readonly workload: Workload;
  /** When the fault ends, for each ledger that was considered. */
  private readonly endsAt = new Map<bigint, Micros>();

  constructor(workload: Workload) {
    this.workload = workload;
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
    if (!this.endsAt.has(ledgerId)) this.decide(ledgerId, machine);
    if (cluster.world.now() >= (this.endsAt.get(ledgerId) ?? 0)) return undefined;
    clientFaults.disturb(machine);
    return encodeResponse({ ...response, status: "ETOOMANYREQUESTS" });
  }

  private decide(ledgerId: bigint, machine: string): void {
    const { cluster, limits } = this.workload;
    const { world, draw } = cluster.world;
    const n = this.endsAt.size;
    const duration = world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      draw(kind, n) % busyOneIn === 0 ? `${1.5 * limits.addTimeout}` : undefined,
    );
    this.endsAt.set(ledgerId, world.scheduler.now + Number(duration ?? 0));
    if (duration === undefined) return;
    world.count(kind);
    world.trace.fault(machine, kind, `ledger ${ledgerId}`);
  }
}
