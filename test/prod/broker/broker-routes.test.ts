import { expect } from "chai";
import { NameService } from "#core/broker/name-service";
import { remotingProtocol } from "#core/broker/remoting";
import type { Listener } from "#core/io/network";
import { Turns } from "#prod/base/turn";
import { BrokerRoutes } from "#prod/broker/broker-routes";
import { RemotingClient } from "#prod/broker/remoting-client";
import { WireTcp } from "#prod/wire/wire-tcp";

const topicsOf = (topicName: string): Uint8Array =>
  new TextEncoder().encode(
    JSON.stringify({
      topicConfigSerializeWrapper: {
        topicConfigTable: { [topicName]: { topicName, readQueueNums: 4, writeQueueNums: 4, perm: 6 } },
      },
    }),
  );

describe("the routes of a gRPC proxy", () => {
  it("outlive the name servers", async () => {
    const service = new NameService();
    let listener: Listener | undefined;
    const address = await new Promise<string>((resolve, reject) => {
      listener = new WireTcp({ turns: new Turns() }).listen(
        { address: "127.0.0.1:0", protocol: remotingProtocol, connectionsMax: 10 },
        (connection) => service.accept(connection),
        (error, bound) => (error === undefined ? resolve(bound) : reject(error)),
      );
    });
    const broker = new RemotingClient();
    const routes = new BrokerRoutes([address]);
    try {
      const fields = {
        brokerName: "RaftNode00",
        brokerAddr: "127.0.0.1:30911",
        clusterName: "RaftCluster",
        brokerId: "0",
      };
      await broker.send(address, 103, fields, topicsOf("orders"));
      const known = await routes.routes("orders");
      expect(known).to.deep.equal([{ name: "RaftNode00", leader: "127.0.0.1:30911", queues: 4 }]);
      await broker.close();
      listener?.close();
      // The result must not come from the short-lived cache.
      expect(await routes.routes("orders", true)).to.deep.equal(known);
      let fault: unknown;
      await routes.routes("payments").catch((error: unknown) => {
        fault = error;
      });
      expect(fault).to.include({ code: "unavailable" });
    } finally {
      await routes.close();
      listener?.close();
    }
  });
});
