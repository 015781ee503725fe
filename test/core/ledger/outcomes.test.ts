import { expect } from "chai";
import { MetadataFault } from "#core/io/metadata";
import { utf8 } from "./support/golden.ts";
import { LedgerCluster } from "./support/ledger-cluster.ts";

function outcomeOf(call: () => unknown): string {
  try {
    call();
  } catch (fault) {
    return `${fault.code}, ${fault.retry}`;
  }
  return "no fault";
}

function withWriter(options = {}) {
  const cluster = new LedgerCluster(3);
  const client = cluster.client();
  const writer = cluster.create(client, options);
  cluster.append(writer, "first");
  return { cluster, client, writer };
}

describe("the retry field of a ledger fault", () => {
  it("is unknown for an append that a recovery keeps, and never for the appends after it", () => {
    const { cluster, client, writer } = withWriter();
    const [, ...crashed] = cluster.bookies;
    for (const bookie of crashed) bookie.crash();
    expect(outcomeOf(() => cluster.append(writer, "pay"))).to.equal("not-enough-bookies, unknown");
    for (const bookie of crashed) bookie.restart();
    expect(outcomeOf(() => cluster.append(writer, "again"))).to.equal("not-enough-bookies, never");
    expect(outcomeOf(() => cluster.call((done) => writer.force(done)))).to.equal("not-enough-bookies, never");
    crashed[0].whim = (request) => (request.type === "read" ? "silence" : undefined);
    expect(cluster.texts(client, cluster.open(client, writer.ledgerId))).to.deep.equal(["first", "pay"]);
  });

  it("is unknown for an append in flight when the ledger is fenced or the client is closed", () => {
    const fenced = withWriter();
    fenced.cluster.open(fenced.cluster.client(), fenced.writer.ledgerId);
    expect(outcomeOf(() => fenced.cluster.append(fenced.writer, "x"))).to.equal("ledger-fenced, unknown");
    const { cluster, client, writer } = withWriter();
    const interrupted = (done) => {
      writer.append(utf8("x"), done);
      client.close();
    };
    expect(outcomeOf(() => cluster.call(interrupted))).to.equal("client-closed, unknown");
    expect(outcomeOf(() => cluster.call((done) => writer.close(done)))).to.equal("client-closed, never");
  });

  it("is unknown for a close, a delete and a create whose responses are lost", () => {
    const { cluster, client, writer } = withWriter();
    // The first attempt takes effect, and then no server answers any more.
    const { port } = client.context.store;
    const loseResponses = (name) => {
      const call = port[name].bind(port);
      port[name] = (...given) =>
        call(...given.slice(0, -1), () => given.at(-1)(new MetadataFault("connection-lost", "")));
    };
    ["set", "remove", "multi"].forEach(loseResponses);
    const unknown = "metadata-unavailable, unknown";
    expect(outcomeOf(() => cluster.call((done) => writer.close(done)))).to.equal(unknown);
    expect(cluster.stored(writer).state).to.equal("CLOSED");
    expect(outcomeOf(() => cluster.call((done) => client.remove(writer.ledgerId, done)))).to.equal(unknown);
    expect(outcomeOf(() => cluster.create(client, { ledgerId: 9n }))).to.equal(unknown);
    expect(cluster.stored({ ledgerId: 9n }).state).to.equal("OPEN");
    // The call fails while it allocates or reserves an id.
    loseResponses("create");
    expect(outcomeOf(() => cluster.create(client, { ledgerId: 10n }))).to.equal(
      "metadata-unavailable, later",
    );
    expect(outcomeOf(() => cluster.create(client))).to.equal("metadata-unavailable, later");
  });

  it("does not hide that a ledger existed when the response to its deletion is lost", () => {
    const { cluster, client, writer } = withWriter();
    cluster.tree.answersToLose = 1;
    expect(cluster.call((done) => client.remove(writer.ledgerId, done))).to.equal(true);
    expect(cluster.call((done) => client.remove(writer.ledgerId, done))).to.equal(false);
  });
});
