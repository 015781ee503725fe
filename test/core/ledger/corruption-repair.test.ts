import { expect } from "chai";
import { second } from "#core/base/units";
import { CorruptLedgers } from "#core/ledger/bookie/store/corrupt-ledgers";
import { CorruptionRepair } from "#core/ledger/repair/corruption-repair";
import { lagUntilSync } from "./support/lagging-metadata.ts";
import { LedgerCluster } from "./support/ledger-cluster.ts";

describe("repair of corrupt copies", () => {
  it("keeps a finding although a lagging metadata server does not name the bookie yet", () => {
    const cluster = new LedgerCluster(2);
    const writer = cluster.create(cluster.client(), {
      ensembleSize: 1,
      writeQuorumSize: 1,
      ackQuorumSize: 1,
    });
    const bookieOf = () => cluster.bookie(cluster.stored(writer).fragments[0]?.bookies[0]);
    const client = cluster.client();
    const context = cluster.run(client.begin());
    const { metadata } = client.ports;
    const before = cluster.call((done) => metadata.get("/ledgers/00/0000/L0000", done));
    bookieOf().crash();
    cluster.append(writer, "the only copy");
    const replacement = bookieOf();
    replacement.ledgers.clear();
    const corrupt = new CorruptLedgers(() => undefined);
    corrupt.report(writer.ledgerId, 0);

    lagUntilSync(metadata, before);
    const rounds = [];
    const options = { id: replacement.id, corrupt, interval: second };
    const repair = new CorruptionRepair(context, options, (round) => rounds.push(round));
    cluster.until(() => rounds.length > 0);
    expect(repair.pending).to.deep.equal([writer.ledgerId]);
    expect(rounds[0].underReplicated.get(writer.ledgerId)).to.include(replacement.id);
  });
});
