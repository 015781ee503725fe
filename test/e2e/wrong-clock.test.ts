import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { eventually, type TestCluster, testCluster } from "./support/cluster.ts";
import { quorumlog } from "./support/run.ts";

const yearSeconds = 365 * 86_400;

describe("e2e: a node whose clock is a year ahead", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(3, ["--retention-hours", "720"]);
    const preload = path.join(cluster.root, "clock.cjs");
    fs.writeFileSync(preload, `const real = Date.now; Date.now = () => real() + ${1_000 * yearSeconds};`);
    cluster.nodes[2].environment.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --require ${preload}`;
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("is reported in the logs, the metrics and the status", async () => {
    const [right, , ahead] = cluster.nodes;
    const offset = await eventually("a comparison of the clocks", async () =>
      (await right.metrics()).get(`quorumlog_clock_offset_seconds{peer="${ahead.id}"}`),
    );
    expect(offset).to.be.closeTo(yearSeconds, 60);
    const status = await quorumlog(["status", "--peers", cluster.peers, "--json"]);
    expect(status.stdout.toString())
      .to.contain('"clock-offset"')
      .and.to.contain(`behind that of ${ahead.id}`);
    expect(fs.readFileSync(`${right.data}.log`, "utf8")).to.contain(`clocks disagree: that of ${ahead.id}`);
  });
});
