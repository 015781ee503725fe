import { expect } from "chai";
import { kibibyte, millisecond, second } from "#core/base/units";
import { lastFragment } from "#core/ledger/metadata/ledger-metadata";
import { utf8 } from "./support/golden.ts";
import { LedgerCluster } from "./support/ledger-cluster.ts";

const payload = new Uint8Array(16 * kibibyte);

/** @returns the results as they arrive: an entry id, or `code retry`. */
function appendMany(writer, count, { data = payload, timeout = undefined } = {}) {
  const results = [];
  const done = (error, id) => results.push(error === undefined ? id : `${error.code} ${error.retry}`);
  const handles = Array.from({ length: count }, () => writer.append(data, done, undefined, timeout));
  return { results, handles };
}

const ids = (count) => Array.from({ length: count }, (_, id) => id);
const addsAt = (bookie) => bookie.requests.filter(({ type }) => type === "add");
const ensembleOf = (cluster, writer) => lastFragment(cluster.stored(writer)).bookies;

function slowCluster(bookies, addTime) {
  const cluster = new LedgerCluster(bookies);
  for (const bookie of cluster.bookies) bookie.addTime = addTime;
  return cluster;
}

describe("a ledger's writer under overload", () => {
  it("sends each entry once to bookies that are all slow, and replaces none", () => {
    const cluster = slowCluster(4, 500 * millisecond);
    const writer = cluster.create(cluster.client());
    const ensemble = ensembleOf(cluster, writer);
    const { results } = appendMany(writer, 40);
    cluster.pass(22 * second);
    expect(results).to.deep.equal(ids(40));
    expect(ensemble.map((id) => addsAt(cluster.bookie(id)).length)).to.deep.equal([40, 40, 40]);
    expect([...cluster.suspected]).to.deep.equal([]);
  });

  it("uses no entry id for an append that is withdrawn, and closes the ledger after those that wait", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client({ pendingAddsMax: 10 }));
    const { results, handles } = appendMany(writer, 301, { data: utf8("e") });
    expect([0, 200, 200].map((at) => writer.withdraw(handles[at]))).to.deep.equal([false, true, false]);
    expect(cluster.call((done) => writer.close(done))).to.equal(299);
    expect(results).to.deep.equal(ids(300));
  });

  it("refuses the appends that cannot finish in time, and sends none of those", () => {
    const cluster = slowCluster(3, 20 * millisecond);
    const writer = cluster.create(cluster.client());
    const { results } = appendMany(writer, 300, { timeout: 2 * second });
    cluster.pass(2 * second);
    const stored = results.filter((result) => result !== "pending-full later");
    expect(results.length).to.equal(300);
    expect(stored.length).to.be.above(70);
    expect(stored).to.deep.equal(ids(stored.length));
    expect(addsAt(cluster.bookies[0]).length).to.equal(stored.length);
  });

  it("reports the appends that wait as certainly not stored when it is fenced", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client({ pendingAddsMax: 10 }));
    cluster.open(cluster.client(), writer.ledgerId);
    const { results } = appendMany(writer, 100, { data: utf8("e") });
    cluster.until(() => results.length === 100);
    expect(results).to.deep.equal(ids(100).map((n) => `ledger-fenced ${n < 10 ? "unknown" : "never"}`));
  });

  it("lets a light ledger pass the heavy ones that share its connections", () => {
    const cluster = slowCluster(3, 20 * millisecond);
    const client = cluster.client();
    const [light, ...heavy] = ids(6).map(() => cluster.create(client));
    for (const writer of heavy) appendMany(writer, 100);
    cluster.pass(second);
    const { results } = appendMany(light, 1, { data: utf8("light") });
    cluster.pass(second);
    expect(results).to.deep.equal([0]);
    expect(addsAt(cluster.bookies[0]).length).to.be.below(150);
  });

  for (const ackQuorumSize of [2, 3])
    it(`replaces a bookie that is far slower than the others, with an ack quorum of ${ackQuorumSize}`, () => {
      const cluster = slowCluster(4, millisecond);
      const writer = cluster.create(cluster.client(), { ackQuorumSize });
      const [slow] = ensembleOf(cluster, writer);
      cluster.bookie(slow).addTime = 200 * millisecond;
      const { results } = appendMany(writer, 200);
      cluster.pass(9 * second);
      expect(ensembleOf(cluster, writer)).not.to.include(slow);
      expect(results).to.deep.equal(ids(200));
    });

  it("keeps a far slower bookie that it needs, if there is no spare", () => {
    const cluster = slowCluster(3, millisecond);
    const writer = cluster.create(cluster.client(), { ackQuorumSize: 3 });
    const [slow] = cluster.bookies;
    slow.addTime = 200 * millisecond;
    const { results } = appendMany(writer, 100);
    cluster.pass(22 * second);
    expect(results).to.deep.equal(ids(100));
    expect(addsAt(slow).length).to.equal(100);
  });

  it("replaces a bookie that answers everything but adds", () => {
    const cluster = new LedgerCluster(4);
    const client = cluster.client();
    const writer = cluster.create(client, { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
    const [stalled] = ensembleOf(cluster, writer);
    cluster.bookie(stalled).whim = ({ type }) => (type === "add" ? "silence" : undefined);
    const { results } = appendMany(writer, 100);
    for (let n = 0; n < 6; n++) {
      client.bookies.sendRequest(stalled, { type: "force", ledgerId: 1n }, second, () => {});
      cluster.pass(second);
    }
    expect(results).to.deep.equal(ids(100));
  });
});
