import { expect } from "chai";
import { second } from "#core/base/units";
import type { LedgerReader } from "#core/ledger/client/ledger-reader";
import { formatCluster } from "#core/ledger/metadata/cluster";
import { encodeBookieService } from "#core/ledger/metadata/registration";
import { LedgerCluster } from "./support/ledger-cluster.ts";
import { type BookieHost, NodeCluster, password, repair, root } from "./support/node-cluster.ts";

const pair = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const serviceAt = (host: string) => ({
  endpoints: [{ id: "bookie", host, port: 3181, protocol: "bookie-rpc" }],
  properties: [],
});

describe("a bookie at another bookie's address", () => {
  /** Two bookies with an open ledger of ten entries. */
  function setUp(areNamed: boolean) {
    const cluster = new NodeCluster(0);
    const [a, b] = [1, 2].map((n) =>
      cluster.addBookie(areNamed ? { id: `bookie-${n}`, service: serviceAt(`10.0.1.${n}`) } : {}),
    );
    cluster.until(() => cluster.isAllWell);
    const writer = cluster.create(pair);
    for (let n = 0; n < 10; n++) cluster.append(writer);
    const { ledgerId } = writer;
    const recover = () =>
      cluster.call<LedgerReader>((done) => cluster.client.open(ledgerId, { password, recover: true }, done));
    const reassign = (from: BookieHost, to?: BookieHost) =>
      cluster.world.network.reassign(from.machine, to?.machine);
    const expectWholeAfterRestart = () => {
      reassign(a);
      for (const bookie of [a, b]) bookie.start();
      cluster.until(() => a.isServing && b.isServing);
      cluster.pass(5 * second);
      expect(recover().lastAddConfirmed).equal(9);
    };
    return { cluster, a, b, writer, ledgerId, recover, reassign, expectWholeAfterRestart };
  }

  for (const areNamed of [true, false])
    for (const isForeign of [false, true])
      it(`takes no part in a recovery: ids are ${areNamed ? "names" : "addresses"}, and it has ${isForeign ? "the same id in another cluster" : "another id"}`, () => {
        const { cluster, a, b, ledgerId, recover, reassign, expectWholeAfterRestart } = setUp(areNamed);
        cluster.run(formatCluster(cluster.session, "/other", { layout: "hierarchical", instanceId: "i-2" }));
        const taker = cluster.addBookie(isForeign ? { id: a.config.id ?? a.id, root: "/other" } : {});
        cluster.until(() => taker.isReady);
        for (const bookie of [a, b]) bookie.kill();
        reassign(a, taker);
        // First with the stale registrations, then without them.
        for (const wait of [0.1, 5]) {
          cluster.pass(wait * second);
          expect(recover).to.throw();
        }
        expect(cluster.distrusted.join()).to.include(
          isForeign ? 'cluster "i-2"' : `it is bookie "${taker.id}"`,
        );
        expect(taker.node.entries.ledgers.has(ledgerId), "a fence has reached it").equal(false);
        expectWholeAfterRestart();
      });

  it("does not make the auditor close a ledger short", () => {
    const { cluster, a, b, ledgerId, reassign, expectWholeAfterRestart } = setUp(false);
    for (const bookie of [a, b]) bookie.kill();
    const others = [cluster.addBookie(), cluster.addBookie()];
    reassign(a, others[1]);
    cluster.pass(2 * (repair.lostAfter + repair.openLedgerGrace));
    expect(others.flatMap(({ events }) => events)).to.include(`lost ${a.id}`);
    expect(cluster.stored(ledgerId).state).not.equal("CLOSED");
    expectWholeAfterRestart();
  });

  it("does not acknowledge an entry in the other's name", () => {
    const { cluster, a, b, writer, reassign } = setUp(true);
    a.kill();
    reassign(a, b);
    cluster.pass(second);
    let isAcknowledged = false;
    writer.append(new Uint8Array(1), (error) => {
      isAcknowledged = error === undefined;
    });
    cluster.pass(10 * second);
    expect(cluster.distrusted.join()).to.include('as bookie bookie-1: it is bookie "bookie-2"');
    expect(isAcknowledged).equal(false);
  });
});

describe("a bookie that does not state its identity", () => {
  function setUp() {
    const cluster = new LedgerCluster(1);
    const client = cluster.client({ linkIdleMax: second });
    const register = (id: string) =>
      cluster.tree.nodes.set(`${root}/available/${id}`, {
        data: encodeBookieService(serviceAt("10.0.1.1")),
        version: 0,
        counter: 0,
      });
    const unregister = (id: string) => cluster.tree.nodes.delete(`${root}/available/${id}`);
    const responds = (id: string): boolean => {
      cluster.pass(2 * second);
      return cluster.call((done) =>
        client.bookies.sendRequest(id, { type: "force", ledgerId: 1n }, second, (response) =>
          done(undefined, response !== undefined),
        ),
      );
    };
    return { id: cluster.bookies[0].id, register, unregister, responds };
  }

  it("is not used once it is unregistered", () => {
    const { id, register, unregister, responds } = setUp();
    expect(responds(id)).equal(true);
    unregister(id);
    expect(responds(id)).equal(false);
    register("named");
    expect(responds("named")).equal(true);
    unregister("named");
    expect(responds("named")).equal(false);
  });

  it("is not used while two registrations name its address", () => {
    const { id, register, unregister, responds } = setUp();
    register("readonly/other");
    expect([responds(id), responds("other")]).deep.equal([false, false]);
    unregister(id);
    expect(responds("other")).equal(true);
  });
});
