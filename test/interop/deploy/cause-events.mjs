// Causes events in the cluster of deploy/compose.yaml, whose counters have no series until then.
import assert from "node:assert";
import { requests } from "../../../dist/core/broker/protocol/codes.js";
import { RemotingClient } from "../../../dist/prod/clients/queues/remoting-client.js";
import { LogClient } from "../../../dist/prod/index.js";
import { sendWord } from "../../../dist/prod/runtime/status/exchange.js";
import { BrokerSender } from "../../../dist/soak/nodes/broker-sender.js";

const log = new LogClient({ peers: "log0:40911" });
for (const node of ["n0", "n1"]) await log.transfer(node);
await log.trim((await log.append("entry")).index);
await assert.rejects(new LogClient({ peers: "metadata1:2888", group: "metadata" }).append("refused"));
await assert.rejects(new BrokerSender("broker-proxy:8081", "no such topic").send());
const refusal = await sendWord({ address: "metadata1:2181", timeoutMs: 30_000 }, "dump");
assert.match(String(refusal), /not in the whitelist/);

const remoting = new RemotingClient();
const [{ leader }] = await remoting.routes("name-server:9876", "greetings", 30_000);
const offset = { consumerGroup: "readers", topic: "greetings", queueId: "0", commitOffset: "0" };
assert.equal((await remoting.send(leader, requests.updateConsumerOffset, offset)).code, 0);
process.exit(0);
