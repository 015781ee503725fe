import { expect } from "chai";
import { second } from "#core/base/units";
import { TaskHealth } from "#core/io/task-health";
import { NamespaceAges } from "#core/stream/namespace-ages";
import { StreamWriter } from "#core/stream/stream-writer";
import { recoverWriters } from "#core/stream/writer-recovery";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const year = 365 * 86_400 * second;

describe("the proven ages of a namespace", function () {
  this.timeout(30_000);
  let rig: StreamRig;
  let client: ReturnType<StreamRig["ports"]>;
  let zxid: bigint;
  beforeEach(() => {
    rig = new StreamRig(1, 0);
    client = rig.ports();
    zxid = rig.ask((done) => client.metadata.get("/ns", done)).stat.createdIn;
  });

  const start = (self: string, clockError = 0, tasks = new TaskHealth()): NamespaceAges => {
    const { clock, metadata } = rig.ports();
    clock.jumpWall(clockError);
    return new NamespaceAges({ ports: { clock, tasks }, metadata, namespace: "/ns", self });
  };
  const run = (seconds: number, ...proxies: NamespaceAges[]): number => {
    rig.pass(seconds * second);
    for (const proxy of proxies) proxy.stop();
    return rig.run(client.store.provenAges())(zxid) / second;
  };

  it("add up across restarts, also at new addresses, and ignore a single proxy's clock", () => {
    const tasks = new TaskHealth();
    run(10, start("a:1"));
    const ahead = start("a:1", year, tasks);
    run(10);
    expect([...tasks.clocks.disagreeing.keys()]).to.deep.equal(["the metadata server"]);
    expect(run(0, ahead)).to.be.within(15, 20);
    expect(run(10, start("b:1", -year))).to.be.within(23, 30);
  });

  for (const [addresses, counts] of [
    [["a:1", "b:1"], true],
    [["a:1", "a:2"], false],
  ] as const)
    it(`${counts ? "include" : "exclude"} downtime that ${addresses.join(" and ")} show`, () => {
      run(5, ...addresses.map((address) => start(address)));
      expect(run(5, ...addresses.map((address) => start(address, year))) > 10).to.equal(counts);
    });

  it("are void in a copy of their znode, whose ensemble has other zxids", () => {
    expect(run(5, start("a:1"))).to.be.above(0);
    const { metadata } = client;
    const { data } = rig.ask((done) => metadata.get("/ns/.ages", done));
    for (const path of ["/ns/.ages/a:1", "/ns/.ages"]) rig.ask((done) => metadata.remove(path, -1, done));
    rig.ask((done) => metadata.create("/ns/.ages", data, "persistent", done));
    expect(run(0)).to.equal(0);
  });

  it("outlast the record of a proxy that is gone @slow", () => {
    run(5, start("a:1"));
    expect(run(4_000, start("b:1"))).to.be.within(3_800, 4_005);
    expect(rig.ask((done) => client.metadata.children("/ns/.ages", done))).to.deep.equal(["b:1"]);
  });

  it("let a new owner evict the clients that have been idle under earlier ones @slow", () => {
    rig = new StreamRig();
    const ports = rig.ports();
    start("a:1");
    rig.run(ports.store.create("s"));
    const writer = rig.ask((done) => StreamWriter.open(ports, "s", smallSegments, done));
    const { createdIn } = rig.run(ports.store.read("s")).segments;
    for (let n = 0; n < 20; n++) {
      const origin = { writer: `w${n}`, sequence: 1, firstPending: 1, session: `${createdIn}/1:0:0` };
      rig.ask((done) => writer.append(new Uint8Array(1), undefined, done, origin));
    }
    rig.ask((done) => writer.close(done));
    const last = rig.run(ports.store.read("s")).all.at(-1);
    const counts = [800, 300].map((seconds) => {
      rig.pass(seconds * second);
      return rig.run(recoverWriters(ports, "s", last)).runCount;
    });
    expect(counts).to.deep.equal([20, 0]);
  });
});
