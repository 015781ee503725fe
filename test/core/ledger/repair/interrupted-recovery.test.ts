import { expect } from "chai";
import { type RepairPlan, repairLedger } from "#core/ledger/repair/ledger-repair";
import { Listings } from "#core/ledger/repair/listings";
import { OpenLedgers } from "#core/ledger/repair/open-ledgers";
import { NodeCluster } from "../support/node-cluster.ts";

describe("the repair of a ledger whose recovery was interrupted", () => {
  it("completes the recovery if a bookie has a new disk, and otherwise leaves the ledger alone", () => {
    const cluster = new NodeCluster(3);
    const { context, store } = cluster;
    const writer = cluster.create();
    const { ledgerId } = writer;
    cluster.append(writer);
    const { metadata, version } = cluster.run(store.read(ledgerId));
    cluster.run(store.write(ledgerId, { ...metadata, state: "IN_RECOVERY" }, version));
    const repair = (withNewDisk: string | undefined) => {
      const plan: RepairPlan = {
        isLost: () => false,
        isAbsent: () => false,
        hasNewerDisk: (bookie) => bookie === withNewDisk,
        verifiedUpTo: () => -1,
        whyReadOnly: undefined,
        open: new OpenLedgers(context, 0),
        listings: new Listings(context, () => false),
      };
      return cluster.run(repairLedger(context, plan, ledgerId)).metadata;
    };
    expect(repair(undefined)).to.include({ state: "IN_RECOVERY" });
    expect(repair(cluster.bookies[0].id)).to.include({ state: "CLOSED", lastEntryId: 0 });
  });

  it("keeps the last ensemble while the ledger's end is undecided, even if one of its bookies is lost", () => {
    const cluster = new NodeCluster(3);
    const { context, store } = cluster;
    const writer = cluster.create();
    const { ledgerId } = writer;
    for (let n = 0; n < 3; n++) cluster.append(writer);
    const { metadata, version } = cluster.run(store.read(ledgerId));
    cluster.run(store.write(ledgerId, { ...metadata, state: "IN_RECOVERY" }, version));
    cluster.addBookie();
    cluster.pass(1_000_000);
    // Without `open`, the repair does not complete the recovery, as when that keeps failing.
    const plan: RepairPlan = {
      isLost: (bookie) => bookie === cluster.bookies[0].id,
      isAbsent: () => false,
      hasNewerDisk: () => false,
      verifiedUpTo: () => -1,
      whyReadOnly: undefined,
      open: undefined,
      listings: new Listings(context, () => false),
    };
    expect(cluster.run(repairLedger(context, plan, ledgerId)).problem).to.include("must be replaced");
    expect(cluster.stored(ledgerId).fragments).to.deep.equal(metadata.fragments);
  });
});
