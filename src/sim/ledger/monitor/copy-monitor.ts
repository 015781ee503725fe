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
  readonly ledgerId: bigint;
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
    let listing: Listing | undefined;
    const connection = wire.connect(address, protocol, {
      ...handlers,
      frame: (frame) => {
        if (listing !== undefined && listing.entries === undefined) {
          const response = decodeResponse(frame);
          if (response.type === "list-entries" && response.txnId === listing.txnId)
            listing.entries = response.availability ? listedIn(response.availability, listedMax) : new Set();
        }
        handlers.frame(frame);
      },
    });
    const send = connection.send.bind(connection);
    connection.send = (frame, parts) => {
      // Only recovery sends its adds in parts, and it rewrites entries on purpose.
      const request = parts === undefined ? decodeRequest(frame) : undefined;
      const now = clock.monotonic();
      if (listing !== undefined && now - listing.askedAt > bindingFor) listing = undefined;
      if (request?.type === "list-entries")
        listing = { txnId: request.txnId, ledgerId: request.ledgerId, askedAt: now };
      if (
        request?.type === "add" &&
        request.ledgerId === listing?.ledgerId &&
        listing.entries?.has(request.entryId)
      ) {
        const what = `copies entry ${request.entryId} of ledger ${request.ledgerId} to ${address}, which has it`;
        monitor.fail("no-needless-copy", what, request.ledgerId);
      }
      return send(frame, parts);
    };
    return connection;
  };
}
