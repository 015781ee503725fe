import { expect } from "chai";
import { second } from "#core/base/units";
import { BrokerAcl } from "#core/broker/access/acl";
import { defaultMessaging } from "#core/broker/messaging-settings";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { discardTopic } from "#core/broker/state/origins";
import { InProcessBroker, textOf } from "./support/own-broker.ts";

const account = (accessKey: string, defaultTopicPerm: string, topicPerms: object) => [
  accessKey,
  {
    accessKey,
    secretKey: "secret",
    admin: false,
    whiteRemoteAddress: () => true,
    defaultTopicPerm,
    defaultGroupPerm: "SUB",
    topicPerms: new Map(Object.entries(topicPerms)),
    groupPerms: new Map(),
  },
];

for (const topic of [discardTopic, "%RETRY%g", "%DLQ%g"])
  describe(`a message that has moved to ${topic}`, () => {
    const broker = new InProcessBroker();
    let offsets: string[] = [];
    before(() => {
      broker.messaging = { ...defaultMessaging, transactionChecksMax: 0 };
      broker.restart();
      for (const origin of ["news", "payroll"]) {
        // A producer cannot choose the topic whose permissions apply.
        const properties = { KEYS: "k", RETRY_TOPIC: "news", REAL_TOPIC: "news" };
        if (topic === discardTopic)
          broker.send(origin, origin, { ...properties, TRAN_MSG: "true", PGROUP: "p", UNIQ_KEY: origin });
        else {
          broker.send(origin, origin, properties);
          const offset = String(broker.pull(origin)[0].commitLogOffset);
          broker.ask(requests.sendMessageBack, {
            group: "g",
            offset,
            delayLevel: topic === "%DLQ%g" ? "-1" : "1",
          });
        }
      }
      broker.clock.pass(500 * second);
      offsets = broker.pull(topic).map(({ commitLogOffset }) => String(commitLogOffset));
      const accounts = new Map([
        account("all", "SUB", {}),
        account("auditor", "DENY", { [topic]: "SUB" }),
        account("denied", "SUB", { payroll: "DENY" }),
        account("producer", "SUB", { payroll: "PUB" }),
        account("denied-auditor", "DENY", { [topic]: "SUB", payroll: "DENY" }),
      ]);
      broker.access = new BrokerAcl({ accounts, globalWhiteRemoteAddresses: [] }, () => "");
      broker.restart();
    });

    for (const AccessKey of ["all", "auditor", "denied", "producer", "denied-auditor"]) {
      const mayRead = ["all", "auditor"].includes(AccessKey);
      it(`is ${mayRead ? "open" : "closed"} to the account "${AccessKey}" in every request`, () => {
        const ask = (code: number, fields: object) =>
          broker.ask(code, {
            AccessKey,
            consumerGroup: AccessKey,
            topic,
            queueId: "0",
            sysFlag: "0",
            maxMsgNums: "8",
            ...fields,
          });
        const read = (code: number, fields: object) =>
          decodeMessages(ask(code, fields).body).map(textOf).sort();
        const expected = mayRead ? ["news", "payroll"] : ["news"];
        expect(read(requests.pullMessage, { queueOffset: "0" })).to.deep.equal(expected);
        expect(read(requests.popMessage, { invisibleTime: "1000" })).to.deep.equal(expected);
        expect(read(requests.queryMessage, { key: "k" })).to.deep.equal(expected);
        expect(offsets.flatMap((offset) => read(requests.viewMessageById, { offset }))).to.deep.equal(
          expected,
        );
        const code = mayRead ? 0 : responseCodes.forbidden;
        expect(ask(requests.pullMessage, { queueOffset: "1" }).code).to.equal(code);
        expect(ask(requests.sendMessageBack, { group: AccessKey, offset: offsets[1] }).code).to.equal(code);
      });
    }
  });
