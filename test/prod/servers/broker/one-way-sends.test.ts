import { once } from "node:events";
import * as net from "node:net";
import { expect } from "chai";
import { Admin } from "#cli/mq/admin-client";
import { sendRequest } from "#cli/mq/messages";
import { ByteWriter } from "#core/base/bytes";
import { requests } from "#core/broker/protocol/codes";
import { decodeCommand, encodeCommand } from "#core/broker/protocol/remoting";
import { startCluster } from "#prod/testing/start-cluster";

const floods = [
  { via: "the leader", nodes: 1, producers: 2, sendsEach: 30_000 },
  { via: "a follower", nodes: 3, producers: 40, sendsEach: 1_000 },
];

describe("one-way sends", () => {
  for (const { via, nodes, producers, sendsEach } of floods)
    it(`are all stored, although they arrive at ${via} much faster than they are committed @slow`, async function () {
      this.timeout(180_000);
      await using cluster = await startCluster({ services: ["brokers"], nodes });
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
        const [{ brokerAddrs }] = Object.values(await admin.brokers());
        const target = Object.values(brokerAddrs).find((other) => other !== address) ?? address;
        expect(target === address).to.equal(nodes === 1);
        const flood = async (): Promise<void> => {
          const [host, port] = target.split(":");
          const socket = net.connect(Number(port), host);
          // The success of a last send comes after the earlier ones have been stored or dropped.
          socket.write(Buffer.concat(Array(sendsEach).fill(frameOf(true))));
          do socket.write(frameOf(false));
          while (decodeCommand((await once(socket, "data"))[0].subarray(4)).code !== 0);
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
