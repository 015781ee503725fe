import type { Decision, Pending } from "../../../../core/broker/state/transaction-table.ts";
import { messageFlags } from "./codes.ts";
import { type Message, type Properties, withProperties } from "./messages.ts";

export interface Transaction extends Pending {
  checkAt: number;
  checks: number;
  copy?: number;
  decision?: Decision;
}

export const discardTopic = "TRANS_CHECK_MAX_TIME_TOPIC";
export const grpcGroup = "%GRPC%";

/** The reference model of transactions. It forgets none. */
export class TransactionsModel {
  /** By the commit log offset of the half message. */
  readonly all: Map<number, Transaction> = new Map();
  readonly pending: Map<number, Transaction> = new Map();

  begin(offset: number, transaction: Transaction): void {
    this.all.set(offset, transaction);
    this.pending.set(offset, transaction);
  }

  /** @returns whether this is the first decision. */
  decide(offset: number, decision: Decision): boolean {
    const transaction = this.pending.get(offset);
    if (transaction !== undefined) transaction.decision = decision;
    return this.pending.delete(offset);
  }

  count(offset: number, checks: number, checkAt: number): void {
    const transaction = this.pending.get(offset);
    if (transaction?.checks === checks) Object.assign(transaction, { checks: checks + 1, checkAt });
  }

  /** Whether a broker may have replaced its record of a decision with another. */
  mayBeForgotten(offset: number): boolean {
    return [...this.all].some(
      ([other, { decision }]) =>
        other !== offset && (other - offset) % 16_381 === 0 && decision !== undefined,
    );
  }
}

export function startsTransaction(properties: Properties, sysFlag: number, reconsumed: number): boolean {
  if (reconsumed > 0 && "DELAY" in properties) return false;
  return properties["TRAN_MSG"] === "true" || (sysFlag & messageFlags.transaction) === messageFlags.prepared;
}

/** A half message as it is committed or discarded, apart from its store time and host. */
export function decidedCopy(half: Message, isCommit: boolean): Message {
  const { TRAN_MSG: _, ...kept } = half.properties;
  if (isCommit) return { ...withProperties(half, kept), sysFlag: (half.sysFlag & ~0xc) | 8 };
  const properties = { ...kept, REAL_TOPIC: half.topic, REAL_QID: String(half.queue) };
  return { ...withProperties(half, properties), sysFlag: half.sysFlag & ~0xc, topic: discardTopic, queue: 0 };
}
