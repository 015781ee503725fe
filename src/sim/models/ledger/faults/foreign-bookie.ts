import type { AcceptedEvents, WireConnection } from "../../../../core/io/wire.ts";
import { bookieProtocol, decodeRequest, encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import { asksIdentity } from "../../../../core/ledger/protocol/request.ts";
import { processDice } from "../../../engine/dice.ts";
import type { StartForeign } from "../../../engine/reused-addresses.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

/**
 * A bookie of another cluster, whose id is the reused address too. On some connections it behaves like one of
 * Apache's, and does not state its identity.
 *
 * - `right-server`: it receives nothing but the request for its identity.
 */
export function foreignBookie(cluster: LedgerCluster, port: number): StartForeign {
  return (host, ip, replaced) => {
    const bookieId = replaced.address.replace(/\d+$/, String(port));
    const dice = processDice(host, "foreign-bookie");
    const respond = (connection: WireConnection, frame: Uint8Array): void => {
      const request = decodeRequest(frame);
      if (!asksIdentity(request))
        return cluster.world.fail({
          checker: "right-server",
          kind: "safety",
          message: `a bookie of another cluster receives a request (${request.type}) for bookie ${bookieId}`,
          explanation: "",
          about: [`bookie ${bookieId}`],
        });
      const identity = dice.oneIn(2) ? { bookieId, instanceId: "another cluster" } : undefined;
      connection.send(encodeResponse({ type: "bookie-info", txnId: request.txnId, status: "EOK", identity }));
    };
    const accept = (connection: WireConnection): AcceptedEvents => ({
      frame: (frame) => respond(connection, frame),
      drained: () => undefined,
      ended: () => connection.close(),
      closed: () => undefined,
    });
    host.wire.listen(
      { address: `${ip}:${port}`, protocol: bookieProtocol, connectionsMax: 100 },
      accept,
      (error) => {
        if (error !== undefined) throw error;
      },
    );
  };
}
