import { AcceptanceProgram } from "./run-checks.ts";
import { go } from "./toolchains.ts";
import { TwoBrokerGroups } from "./two-broker-groups.ts";

describe("acceptance: RocketMQ's Go client on two broker groups @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("rocketmq", go);
  const cluster = new TwoBrokerGroups();

  it("passes all 19 checks, with access control", async () => {
    const { processes } = cluster;
    const [accessKey, secretKey] = ["checks", "checks-secret"];
    const aclFile = processes.writeConfig("accounts", [
      "accounts:",
      `  - { accessKey: ${accessKey}, secretKey: ${secretKey}, admin: true }`,
    ]);
    Object.assign(processes.environment, { ROCKETMQ_ACCESS_KEY: accessKey, ROCKETMQ_SECRET_KEY: secretKey });
    await cluster.start([
      "enablePropertyFilter=true",
      "traceTopicEnable=true",
      "aclEnable=true",
      `aclFile=${aclFile}`,
    ]);
    await program.run([cluster.nameServers, (await cluster.leaders()).join(";"), accessKey, secretKey]);
    program.expectOutcomes({ passed: 19 });
  });
});
