import { compiledProgram } from "#harness/project";
import { brokerProxy } from "#harness/servers/roles";
import { AcceptanceProgram } from "./run-checks.ts";
import { python } from "./toolchains.ts";
import { TwoBrokerGroups } from "./two-broker-groups.ts";

describe("acceptance: RocketMQ's Python client on two broker groups @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("rocketmq-python", python);
  const cluster = new TwoBrokerGroups();

  it("passes 9 of 11 checks", async () => {
    await cluster.start();
    const proxy = await (await brokerProxy(cluster.processes, cluster.nameServers)).start();
    await cluster.createTopics("plain host invisible push retry drain online");
    await cluster.createTopics("fifo", "FIFO");
    await cluster.createTopics("delay recall", "DELAY");
    await cluster.createTopics("tx", "TRANSACTION");
    await cluster.admin(`updateTopicPerm -b ${(await cluster.leaders())[1]} -t drain -p 4`);
    await program.run([
      proxy.address,
      cluster.nameServers,
      process.execPath,
      compiledProgram("mq"),
      "mqadmin",
    ]);
    program.expectOutcomes({
      passed: 9,
      knownFailures: { recalled: /no recall handle/, connections: /not online/ },
    });
  });
});
