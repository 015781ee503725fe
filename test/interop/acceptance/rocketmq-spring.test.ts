import { AcceptanceProgram } from "./run-checks.ts";
import { TwoBrokerGroups } from "./two-broker-groups.ts";

describe("acceptance: RocketMQ's Spring Boot starter on two broker groups @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("rocketmq-spring");
  const cluster = new TwoBrokerGroups();

  it("passes all 11 checks", async () => {
    await cluster.start();
    await cluster.createTopics("plain json order delay tx retry rpc pull");
    const settings = [
      `name-server=${cluster.nameServers}`,
      "producer.group=producer",
      "pull-consumer.group=pull",
      "pull-consumer.topic=pull",
    ];
    await program.run(["SpringChecks", ...settings.map((setting) => `--rocketmq.${setting}`)]);
    program.expectOutcomes({ passed: 11 });
  });
});
