import { expect } from "chai";
import { GrpcSends } from "#prod/servers/broker/proxy/grpc-sends";
import { messageOf } from "./support/in-process-cluster.ts";

describe("the proxy's choice of a broker group", () => {
  it("spreads each topic over all groups, although the producer alternates between two topics", async () => {
    const groups = ["a", "b"].map((name) => ({ name, leader: `${name}:1`, perm: 6, queues: 4 }));
    const sent: string[] = [];
    const routes = {
      routes: async () => groups,
      sendToLeader: async (topic, choose) => {
        sent.push(`${topic} ${choose(groups).name}`);
        return { code: 0, fields: {} };
      },
    };
    const sends = new GrpcSends(routes, undefined, 1_024);
    for (const topic of ["orders", "audit", "orders", "audit"])
      await sends.send({ messages: [messageOf("event", {}, topic)] }, "producer");
    expect(sent).to.have.members(["orders a", "orders b", "audit a", "audit b"]);
  });
});
