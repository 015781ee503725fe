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
});
