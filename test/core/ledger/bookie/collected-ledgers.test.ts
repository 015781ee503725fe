import { expect } from "chai";
import { viewOf } from "#core/base/bytes";
import { wait } from "#core/base/task";
import { second } from "#core/base/units";
import { CollectedLedgers } from "#core/ledger/bookie/serve/collected-ledgers";
import { masterKeyOf } from "#core/ledger/protocol/digest";
import { NodeCluster, password } from "../support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };

describe("a bookie that has collected a ledger", () => {
  for (const [restarts, firstId] of [[false], [true], [true, 2n ** 62n]]) {
    function collected() {
      const cluster = new NodeCluster(1, { collectInterval: 2 * second });
      const [host] = cluster.bookies;
      const [older, writer] = [0n, 1n].map((n) =>
        cluster.create({ ...single, ledgerId: firstId && firstId + n }),
      );
      cluster.append(writer);
      cluster.run(cluster.store.remove(writer.ledgerId));
      cluster.pass(6 * second);
      if (restarts) {
        host.kill();
        host.start();
        cluster.pass(10 * second);
      }
      expect(host.node.entries.ledgers.size).to.equal(0);
      return { cluster, older, writer };
    }
    const when = `${restarts ? ", also after a restart" : ""}${firstId ? ", if a user chose the id" : ""}`;

    it(`refuses its writer${when}`, () => {
      const { cluster, writer } = collected();
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

    it(`refuses a late copy, which would store the ledger without its fence${when}`, () => {
      const { cluster, older, writer } = collected();
      const [host] = cluster.bookies;
      const copyTo = ({ ledgerId }) => {
        const body = new Uint8Array(32);
        viewOf(body).setBigInt64(0, ledgerId);
        const request = { type: "add", ledgerId, entryId: 0, masterKey: body, body, flag: "RECOVERY_ADD" };
        return cluster.run(
          wait((done) => host.node.bookie.handle(request, ({ status }) => done(undefined, status))),
        );
      };
      expect([writer, older].map(copyTo)).to.deep.equal(["EFENCED", "EOK"]);
      expect([...host.node.entries.ledgers.keys()]).to.deep.equal([older.ledgerId]);
    });

    it(`refuses its writer after a power loss has torn the records of a late fence${when}`, () => {
      const { cluster, writer } = collected();
      const [host] = cluster.bookies;
      // The fence creates the ledger again, and only that first record survives.
      host.node.entries.create(writer.ledgerId, masterKeyOf(password));
      cluster.run(host.node.entries.journal.allDurable());
      host.kill("power");
      host.start();
      cluster.until(() => host.isServing, "a start");
      expect(host.node.entries.ledgers.get(writer.ledgerId)).to.include({ fenced: false });
      const body = new Uint8Array(32);
      viewOf(body).setBigInt64(0, writer.ledgerId);
      const add = {
        type: "add",
        ledgerId: writer.ledgerId,
        entryId: 0,
        masterKey: masterKeyOf(password),
        body,
      };
      const statuses = ["RECOVERY_ADD", undefined].map((flag) =>
        cluster.call((done) =>
          host.node.bookie.handle({ ...add, flag }, ({ status }) => done(undefined, status)),
        ),
      );
      expect(statuses).to.deep.equal(["EFENCED", "EFENCED"]);
    });

    it(`accepts an older ledger's first entry${when}`, () => {
      const { cluster, older } = collected();
      expect(cluster.append(older)).to.equal(0);
    });

    it(`accepts a ledger that an earlier client has created with that id${when}`, () => {
      const { cluster, writer } = collected();
      const again = cluster.create({ ...single, ledgerId: writer.ledgerId, isAllocated: true });
      expect(cluster.append(again)).to.equal(0);
    });
  }

  it("still doubts the ids that it no longer remembers", () => {
    const collected = new CollectedLedgers({
      stored: new Map(),
      guard: { mayHaveLostFences: false },
      highestIds: { counted: -1n, chosen: -1n },
    });
    const chosen = 2n ** 62n;
    collected.add(chosen);
    for (let ledgerId = 0n; ledgerId < 70_000n; ledgerId++) collected.add(ledgerId);
    const isDoubtful = (ledgerId) => collected.doubtful({ type: "add", ledgerId }) !== undefined;
    expect([0n, 69_999n, 70_000n].map(isDoubtful)).to.deep.equal([true, true, false]);
    expect([chosen, chosen + 1n].map(isDoubtful)).to.deep.equal([true, false]);
  });

  it("keeps a writer's requests in order if a recovery creates the ledger during the lookup", () => {
    const [metadata, stored] = [{ find: () => wait(() => undefined) }, new Map()];
    const collected = new CollectedLedgers({
      metadata,
      stored,
      guard: { areFencesChecked: true },
      highestIds: { counted: 1n },
    });
    const request = {
      type: "write-lac",
      ledgerId: 1n,
      masterKey: new Uint8Array(1),
      body: new Uint8Array(1),
    };
    collected.lookUp(request, () => undefined);
    stored.set(1n, { fenced: true });
    expect(collected.doubtful(request)).to.equal(request);
    collected.stop();
    expect(collected.doubtful(request)).to.equal(undefined);
  });

  it("does not fence a writer because unverified metadata lacks its ledger", () => {
    const metadata = { find: () => wait((done) => done(undefined, undefined)) };
    const request = { ledgerId: 1n, masterKey: new Uint8Array(1), body: new Uint8Array(1) };
    const statuses = [];
    for (const isVerified of [false, true])
      new CollectedLedgers({ metadata, guard: { isVerified } }).lookUp(request, (_, { status }) =>
        statuses.push(status),
      );
    expect(statuses).to.deep.equal(["EIO", "EFENCED"]);
  });

  it("limits the bytes that wait for the metadata, and refuses them when it stops", () => {
    const metadata = { find: () => wait(() => undefined) };
    const collected = new CollectedLedgers({ metadata, stored: new Map(), highestIds: { counted: 1n } });
    const request = { ledgerId: 1n, masterKey: new Uint8Array(1), body: new Uint8Array(32 << 20) };
    const statuses = [];
    for (let n = 0; n < 3; n++) collected.lookUp(request, (_, { status }) => statuses.push(status));
    collected.stop();
    expect(statuses).to.deep.equal(["ETOOMANYREQUESTS", "EIO", "EIO"]);
  });
});
