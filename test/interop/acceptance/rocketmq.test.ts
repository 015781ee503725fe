import * as fs from "node:fs";
import * as path from "node:path";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { AcceptanceProgram } from "./run-checks.ts";

describe("acceptance: RocketMQ's Java client on three brokers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("rocketmq");

  it("passes all 56 checks, with access control", async () => {
    const aclFile = path.join(program.directory, "plain_acl.yml");
    fs.writeFileSync(
      aclFile,
      "accounts:\n  - { accessKey: checks, secretKey: checks-secret, admin: true }\n",
    );
    // The keys that Apache RocketMQ needs for these checks.
    const keys = ["enablePropertyFilter=true", "traceTopicEnable=true", "transactionCheckInterval=5000"];
    const group = await startBrokerGroup(new Processes(program.directory), [
      ...keys,
      "aclEnable=true",
      `aclFile=${aclFile}`,
    ]);
    try {
      await program.run(["-Dacl=checks:checks-secret", "RocketMqChecks", group.nameServer]);
    } finally {
      await group.stop();
    }
    program.expectOutcomes({ passed: 56, knownFailures: {}, skipped: [] });
  });
});
