import { expect } from "chai";
import { FailedAllocations } from "#sim/world/failed-allocations";

describe("a failed disk allocation", () => {
  it("is known to its process once it has removed the file, until space is freed", () => {
    const refused = new FailedAllocations();
    const known: boolean[] = [];
    const look = (): unknown => known.push(refused.isKnown("log/7"));
    refused.grew("log/7", false);
    look();
    refused.removed("log/7");
    refused.syncs();
    look();
    refused.synced("log", false);
    look();
    refused.onSpaceFreed();
    look();
    expect(known).to.deep.equal([false, false, true, false]);
    expect(refused.isEmpty).to.equal(true);
  });
});
