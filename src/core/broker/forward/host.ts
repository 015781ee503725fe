import type { NodeId } from "../../base/brand.ts";
import { joinPieces } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import type { MemberNetwork } from "../../io/member-network.ts";
import type { AcceptedEvents, WireConnection } from "../../io/wire.ts";
import { responseCodes } from "../protocol/codes.ts";
import { encodeResponse, refuse } from "../protocol/remoting-server.ts";
import type { BrokerGroup } from "../raft-log.ts";
import type { ClientRequest } from "./frames.ts";

/** What forwarding needs from its broker. */
export interface ForwardingHost {
  readonly self: NodeId;
  readonly clock: Clock;
  group(): Pick<BrokerGroup, "leader" | "term" | "nodes"> | undefined;
  members(): MemberNetwork;
  /** Whether this broker is the leader, and its log accepts entries. */
  canExecute(): boolean;
  /** Serves a connection whose requests are never held or forwarded. */
  accept(connection: WireConnection): AcceptedEvents;
  report(error: unknown): void;
}

const unreadable = refuse(
  responseCodes.illegalMessage,
  "the header is too large to be forwarded to the leader",
);

/**
 * Executes a request as if its client had connected to this broker, so that the same code checks its account and
 * address. Its role was checked by the broker that saw its certificate, and `accept` serves only forwarded codes.
 */
export function executeAsClient(
  host: ForwardingHost,
  { client, frame }: ClientRequest,
  respond: (frame: Uint8Array) => void,
): void {
  const connection: WireConnection = {
    remote: client,
    send: (first, rest) => {
      respond(joinPieces(first, rest));
      return true;
    },
    close: () => respond(encodeResponse(0, unreadable)),
    refusal: () => undefined,
    report: (error) => host.report(error),
    queuedBytes: () => 0,
    pause: () => undefined,
    resume: () => undefined,
  };
  host.accept(connection).frame(frame);
}
