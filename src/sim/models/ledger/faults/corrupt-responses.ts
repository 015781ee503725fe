import { sameBytes } from "../../../../core/base/bytes.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";

const kind = "corrupt-response";
const corruptOneIn = 60;

/**
 * In half of the runs, flips bits in the entries that bookies return, as faulty memory would. Only the digest
 * reveals that. Checks that no such entry spreads: all copies of an entry are identical.
 */
export class CorruptResponses implements BookieObserver {
  /** The ledgers of which a corrupt entry was returned. */
  readonly affected: Set<bigint> = new Set();
  private readonly world: ServiceWorld;
  private readonly registry: LedgerRegistry;
  private readonly isEnabled: () => boolean;
  private readonly originals = new Map<string, Uint8Array>();
  private readonly counts = new Map<string, number>();

  constructor(world: ServiceWorld, registry: LedgerRegistry, areFaultsOver: () => boolean) {
    this.world = world;
    this.registry = registry;
    const isChosen = world.draw(kind, 0) % 2 === 0;
    this.isEnabled = () => isChosen && !areFaultsOver();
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
    if (body === undefined || digestType === "DUMMY" || !this.isEnabled()) return undefined;
    const { world, draw } = this.world;
    const n = this.counts.get(bookie.machine) ?? 0;
    this.counts.set(bookie.machine, n + 1);
    const drawn = draw(`${kind}.${bookie.machine}`, n);
    const bit = world.decisions.decide({ kind, key: `${bookie.machine}#${n}` }, () =>
      drawn % corruptOneIn === 0 ? `${drawn >>> 8}` : undefined,
    );
    if (bit === undefined) return undefined;
    world.count(kind);
    world.trace.fault(bookie.machine, kind, `ledger ${ledgerId}`);
    this.affected.add(ledgerId);
    const corrupt = frame.slice();
    const at = body.byteOffset - frame.byteOffset + ((Number(bit) >>> 3) % body.length);
    corrupt[at] = (corrupt[at] ?? 0) ^ (1 << (Number(bit) & 7));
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
