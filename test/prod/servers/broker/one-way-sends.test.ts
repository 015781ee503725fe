import { once } from "node:events";
import * as net from "node:net";
import { expect } from "chai";
import { Admin } from "#cli/mq/admin-client";
import { sendRequest } from "#cli/mq/messages";
import { ByteWriter } from "#core/base/bytes";
import { requests } from "#core/broker/protocol/codes";
import { encodeCommand } from "#core/broker/protocol/remoting";
import { startCluster } from "#prod/testing/start-cluster";

const [producers, sendsEach] = [2, 30_000];

describe("one-way sends", () => {
  it("are all stored, although they arrive much faster than the broker commits them @slow", async function () {
    this.timeout(180_000);
    await using cluster = await startCluster({ services: ["brokers"] });
    const admin = new Admin(cluster.nameServers);
    try {
      const { address } = await admin.leaderFor("t");
      const { fields } = sendRequest({ topic: "t", queue: "0" });
      const body = new Uint8Array(100);
      const frameOf = (isOneWay: boolean): Uint8Array => {
        const request = {
          code: requests.sendMessageV2,
          opaque: 1,
          isResponse: false,
          isOneWay,
          fields,
          body,
        };
        return new ByteWriter().bytes(encodeCommand(request)).finish();
      };
      await admin.request(address, requests.sendMessageV2, fields, body);
      const flood = async (): Promise<void> => {
        const [host, port] = address.split(":");
        const socket = net.connect(Number(port), host);
        // The response to the last send comes after the earlier ones have been stored or dropped.
        socket.write(Buffer.concat([...Array(sendsEach).fill(frameOf(true)), frameOf(false)]));
        await once(socket, "data");
        socket.destroy();
      };
      await Promise.all(Array.from({ length: producers }, flood));
      const end = await admin.request(address, requests.getMaxOffset, { topic: "t", queueId: "0" });
      expect(Number(end.fields["offset"])).to.equal(1 + producers * (sendsEach + 1));
    } finally {
      await admin.client.close();
    }
  });
});
