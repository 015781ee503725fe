import { expect } from "chai";
import { second } from "#core/base/units";
import { bookieEndpoint, encodeBookieService } from "#core/ledger/metadata/registration";
import { NodeCluster, root } from "./support/node-cluster.ts";

describe("the placement of bookies that have ids of their own", () => {
  it("spreads an ensemble over the hosts at which they are registered, also after one has moved", () => {
    const cluster = new NodeCluster(0);
    const { session, client } = cluster;
    const register = (id: string, host: string) => {
      const endpoints = [{ id: bookieEndpoint, host, port: 3181, protocol: "bookie-rpc" }];
      const data = encodeBookieService({ endpoints, properties: [] });
      cluster.call((done) => session.create(`${root}/available/${id}`, data, "ephemeral", done));
    };
    const picks = (count: number, beside: readonly string[] = []) =>
      Array.from({ length: 30 }, () => cluster.run(client.bookies.pick(count, new Set(beside), beside)));
    for (const id of ["a1", "a2", "a3"]) register(id, "host-a");
    register("b", "host-b");
    for (const ensemble of picks(2)) expect(ensemble).to.include("b");
    for (const ensemble of picks(1, ["a1"])) expect(ensemble).to.deep.equal(["b"]);

    for (const id of ["b", "a3"]) cluster.call((done) => session.remove(`${root}/available/${id}`, -1, done));
    register("b", "host-a");
    register("a3", "host-c");
    cluster.pass(second);
    for (const ensemble of picks(2)) expect(ensemble).to.include("a3");
  });
});
