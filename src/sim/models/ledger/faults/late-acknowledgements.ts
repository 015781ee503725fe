import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { AddRequest, BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { inject } from "../../../engine/hook.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { Workload } from "../workload/ledger-client.ts";

const heldMax: Micros = 500 * millisecond;
const pollInterval: Micros = 1 * millisecond;

/** An acknowledgement that a bookie holds back. */
interface Held {
  readonly bookie: BookieProcess;
  /** Whether the add is the one that fails in the meantime. */
  readonly fails: (bookie: BookieProcess, entryId: number) => boolean;
  hasFailed: boolean;
}

/**
 * Holds back one acknowledgement of a ledger, and turns a later one into an error.
 *
 * - Usually the same bookie fails, and its acknowledgement arrives just after the writer has replaced it.
 * - With deferred sync, another bookie fails, and then the held add does too, often while a force waits for it.
 */
export class LateAcknowledgements implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;
  /** The entry at which the fault begins; Infinity if it never does, or is over. */
  private readonly firstIds = new Map<bigint, number>();
  private readonly held = new Map<bigint, Held>();
  private readonly failing = new Set<string>();

  constructor(workload: Workload) {
    this.workload = workload;
    this.fault = workload.cluster.fault("lateAcknowledgement");
  }

  serving(process: BookieProcess): void {
    const { bookie } = process.node;
    if (bookie === undefined) return;
    inject(bookie, "handle", this.fault.kind, (handle, request, respond, reads) => {
      if (request.type !== "add" || request.flag !== undefined) return handle(request, respond, reads);
      handle(
        request,
        (response) =>
          response.status === "EOK"
            ? this.acknowledge(process, request, () => respond(response))
            : respond(response),
        reads,
      );
    });
  }

  sending(
    bookie: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined {
    if (request.type !== "add" || !this.failing.delete(keyOf(bookie, request))) return undefined;
    this.workload.clientFaults.noteFault(bookie.machine);
    return encodeResponse({ ...response, status: "EIO" });
  }

  private acknowledge(bookie: BookieProcess, request: AddRequest, respond: () => void): void {
    const { ledgerId, entryId } = request;
    const held = this.held.get(ledgerId);
    if (held?.bookie.isRunning === true && !held.hasFailed && held.fails(bookie, entryId)) {
      held.hasFailed = true;
      this.failing.add(keyOf(bookie, request));
    }
    if (entryId < this.firstIdOf(request) || this.workload.cluster.areFaultsOver) respond();
    else this.hold(bookie, request, respond);
  }

  private firstIdOf({ ledgerId, writeFlags = 0 }: AddRequest): number {
    const known = this.firstIds.get(ledgerId);
    if (known !== undefined) return known;
    if (this.workload.registry.of(ledgerId) === undefined) return Number.POSITIVE_INFINITY;
    const firstId =
      this.fault.occurs(writeFlags === 0 ? 1 : 3)?.draw("entry", 10) ?? Number.POSITIVE_INFINITY;
    this.firstIds.set(ledgerId, firstId);
    return firstId;
  }

  private hold(bookie: BookieProcess, request: AddRequest, respond: () => void): void {
    const { cluster, registry, models, clientFaults } = this.workload;
    const { world } = cluster;
    const { ledgerId, entryId, writeFlags = 0 } = request;
    const { clock, machine } = bookie;
    const isDeferred = writeFlags !== 0;
    const appended = models.findLast((model) => model.ledgerId === ledgerId)?.appendedCount ?? 0;
    const fails: Held["fails"] = isDeferred
      ? (other, id) => other !== bookie && id >= appended
      : (other, id) => other === bookie && id > entryId;
    this.firstIds.set(ledgerId, Number.POSITIVE_INFINITY);
    this.held.set(ledgerId, { bookie, fails, hasFailed: false });
    this.fault.struck(machine, `ledger ${ledgerId}`);
    const since = world.now();
    const release = (): void => {
      this.held.delete(ledgerId);
      if (isDeferred) this.failing.add(keyOf(bookie, request));
      clientFaults.noteFault(machine);
      respond();
    };
    const poll = (): void => {
      const isOver = registry.ensembleChangedAt(ledgerId) > since || world.now() - since >= heldMax;
      clock.at(
        clock.monotonic() + (isDeferred ? heldMax : pollInterval),
        isOver || isDeferred ? release : poll,
      );
    };
    poll();
  }
}

function keyOf({ id }: BookieProcess, { ledgerId, entryId }: AddRequest): string {
  return `${id} ${ledgerId} ${entryId}`;
}
