import { sameBytes } from "../../../../core/base/bytes.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";

/**
 * Flips bits in the entries that bookies return, as faulty memory would. Only the digest
 * reveals that. Checks that no such entry spreads: all copies of an entry are identical.
 */
export class CorruptResponses implements BookieObserver {
  /** The ledgers of which a corrupt entry was returned. */
  readonly affected: Set<bigint> = new Set();
  private readonly fault: ServiceFault;
  private readonly registry: LedgerRegistry;
  private readonly originals = new Map<string, Uint8Array>();

  constructor(fault: ServiceFault, registry: LedgerRegistry) {
    this.fault = fault;
    this.registry = registry;
  }

  sending(
    bookie: BookieProcess,
    frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined {
    if (!("ledgerId" in request) || response.status !== "EOK") return undefined;
    const { ledgerId } = request;
    const digestType = this.registry.of(ledgerId)?.digestType;
    if (digestType === undefined) return undefined;
    if (request.type === "add") this.checkCopy(bookie, request);
    const body =
      response.type === "read"
        ? response.body
        : response.type === "read-lac"
          ? (response.lacBody ?? response.lastEntryBody)
          : undefined;
    if (body === undefined || digestType === "DUMMY") return undefined;
    const bit = this.fault.occurs()?.draw("bit", 8 * body.length);
    if (bit === undefined) return undefined;
    this.fault.struck(bookie.machine, `ledger ${ledgerId}`);
    this.affected.add(ledgerId);
    const corrupt = frame.slice();
    const at = body.byteOffset - frame.byteOffset + (bit >>> 3);
    corrupt[at] = (corrupt[at] ?? 0) ^ (1 << (bit & 7));
    return corrupt;
  }

  private checkCopy(
    { monitor }: BookieProcess,
    { ledgerId, entryId, body }: BookieRequest & { type: "add" },
  ): void {
    const key = `${ledgerId} ${entryId}`;
    const original = this.originals.get(key);
    if (original === undefined) this.originals.set(key, body.slice());
    else if (!sameBytes(original, body))
      monitor.fail(
        "entry-as-written",
        `was sent a copy of entry ${entryId} of ledger ${ledgerId} that differs from the original`,
        ledgerId,
      );
  }
}
