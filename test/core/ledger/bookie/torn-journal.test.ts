import { expect } from "chai";
import { type BookieHost, NodeCluster } from "../support/node-cluster.ts";

const payload = new TextEncoder().encode("the last entry");

/** Flips a bit of the payload in the journal of a stopped bookie. */
function corruptPayload({ disk }: BookieHost): void {
  const file = disk.tree.find("journal/segment-0000000000");
  const offset = Buffer.from(file.read(0, file.end)).indexOf(payload);
  expect(offset).to.be.above(0);
  file.flip(8 * offset);
}

describe("a bookie that crashes directly after an add", () => {
  for (const isCorrupt of [false, true])
    it(isCorrupt ? "reports that it has truncated an unreadable last write" : "reports no intact one", () => {
      const cluster = new NodeCluster(1);
      const [bookie] = cluster.bookies;
      cluster.append(cluster.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 }), payload);
      bookie.kill("power");
      if (isCorrupt) corruptPayload(bookie);
      bookie.start();
      cluster.until(() => bookie.isServing);
      expect(bookie.events.filter((event) => /^truncated [1-9]/.test(event))).to.have.length(
        Number(isCorrupt),
      );
    });
});
