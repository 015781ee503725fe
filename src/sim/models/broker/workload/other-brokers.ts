import { requests } from "../../../../core/broker/protocol/codes.ts";
import { json } from "../model/frames.ts";
import { clusterName } from "../monitor/registrations.ts";
import { invalid } from "./boundaries.ts";
import type { BrokerClient, Request } from "./client.ts";
import { anyTopic, mainTopic } from "./names.ts";

const topics = [mainTopic, "remote", "constructor"] as const;

function registration({ dice }: BrokerClient, epoch: number): Request {
  const [group, member] = [dice.below(2), dice.below(3)];
  const fields = {
    brokerName: `other-${group}`,
    clusterName: group === 0 ? clusterName : "second",
    // The groups reuse each other's addresses, and another cluster has a group with the first one's name.
    brokerAddr: `10.9.${dice.oneIn(4) ? 1 - group : group}.${member}:10911`,
    quorumlogGroupId: group === 0 ? dice.pick(["ours", "ours", "foreign", undefined]) : undefined,
    brokerId: dice.oneIn(2) ? 0 : member + 1,
  };
  // Earlier versions registered topics with a fractional number of queues.
  const queues = () => ({
    readQueueNums: dice.pick([1, 4, 8, 0, 1.5]),
    writeQueueNums: dice.below(5),
    perm: dice.pick([6, 4]),
    topicSysFlag: dice.pick([undefined, 1]),
  });
  const topicConfigTable = Object.fromEntries(
    topics.filter(() => !dice.oneIn(3)).map((topic) => [topic, queues()]),
  );
  const dataVersion = dice.oneIn(8)
    ? undefined
    : { stateVersion: epoch + dice.below(3), counter: group === 1 ? epoch : undefined };
  const body = json({ topicConfigSerializeWrapper: { topicConfigTable, dataVersion } });
  if (dice.oneIn(15))
    return invalid(1, requests.registerBroker, { ...fields, brokerAddr: "host:65536" }, body);
  if (dice.oneIn(15)) return invalid(1, requests.registerBroker, fields, json({}));
  if (dice.oneIn(5)) return { code: requests.unregisterBroker, fields };
  return {
    code: requests.registerBroker,
    fields: { ...fields, role: dice.pick(["node", "node", "node", "admin", "append"]) },
    body,
  };
}

function lookUp({ dice }: BrokerClient): Request {
  return dice.pick<Request>([
    { code: requests.getRouteOfTopic, fields: { topic: dice.pick(topics), role: "read" } },
    { code: requests.getRouteOfTopic, fields: { topic: anyTopic(dice), quorumlogGroupIds: "true" } },
    { code: dice.pick([requests.getClusterInfo, requests.getAllTopics]) },
    {
      code: dice.pick([requests.wipeWritePermission, requests.addWritePermission]),
      fields: { brokerName: `other-${dice.below(3)}` },
    },
    { code: requests.getTopicsByCluster, fields: { cluster: dice.pick([clusterName, "second", "none"]) } },
    {
      code: dice.pick([requests.deleteTopicInNameService, requests.getMaxOffset]),
      fields: { topic: "remote" },
    },
  ]);
}

/** Registers the brokers of two further groups with the name servers, in any order of terms, and asks for routes. */
export function actAsOtherBrokers(client: BrokerClient): void {
  const { dice } = client;
  let count = 0;
  client.repeat(400, function* () {
    const to = dice.pick(client.nameServers);
    if (dice.oneIn(8)) client.disconnect();
    else yield* client.call(to, registration(client, Math.floor(count++ / 10)));
    yield* client.call(to, lookUp(client));
  });
}
