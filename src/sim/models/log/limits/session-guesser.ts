import type { GroupId } from "../../../../core/base/brand.ts";
import { ByteWriter } from "../../../../core/base/bytes.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import {
  type ClientRequest,
  type ClientResponse,
  clientVersion,
} from "../../../../core/commitlog/protocol.ts";
import { encodeRequest } from "../../../../core/commitlog/request-codec.ts";
import { decodeResponse } from "../../../../core/commitlog/response-codec.ts";
import type { MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

const guessEvery: Micros = second;
const guessCount = 16;
/** Far ahead in any session, so that a right guess shows as `sequence-gap` and appends nothing. */
const firstSequence = 2 ** 40;

/**
 * Tries the latest indexes as session ids, at one node after another.
 *
 * - `private-sessions`: none of them names a session.
 * @returns a function that stops it.
 */
export function guessSessions(
  world: ServiceWorld,
  group: GroupId,
  nodes: readonly MachineAddress[],
): () => void {
  const { clock, network, name } = world.client();
  let isStopped = false;
  const visit = (n: number): void => {
    const send = (request: ClientRequest): void => {
      const w = new ByteWriter(128);
      encodeRequest(w, request);
      connection.send(w.finish());
    };
    const receive = (response: ClientResponse): void => {
      if (response.type === "server-hello") send({ type: "read-index", requestId: 0 });
      if (response.type === "read-index-confirmed")
        for (let session = Math.max(1, response.index - guessCount); session <= response.index; session++)
          send({ type: "append", requestId: session, session, firstSequence, bodies: [new Uint8Array(0)] });
      if (response.type !== "fault" || response.code !== "sequence-gap") return;
      const message = `${name} reaches another client's session by its index, ${response.requestId}`;
      world.fail({ checker: "private-sessions", kind: "safety", message, explanation: "" });
    };
    const hello = {
      requestId: 0,
      versionLow: clientVersion,
      versionHigh: clientVersion,
      group,
      cluster: "",
      name,
      token: "",
    };
    const connection = network.connect(nodes[n % nodes.length]?.address ?? "", "client", {
      opened: () => send({ type: "client-hello", ...hello }),
      frame: (frame) => receive(decodeResponse(frame)),
      drained: () => undefined,
      closed: () => undefined,
    });
    clock.at(clock.monotonic() + guessEvery, () => {
      connection.close();
      if (!isStopped) visit(n + 1);
    });
  };
  visit(0);
  return () => {
    isStopped = true;
  };
}
