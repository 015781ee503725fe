import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { projectRoot } from "../../support/sources.ts";
import { AcceptanceProgram } from "./run-checks.ts";
import { TwoBrokerGroups } from "./two-broker-groups.ts";

describe("acceptance: Apache's mqadmin on two broker groups @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("mqadmin");
  const cluster = new TwoBrokerGroups();

  it("runs every command that is not listed as unsupported, with host names and after a failover", async () => {
    await cluster.start(["traceTopicEnable=true", "brokerIP1=localhost"]);
    await cluster.createTopics("adm");
    const [first, single] = await cluster.leaders();
    const transfer = async (): Promise<void> => {
      const to = first.endsWith(`:${cluster.processes.withRole("broker")[0].port}`) ? "n1" : "n0";
      await cluster.processes.run(
        "quorumlog",
        "log",
        "transfer",
        "--peers",
        cluster.peers,
        "--group",
        "broker-a",
        "--to",
        to,
      );
      await retry("waiting for the new route", async () =>
        expect(await cluster.leaders()).not.to.include(first),
      );
    };
    const folder = path.join(projectRoot, "test/interop/acceptance/mqadmin");
    await program.run(
      [`-Drocketmq.home.dir=${program.directory}`, "AdminChecks", cluster.nameServers, single, folder],
      { transfer },
    );
    const manual = fs.readFileSync(path.join(projectRoot, "docs/reference/compatibility.md"), "utf8");
    const [section] = manual.split("### Apache's mqadmin")[1].split("\n## ");
    const unsupported = section.match(/(?<=`)[a-z]\w+(?=`)/g);
    const lines = fs.readFileSync(path.join(folder, "commands.txt"), "utf8").match(/^\w.* => /gm);
    program.expectOutcomes({ passed: lines.length, skipped: unsupported });
  });
});
