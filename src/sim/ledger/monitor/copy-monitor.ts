import { concatBytes } from "../../../core/base/bytes.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { WireNetwork } from "../../../core/io/wire.ts";
import { decodeRequest, decodeResponse } from "../../../core/ledger/protocol/frames.ts";
import { listedIn } from "../model/bookie-reads.ts";
import type { BookieMonitor } from "./bookie-monitor.ts";

/** Shorter than the timeout of the request, after which its response no longer counts. */
const bindingFor: Micros = 1 * second;
const listedMax = 10_000;

interface Listing {
  readonly txnId: bigint;
  readonly askedAt: Micros;
  entries?: ReadonlySet<number>;
}

/**
 * Watches the connections from one bookie to the others.
 *
 * - `no-needless-copy`: repair does not send an entry to a bookie that has just listed it.
 */
export function watchCopies(wire: WireNetwork, clock: Clock, monitor: BookieMonitor): WireNetwork["connect"] {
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
            listing.entries = listedIn(response.availability, listedMax);
        }
        handlers.frame(frame);
      },
    });
    const send = connection.send.bind(connection);
    connection.send = (frame, parts) => {
      const request = decodeRequest(concatBytes([frame, ...(parts ?? [])]));
      const now = clock.monotonic();
      if (request.type === "list-entries") {
        unanswered += 1;
        listings.set(request.ledgerId, { txnId: request.txnId, askedAt: now });
      }
      // A recovery has priority, and rewrites entries on purpose.
      const listing =
        request.type === "add" && !request.priority ? listings.get(request.ledgerId) : undefined;
      if (
        request.type === "add" &&
        listing?.entries?.has(request.entryId) &&
        now - listing.askedAt <= bindingFor
      ) {
        const what = `copies entry ${request.entryId} of ledger ${request.ledgerId} to ${address}, which has it`;
        monitor.fail("no-needless-copy", what, request.ledgerId);
      }
      return send(frame, parts);
    };
    return connection;
  };
}
