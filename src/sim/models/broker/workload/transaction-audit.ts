import type { Task } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { aboutMessage, aboutTopic } from "../../../../core/broker/objects.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { readMessages } from "../model/messages.ts";
import { discardTopic } from "../model/transactions.ts";
import type { BrokerClient } from "./client.ts";
import { paymentsTopic } from "./names.ts";

/** A transaction as its producers and a consumer see it. */
export interface Payment {
  readonly key: string;
  /** What the local transaction does. With `hang`, every check gets the answer "unknown". With `race`, a faulty producer sends both decisions. */
  readonly intent: "commit" | "rollback" | "hang" | "race";
  readonly isAudited: boolean;
  /** Known once the send is acknowledged. */
  offset?: number;
  isChecked?: boolean;
  isCommitSent?: boolean;
  isRollbackSent?: boolean;
  /** The decision that a broker has confirmed. */
  confirmed?: "commit" | "rollback";
  /** Where the consumer found it: `TOPIC:OFFSET`. */
  position?: string;
  /** Retention has deleted the half message, or messages that the consumer had not read. */
  mayHaveExpired?: boolean;
}

const isCommitted = ({ intent, confirmed }: Payment): boolean =>
  intent === "commit" || confirmed === "commit";

/**
 * Checks transactions from end to end. It knows only what clients see, and nothing of entries or the model: a
 * committed transaction appears exactly once, no other one appears, and an undecided one is checked back.
 */
export class TransactionAudit {
  /** By key. It stands for the database that the producers share. */
  readonly payments: Map<string, Payment> = new Map();
  sendsInFlight = 0;
  private readonly client: BrokerClient;
  private readonly next = new Map<string, number>();

  constructor(client: BrokerClient) {
    this.client = client;
  }

  start(): void {
    this.client.fork(this.consume());
  }

  private unsettled(): Payment | undefined {
    return [...this.payments.values()].find((one) => {
      if (!one.isAudited || one.offset === undefined || one.position !== undefined) return false;
      return !one.mayHaveExpired && (isCommitted(one) || !(one.isChecked || one.isRollbackSent));
    });
  }

  waitingFor(): string | undefined {
    const one = this.unsettled();
    return (
      one && `the transaction ${one.key} has not been ${isCommitted(one) ? "delivered" : "checked back"}`
    );
  }

  /** Whether the producers and the consumer are still needed. */
  get isOpen(): boolean {
    return !this.client.clients.isFinished || this.sendsInFlight > 0 || this.unsettled() !== undefined;
  }

  confirm(payment: Payment, decision: "commit" | "rollback"): void {
    if ((payment.confirmed ?? decision) !== decision)
      this.fail(payment, "it is both committed and rolled back");
    payment.confirmed = decision;
    this.verify(payment);
  }

  private verify(payment: Payment): void {
    const { position, confirmed, isCommitSent } = payment;
    if (position?.startsWith(discardTopic)) {
      if (confirmed !== undefined) this.fail(payment, `it is discarded, but its ${confirmed} was confirmed`);
    } else if (position !== undefined && (isCommitSent !== true || confirmed === "rollback"))
      this.fail(payment, "it is delivered, but was not committed");
  }

  private *consume(): Task<void> {
    const { client } = this;
    for (let round = 0; ; round++) {
      yield* client.pause(300 * millisecond);
      // It can open again, when a commit wins against a rollback that was already sent.
      if (!this.isOpen) continue;
      yield* this.pull(round % 3 === 2 ? discardTopic : paymentsTopic);
      const one = client.clients.isFinished ? this.unsettled() : undefined;
      if (one === undefined || one.confirmed !== undefined) continue;
      const view = { code: requests.viewMessageById, fields: { offset: one.offset } };
      // Twice, because a single read may fail.
      const isGone =
        (yield* client.sendToLeader(view)).code === 1 && (yield* client.sendToLeader(view)).code === 1;
      if (isGone) one.mayHaveExpired = true;
    }
  }

  private *pull(topic: string): Task<void> {
    const queueOffset = this.next.get(topic) ?? 0;
    const { code, fields, body } = yield* this.client.sendToLeader({
      code: requests.pullMessage,
      // This group needs no creation, so it also works without `autoCreateSubscriptionGroup`.
      fields: {
        consumerGroup: "TOOLS_CONSUMER",
        topic,
        queueId: 0,
        queueOffset,
        sysFlag: 4,
        subscription: "*",
      },
    });
    if (code === 21) for (const one of this.payments.values()) one.mayHaveExpired = true;
    this.next.set(topic, Number(fields["nextBeginOffset"] ?? queueOffset));
    for (const message of code === 0 ? readMessages(body) : []) {
      const payment = this.payments.get(message.properties["UNIQ_KEY"] ?? "");
      if (payment === undefined) continue;
      const position = `${topic}:${message.queueOffset}`;
      if ((payment.position ?? position) !== position)
        this.fail(payment, `it is stored twice, at ${payment.position} and ${position}`);
      payment.position = position;
      this.verify(payment);
    }
  }

  private fail({ key, offset }: Payment, problem: string): void {
    this.client.clients.world.fail({
      checker: "broker-transaction",
      kind: "safety",
      message: `transaction ${key}: ${problem}`,
      explanation: "A committed transaction enters its queue exactly once, and any other one never.",
      about: [offset === undefined ? aboutTopic(paymentsTopic) : aboutMessage(offset)],
    });
  }
}
