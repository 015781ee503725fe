import { concatBytes } from "../../../../core/base/bytes.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import type { WireNetwork } from "../../../../core/io/wire.ts";
import { ledgerName } from "../../../../core/ledger/events.ts";
import { decodeRequestOrBatch, decodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import { observe } from "../../../engine/hook.ts";
import { brokenPrecondition } from "../../../engine/precondition.ts";
import type { ClusterPorts, LedgerCluster } from "../ledger-cluster.ts";
import { listedIn } from "../model/bookie-reads.ts";

/** Shorter than the timeout of the request, after which its response no longer counts. */
const bindingFor: Micros = 1 * second;
const listedMax = 10_000;

interface Listing {
  readonly txnId: bigint;
  readonly askedAt: Micros;
  entries?: Set<number>;
}

/**
 * Watches the connections of a process that repairs ledgers.
 *
 * - `no-needless-copy`: repair does not send an entry to a bookie that has just listed it.
 */
export function watchCopies(
  cluster: LedgerCluster,
  { wire, clock, process }: ClusterPorts,
): WireNetwork["connect"] {
  return (address, protocol, handlers) => {
    /** The latest of each ledger. */
    const listings = new Map<bigint, Listing>();
    let unanswered = 0;
    const connection = wire.connect(address, protocol, {
      ...handlers,
      frame: (frame) => {
        const response = unanswered > 0 ? decodeResponse(frame) : undefined;
        if (response?.type === "list-entries") {
          unanswered -= 1;
          const listing = listings.get(response.ledgerId);
          if (listing?.txnId === response.txnId && response.availability)
            listing.entries = new Set(listedIn(response.availability, listedMax));
        }
        handlers.frame(frame);
      },
    });
    observe(connection, "send", (_call, frame, parts) => {
      const request = decodeRequestOrBatch(concatBytes([frame, ...(parts ?? [])]));
      const now = clock.monotonic();
      if (request.type === "list-entries") {
        unanswered += 1;
        listings.set(request.ledgerId, { txnId: request.txnId, askedAt: now });
      }
      // A copy that cannot be read back is sent again.
      if (request.type === "read") listings.get(request.ledgerId)?.entries?.delete(request.entryId);
      // A recovery has priority, and rewrites entries on purpose.
      const listing =
        request.type === "add" && !request.priority ? listings.get(request.ledgerId) : undefined;
      if (
        request.type === "add" &&
        listing?.entries?.has(request.entryId) &&
        now - listing.askedAt <= bindingFor
      ) {
        const ledger = ledgerName(request.ledgerId);
        const action = `${process.id} copies entry ${request.entryId} of ${ledger} to ${cluster.machineOf(address)}`;
        const mismatch = { expected: "an entry that it lacks", actual: "it has just listed this one" };
        cluster.world.fail(brokenPrecondition("no-needless-copy", action, mismatch, [ledger]));
      }
    });
    return connection;
  };
}
