import { expect } from "chai";
import { Admin } from "#cli/mq/admin-client";
import { groupCommands } from "#cli/mq/groups";
import { messageCommands } from "#cli/mq/messages";
import { serverCommands } from "#cli/mq/servers";
import { statisticsCommands } from "#cli/mq/statistics";
import { topicCommands } from "#cli/mq/topics";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import { InProcessBroker } from "../../core/broker/support/own-broker.ts";
import { InProcessCluster } from "../../prod/servers/broker/support/in-process-cluster.ts";

const commands = {
  ...groupCommands,
  ...messageCommands,
  ...serverCommands,
  ...statisticsCommands,
  ...topicCommands,
};

describe("the commands of mqadmin", () => {
  let cluster: InProcessCluster;
  let admin: Admin;
  before(async () => {
    cluster = await new InProcessCluster().start();
    admin = new Admin(cluster.addresses.names);
    for (const TAGS of "ABA") cluster.broker.send("t", `tagged ${TAGS}`, { TAGS });
  });
  after(async () => {
    await admin.client.close();
    await cluster.stop();
  });

  /** @returns the output, with single spaces. */
  async function run(line: string, client = admin): Promise<string> {
    const [name = "", ...options] = line.split(" -");
    const { write } = process.stdout;
    let output = "";
    process.stdout.write = (text) => {
      output += text;
      return true;
    };
    try {
      await commands[name].run(client, new Map(options.map((one) => [one.slice(0, 1), one.slice(2)])));
    } finally {
      process.stdout.write = write;
    }
    return output.replace(/ +/g, " ");
  }

  it("configure a group, move its offsets and show its lag", async () => {
    await run("updateSubGroup -c c -g g -r 3");
    expect(await run("getConsumerConfig -g g")).to.include("retryMaxTimes = 3\n");
    expect(await run("skipAccumulatedMessage -g g -t t")).to.include("g 0 3\n");
    await run("resetOffsetByTime -g g -t t -s 2020-01-01#00:00:00:000");
    await run("cloneGroupOffset -s g -d copy -t t");
    await run("deleteSubGroup -c c -g g -r true");
    expect(await run("statsAll -t t")).to.match(/\nt copy 3 [\d.]+ 0.00 3 0\n$/);
    expect(await run(`brokerConsumeStats -b ${cluster.addresses.broker}`)).to.include("Diff Total: 3");
  });

  it("refuse a negative queue or offset instead of rewinding the group", async () => {
    for (const [q, o] of [
      ["-1", "2"],
      ["0", "-1"],
    ]) {
      const options = new Map(Object.entries({ g: "copy", t: "t", b: cluster.addresses.broker, q, o }));
      const error = await commands["resetOffsetByTime"].run(admin, options).catch((fault) => fault);
      expect(String(error)).to.include('is "-1"; allowed: 0 or a larger integer');
    }
  });

  it("find messages by tag and by offset", async () => {
    const printed = await run("printMsg -t t -s A -e 999999999999999");
    expect(printed.match(/queueOffset=\d/g)).to.deep.equal(["queueOffset=0", "queueOffset=2"]);
    expect(await run("queryMsgByOffset -t t -b g -i 0 -o 1")).to.include("Message Body: tagged B");
  });

  it("find a message by its id, but not by the id of another group's message at that offset", async () => {
    const { msgId } = cluster.broker.send("other", "wanted").fields;
    expect(await run(`queryMsgById -t other -i ${msgId}`)).to.include("Message Body: wanted");
    expect(await run(`queryMsgById -t other -i 0A${msgId.slice(2)}`).catch(String)).to.include(
      "has no message",
    );
  });

  it("fail a search by key if one broker group cannot be searched", async () => {
    cluster.broker.send("searched", "wanted", { KEYS: "k" });
    const searchWith = (code: number) => {
      const twoGroups = {
        eachLeader: async (_topic, request) => {
          for (const address of [cluster.addresses.broker, "second"]) await request({ address });
        },
        client: {
          send: (address, ...rest) =>
            address === "second" ? { code, remark: "no result" } : admin.client.send(address, ...rest),
        },
      };
      return run("queryMsgByKey -t searched -k k", twoGroups).catch(String);
    };
    expect(await searchWith(responseCodes.notFound)).to.match(/ 0 0\n$/);
    expect(await searchWith(responseCodes.systemError)).to.include("second cannot be searched: no result");
  });

  it("force a change of the write queues, but not the removal of a queue with messages", async () => {
    await run("updateTopic -c c -t v -r 2 -w 2");
    cluster.broker.send("v", "unread", { __SHARDINGKEY: "k" }, { e: "1" });
    const failureOf = (options: string) => run(`updateTopic -c c -t v ${options}`).catch(String);
    expect(await failureOf("-r 1 -w 1 -f true")).to.include("cannot remove queue 1");
    expect(await failureOf("-r 2 -w 1")).to.include("could overtake");
    await run("updateTopic -c c -t v -r 2 -w 1 -f true");
    expect(cluster.broker.state.topics.get("v")).to.include({ readQueues: 2, writeQueues: 1 });
  });

  it("change permissions and nothing else", async () => {
    await run("updateTopic -c c -t u -r 2 -w 1 -o true -a +message.type=FIFO");
    const before = cluster.broker.state.topics.get("u");
    await run("updateTopicPerm -c c -t u -p 4");
    expect(cluster.broker.state.topics.get("u")).to.deep.equal({ ...before, permission: 4 });
    await run("wipeWritePerm -b g");
    expect(await run("topicRoute -t t")).to.include('"perm": 4');
    await run("addWritePerm -b g");
    expect(await run("topicRoute -t t")).to.include('"perm": 6');
  });

  describe("with a second broker group", () => {
    let second: InProcessBroker;
    let address: string;
    let ticks: NodeJS.Timeout;
    after(() => clearInterval(ticks));
    const topics = ["t", "other", "keyed"];
    const failureOf = (line: string) => run(line).then(() => "no failure", String);
    const refusal =
      "cannot move keys of topic keyed away from the broker group g: queue 0 may have ordered messages";
    const finish = (offset: string) =>
      cluster.broker.ask(requests.updateConsumerOffset, {
        consumerGroup: "reader",
        topic: "keyed",
        queueId: "0",
        commitOffset: offset,
      });
    before(async () => {
      second = new InProcessBroker();
      second.name = "h";
      second.restart();
      address = await cluster.listen(remotingProtocol, (connection) => second.accept(connection));
      ticks = setInterval(() => second.clock.pass(200_000), 1);
      cluster.broker.send("keyed", "first", { __SHARDINGKEY: "k" });
      await cluster.register(topics);
      await cluster.register([], "h", address);
    });

    it("extend a topic only once its keys are finished, and pass on the pauses first", async () => {
      await run(`updateSubGroup -b ${cluster.addresses.broker} -g resting -s false`);
      for (const target of [`-b ${address}`, "-c c"])
        expect(await failureOf(`updateTopic ${target} -t keyed`))
          .to.include(refusal)
          .and.include("-f true");
      expect(second.state.topics.has("keyed")).to.equal(false);
      await run(`updateTopic -b ${address} -t t`);
      expect([...second.state.groups.settings]).to.deep.equal([["resting", { consumeEnable: false }]]);
      finish("1");
      await run(`updateTopic -b ${address} -t keyed`);
      await cluster.register(["t", "keyed"], "h", address);
    });

    it("change a write permission only if that moves no unfinished key, or by force", async () => {
      cluster.broker.send("keyed", "second", { __SHARDINGKEY: "k" });
      const readOnly = `updateTopicPerm -b ${cluster.addresses.broker} -t keyed -p 4`;
      for (const line of ["wipeWritePerm -b g", readOnly])
        expect(await failureOf(line)).to.include(`${refusal} that the group reader has not finished`);
      await run("wipeWritePerm -b h");
      expect(await failureOf("addWritePerm -b h")).to.include(refusal);
      await run("addWritePerm -b h -f true");
      await run("updateTopicPerm -c c -t keyed -p 4");
      await run("wipeWritePerm -b g -f true");
    });
  });
});
