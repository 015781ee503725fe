import { LocalBrokerGroup } from "#bench/broker/local-broker-group";
import { AcceptanceProgram } from "./run-checks.ts";

const knownFailures = {
  "send-vip-channel": /RemotingConnectException/,
  "request-reply": /property\[CLUSTER\] is null/,
  "transaction-commit": /send message Exception/,
  "transaction-rollback": /send message Exception/,
  "transaction-check-back": /send message Exception/,
  trace: /there are \[Pub\]/,
  "filter-tags-with-empty-part": /the message for A\|\|/,
  "filter-sql92": /request type 46 not supported/,
  "filter-sql92-bad-syntax-named": /expected 23, got 3/,
  "rebalance-neighbour-stops": /expected 1, got 0/,
  "new-group-has-no-offset": /expected -1, got 0/,
  "reset-offset-online": /request type 222 not supported/,
  "reset-offset-offline": /request type 222 not supported/,
  "earliest-store-time": /request type 32 not supported/,
  "admin-consumer-running-info": /request type 307 not supported/,
  "admin-consume-directly": /request type 309 not supported/,
  "admin-producer-connections": /request type 204 not supported/,
  "admin-group-settings": /only the default group settings/,
  "admin-list-and-delete-groups": /request type 201 not supported/,
  "admin-topic-keeps-attributes": /order=false/,
  "admin-broker-config": /request type 26 not supported/,
  "admin-topic-rates": /request type 315 not supported/,
  "admin-runtime-stats": /missing statistics/,
  "admin-name-server-values": /request type 100 not supported/,
};
/** These need a cluster that enforces RocketMQ's ACLs, which our brokers do not implement. */
const skipped = ["acl-wrong-secret-refused", "acl-unsigned-refused"];

describe("acceptance: RocketMQ's Java client on three brokers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("rocketmq");

  it("passes 30 of 54 checks, and fails only the known ones", async () => {
    // The keys that Apache RocketMQ needs for these checks.
    const keys = { enablePropertyFilter: true, traceTopicEnable: true, transactionCheckInterval: 5_000 };
    const group = await LocalBrokerGroup.start(program.directory, keys);
    try {
      await program.run(["RocketMqChecks", group.nameService]);
    } finally {
      await group.stop();
    }
    program.expectOutcomes({ passed: 30, knownFailures, skipped });
  });
});
