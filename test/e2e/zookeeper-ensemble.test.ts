import { expect } from "chai";
import type { Client, Stat } from "node-zookeeper-client";
import zookeeper from "node-zookeeper-client";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";
import { call, connected } from "./support/zookeeper.ts";

function sessionOf(client: Client): string {
  return client.getSessionId().toString("hex");
}

describe("e2e: node-zookeeper-client against three metadata servers", () => {
  let ensemble: TestEnsemble;
  before(async () => {
    ensemble = await testEnsemble(3);
    await ensemble.startAll();
  });
  after(() => ensemble.dispose());

  it("killing the leader loses no session, ephemeral znode or acknowledged write", async () => {
    const leader = await ensemble.leader();
    const others = ensemble.servers.filter((server) => server !== leader);
    // Each client starts on a different server. The first loses its server, the second its server's leader.
    const hosts = [leader, ...others].map(({ port }) => `127.0.0.1:${port}`);
    const holder = await connected(hosts[0] as string);
    const writer = await connected(hosts[1] as string);
    await call<string>((done) =>
      holder.create("/held", Buffer.from("x"), zookeeper.CreateMode.EPHEMERAL, done),
    );
    await call<string>((done) => writer.create("/count", Buffer.from("0"), done));
    const session = sessionOf(holder);
    const back = new Promise<void>((resolve) => holder.once("connected", resolve));
    await leader.kill();
    for (let i = 1; i <= 20; i++)
      await call<Stat>((done) => writer.setData("/count", Buffer.from(String(i)), i - 1, done));
    await leader.start();
    await back;
    expect(sessionOf(holder)).to.equal(session);
    const stat = await call<Stat | null>((done) => writer.exists("/held", done));
    expect(stat?.ephemeralOwner.toString("hex")).to.equal(session);
    const count = await call<Buffer>((done) => holder.getData("/count", done));
    expect(count.toString()).to.equal("20");
    holder.close();
    writer.close();
  });
});
