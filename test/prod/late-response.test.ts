import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { ByteWriter } from "#core/base/bytes";
import { type ClientRequest, type ClientResponse, noLeader, respondToHello } from "#core/commitlog/protocol";
import { decodeRequest } from "#core/commitlog/request-codec";
import { encodeResponse } from "#core/commitlog/response-codec";
import { LogClient } from "#prod/clients/log/log-client";
import { Turns } from "#prod/platform/process/turn";
import { TcpNetwork } from "#prod/runtime/lifecycle/network";
import { freePort } from "../support/free-ports.ts";

/** A client that can safely retry an append tries another node after 3 s. */
const lateMs = 3_200;
const limits = { entryBodyBytesMax: 1_024, appendEntriesMax: 1, appendBytesMax: 1_024, inFlightMax: 1 };

function answerTo(request: ClientRequest): ClientResponse {
  const { requestId } = request;
  if (request.type === "client-hello") {
    const self = { node: nodeId("n0"), group: groupId("default"), cluster: "", directoryId: "" };
    return respondToHello(request, { ...self, limits, ...noLeader });
  }
  if (request.type === "ping") return { type: "pong", requestId };
  return { type: "appended", requestId, runs: [{ first: 7, count: 1, term: 2 }] };
}

describe("an append without a session", () => {
  it("waits for a busy node until the caller's timeout, because it cannot be retried @slow", async () => {
    const port = await freePort();
    const appends: number[] = [];
    await using client = new LogClient({ peers: `n0-127.0.0.1:${port}`, sessions: false, timeoutMs: 9_000 });
    const node = new TcpNetwork({ turns: new Turns() });
    const listener = node.listen(
      `127.0.0.1:${port}`,
      (connection) => ({
        opened: () => undefined,
        drained: () => undefined,
        closed: () => undefined,
        frame: (frame) => {
          const request = decodeRequest(frame);
          const answer = (): void => {
            const writer = new ByteWriter();
            encodeResponse(writer, answerTo(request));
            connection.send(writer.finish());
          };
          if (request.type !== "append") return answer();
          appends.push(request.requestId);
          setTimeout(answer, lateMs);
        },
      }),
      () => undefined,
    );
    try {
      expect(await client.append("once")).to.deep.equal({ index: 7, term: 2 });
      expect(appends).to.have.length(1);
    } finally {
      listener.close();
    }
  });
});
