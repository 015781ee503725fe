import { expect } from "chai";
import { second } from "#core/base/units";
import { defaultConsumerSettings } from "#core/broker/consume/consumer-settings";
import { legacyConfigOf } from "#core/broker/import/apache-config";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { fromJson } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bytesOfJson, RemotingPeer } from "./support/remoting-peer.ts";

const queue = { consumerGroup: "g", topic: "t", queueId: "0" };
const heartbeat = (clientID: string): Uint8Array =>
  bytesOfJson({ clientID, consumerDataSet: [{ groupName: "g" }] });

function brokerWith(texts: readonly string[], settings: object = {}): InProcessBroker {
  const broker = new InProcessBroker();
  broker.consumerSettings = { ...defaultConsumerSettings, ...settings };
  broker.restart();
  for (const text of texts) broker.send("t", text);
  return broker;
}

function connect(broker: InProcessBroker, clientId: string): RemotingPeer {
  const peer = new RemotingPeer((connection) => broker.accept(connection));
  peer.post(requests.heartBeat, {}, heartbeat(clientId));
  return peer;
}

describe("a broker's consumer groups", () => {
  it("drop a member after 120 s without a heartbeat, and notify the others", () => {
    const broker = brokerWith([]);
    const [, alive] = [connect(broker, "frozen"), connect(broker, "alive")];
    broker.clock.pass(119 * second);
    alive.post(requests.heartBeat, {}, heartbeat("alive"));
    alive.requests.length = 0;
    broker.clock.pass(2 * second);
    expect(alive.requests.map(({ code }) => code)).to.deep.equal([requests.notifyConsumerIdsChanged]);
    const { body } = broker.ask(requests.getConsumerListByGroup, queue);
    expect(fromJson(body)).to.deep.equal({ consumerIdList: ["alive"] });
  });

  it("notify each member once when many join together", () => {
    const broker = brokerWith([]);
    const peers = Array.from({ length: 200 }, (_, n) => connect(broker, `c${n}`));
    broker.clock.settle();
    expect(new Set(peers.map((peer) => peer.requests.length))).to.deep.equal(new Set([1]));
  });

  it("report a consumer that does not respond to an administrator", () => {
    const broker = brokerWith([]);
    connect(broker, "mute").responds = false;
    const { code } = broker.ask(requests.getConsumerRunningInfo, { consumerGroup: "g", clientId: "mute" });
    expect(code).to.equal(responseCodes.consumerTimeout);
  });

  it("keep a reset through a restart and stale commits, until the consumer has followed it", () => {
    const broker = brokerWith(["a", "b"]);
    const pull = (queueOffset: number) => broker.ask(requests.pullMessage, { ...queue, queueOffset });
    const commit = (commitOffset: number) => {
      broker.ask(requests.updateConsumerOffset, { ...queue, commitOffset });
      return broker.state.consumed("g", "t", 0);
    };
    commit(2);
    broker.ask(requests.resetOffset, { group: "g", topic: "t", timestamp: 0 });
    broker.restart();
    expect(commit(2)).to.equal(0);
    expect(pull(2)).to.nested.include({ code: responseCodes.pullOffsetMoved, "fields.nextBeginOffset": "0" });
    expect(pull(0).code).to.equal(responseCodes.pullAgain);
    expect(broker.pull("t", 0, queue).map(textOf)).to.deep.equal(["a", "b"]);
    expect(commit(1)).to.equal(1);
  });

  it("move a group that pops by a reset or a commit, and invalidate its receipts", () => {
    const broker = brokerWith(["a", "b", "c"]);
    const pop = () => broker.ask(requests.popMessage, { ...queue, invisibleTime: 60_000 }).fields["receipts"];
    const extraInfo = pop();
    broker.ask(requests.resetOffset, { group: "g", topic: "t", timestamp: 0, queueId: 0, offset: 2 });
    expect(broker.ask(requests.ackMessage, { ...queue, extraInfo }).code).to.equal(
      responseCodes.staleReceipt,
    );
    expect(pop()).to.equal("0:2:1");
    broker.ask(requests.updateConsumerOffset, { ...queue, commitOffset: 1 });
    expect(pop()).to.equal("0:1:1");
  });

  it("are those of the imported master, and no others, without autoCreateSubscriptionGroup", () => {
    const subscriptionGroupTable = {
      g: { retryMaxTimes: 3 },
      off: { consumeEnable: false },
      odd: { retryMaxTimes: "x" },
    };
    const { groupSettings } = legacyConfigOf({ subscriptionGroup: { subscriptionGroupTable } });
    const importedGroups = new Map(groupSettings.map(({ name, settings }) => [name, settings]));
    const broker = brokerWith(["a"], { createsGroups: false, importedGroups });
    const codes = () =>
      ["g", "off", "odd"].map(
        (consumerGroup) => broker.ask(requests.pullMessage, { ...queue, consumerGroup, queueOffset: 0 }).code,
      );
    expect(codes()).to.deep.equal([0, responseCodes.forbidden, responseCodes.noGroup]);
    broker.ask(requests.deleteConsumerGroup, { groupName: "off" });
    broker.restart();
    expect(codes()).to.deep.equal([0, responseCodes.noGroup, responseCodes.noGroup]);
    expect(broker.replayed().groups.settings.get("g")).to.deep.equal({ retryMaxTimes: 3 });
  });
});
