import type { Task } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { json } from "../model/frames.ts";
import { propertiesText, readMessages } from "../model/messages.ts";
import { grpcGroup } from "../model/transactions.ts";
import type { BrokerClient } from "./client.ts";
import { mainTopic, passingTopics, payersGroup, paymentsTopic, tags } from "./names.ts";
import type { Payment, TransactionAudit } from "./transaction-audit.ts";

/** Begins and ends transactions, and answers checks, both as a remoting producer and as the gRPC proxy. */
export class TransactionalProducer {
  private readonly client: BrokerClient;
  private readonly id: string;
  private readonly audit: TransactionAudit;
  private count = 0;

  constructor(client: BrokerClient, id: string, audit: TransactionAudit) {
    this.client = client;
    this.id = id;
    this.audit = audit;
  }

  start(): void {
    const { client } = this;
    client.handlers.set(requests.checkTransaction, ({ body }) => this.answer(body));
    client.repeat(600, () => this.transact());
    client.fork(this.stayReachable());
    for (const name of ["a", "b", "ordinary"]) client.fork(this.pollChecks(name));
  }

  /** Continues after the faults, until every transaction is settled. */
  private *stayReachable(): Task<void> {
    const { client } = this;
    const heartbeat = {
      clientID: this.id,
      producerDataSet: [{ groupName: payersGroup }],
      consumerDataSet: [],
    };
    while (this.audit.isOpen) {
      if (client.dice.oneIn(15)) client.disconnect();
      yield* client.sendToLeader({ code: requests.heartBeat, body: json(heartbeat) });
      yield* client.pause((200 + client.dice.below(1_200)) * millisecond);
    }
  }

  /** Polls as the proxy does for one of its producers. An ordinary one has no checker. */
  private *pollChecks(name: string): Task<void> {
    const { client } = this;
    const isTransactional = name !== "ordinary";
    while (this.audit.isOpen) {
      const fields = {
        topic: paymentsTopic,
        pollTime: client.spanMs(3_000),
        producerId: `${this.id}-${name}`,
        transactional: String(isTransactional),
      };
      const { code, body } = yield* client.send({
        code: requests.pollTransactionChecks,
        fields,
        timeout: 4_000 * millisecond,
      });
      if (code === 0) this.answer(body, isTransactional);
      yield* client.pause((code === 0 || code === 19 ? 1 : 200) * millisecond);
    }
  }

  private *transact(): Task<void> {
    const { client } = this;
    const { dice } = client;
    const topic = dice.oneIn(4) ? dice.pick([mainTopic, ...passingTopics]) : paymentsTopic;
    const payment: Payment = {
      key: `${this.id}-${this.count++}`,
      intent: dice.pick(["commit", "commit", "commit", "rollback", "race", "race", "hang"]),
      isAudited: topic === paymentsTopic,
    };
    const [group, tag] = [dice.oneIn(2) ? grpcGroup : payersGroup, dice.pick(tags)];
    const properties = {
      UNIQ_KEY: payment.key,
      TRAN_MSG: "true",
      PGROUP: group,
      ...(tag !== undefined && { TAGS: tag }),
      ...(dice.oneIn(5) && { CHECK_IMMUNITY_TIME_IN_SECONDS: dice.pick(["-1", "0", "1", "2", "soon"]) }),
      ...(dice.oneIn(30) && { DELAY: "1" }),
    };
    this.audit.payments.set(payment.key, payment);
    this.audit.sendsInFlight += 1;
    const { code, fields } = yield* client.send({
      code: requests.sendMessageV2,
      fields: { b: topic, c: "TBW102", d: 1, e: 0, f: dice.pick([4, 5, 0]), i: propertiesText(properties) },
      body: utf8(payment.key),
    });
    this.audit.sendsInFlight -= 1;
    if (code !== 0) return;
    const offset = Number.parseInt(fields["msgId"]?.slice(16) ?? "", 16);
    payment.offset = offset;
    if (dice.oneIn(3)) client.clients.seen.push({ commitLogOffset: offset, key: payment.key });
    if (dice.oneIn(6)) {
      // Another producer means a transaction with the same offset in another broker group.
      const stranger = dice.oneIn(2) ? { producerGroup: "others" } : { msgId: "other" };
      const wrong = { producerGroup: group, msgId: payment.key, ...stranger };
      const commitOrRollback = payment.intent === "commit" ? 12 : 8;
      yield* client.send({
        code: requests.endTransaction,
        fields: { ...wrong, commitLogOffset: offset, commitOrRollback },
      });
    }
    // With none, the broker must ask. With several, they race.
    for (let ends = payment.intent === "race" ? 3 : dice.pick([0, 0, 1, 1, 1, 2]); ends > 0; ends--)
      client.fork(this.end(payment, group, offset));
  }

  private answer(halves: Uint8Array, hasChecker = true): void {
    for (const { properties, commitLogOffset } of readMessages(halves)) {
      const payment = this.audit.payments.get(properties["UNIQ_KEY"] ?? "");
      if (payment === undefined) continue;
      payment.isChecked = true;
      // RocketMQ's proxy has named the topic instead.
      const group = properties["PGROUP"] === paymentsTopic ? grpcGroup : properties["PGROUP"];
      // Only remoting producers mark their answers.
      if (hasChecker && !this.client.dice.oneIn(5))
        this.client.fork(this.end(payment, group, commitLogOffset, group === payersGroup));
    }
  }

  private *end(
    payment: Payment,
    producerGroup: string | undefined,
    commitLogOffset: number,
    fromTransactionCheck = false,
  ): Task<void> {
    const { client } = this;
    const { dice } = client;
    yield* client.pause(dice.pick([1, 1, dice.below(30), dice.below(1_000)]) * millisecond);
    const decision = payment.intent === "race" ? dice.pick(["commit", "rollback"]) : payment.intent;
    if (decision === "commit") payment.isCommitSent = true;
    if (decision === "rollback") payment.isRollbackSent = true;
    const { code } = yield* client.send({
      code: requests.endTransaction,
      fields: {
        producerGroup,
        commitLogOffset,
        fromTransactionCheck: String(fromTransactionCheck),
        commitOrRollback: { commit: 8, rollback: 12, hang: 0 }[decision],
        [dice.pick(["msgId", "transactionId"])]: payment.key,
      },
      isOneWay: dice.oneIn(3),
    });
    const isProvisional = fromTransactionCheck && decision === "rollback";
    if (code === 0 && decision !== "hang" && !isProvisional) this.audit.confirm(payment, decision);
  }
}
