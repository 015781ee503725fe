import { millisecond } from "../../base/units.ts";
import { publish } from "../access/needs.ts";
import type { BrokerContext } from "../context.ts";
import { aboutMessage } from "../objects.ts";
import { responseCodes, sysFlags } from "../protocol/codes.ts";
import { decodeMessage } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { abortEntry, isRefusal, refusals } from "../state/entries.ts";
import { discardTopic } from "../state/origins.ts";
import type { Decided, Decision, Pending } from "../state/transaction-table.ts";
import { decidingEntry } from "./half-messages.ts";

/** A half message that waits to be copied. */
interface Copy {
  readonly isCommit: boolean;
  readonly waiting: ((refusal: RemotingResponse | undefined) => void)[];
}

/** Half messages per append. */
const countMax = 64;

/** Commits, rolls back and discards transactions. */
export class Transactions {
  private readonly context: BrokerContext;
  /**
   * By offset, in the order of the requests. Java producers commit one-way, so this work must not depend on
   * their connections.
   */
  private readonly copies = new Map<number, Copy>();
  private isCopying = false;
  /** Commits since this process started that came after a rollback or a discard. */
  refusedCommits = 0;
  /** Transactions that this process has discarded after their last check. */
  discarded = 0;
  /** Receives a pending transaction whose check was answered with a rollback. */
  onProvisionalRollback: (offset: number) => void = () => undefined;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  get isBusy(): boolean {
    return this.copies.size > 0;
  }

  /**
   * Succeeds only if the transaction has the requested decision, whichever request made it. The exception is a rollback
   * that answers a check, which is provisional: a checker cannot distinguish a failed local transaction from one that
   * is still running, and a remoting producer would not learn that its commit was refused.
   */
  end(fields: Fields, reply: Reply): void {
    const { log, events } = this.context;
    const [offset, type] = [Number(fields["commitLogOffset"]), Number(fields["commitOrRollback"])];
    // The producer does not know the outcome yet.
    if (type !== sysFlags.committed && type !== sysFlags.rolledBack) return reply({});
    const decision = type === sysFlags.committed ? "committed" : "rolled back";
    const conclude = (refusal?: RemotingResponse): void => {
      const outcome = this.find(offset, fields);
      if (refusal === undefined && decision === "committed") this.reportIfRefused(outcome);
      reply(refusal ?? responseFor(outcome, decision));
    };
    const known = this.find(offset, fields);
    // A deposed leader may not know the half message.
    if (known === undefined) return log.confirm(reply, conclude);
    const denied = reply.refusalOf([publish(known.topic)]);
    if (denied !== undefined || "decision" in known) return conclude(denied);
    if (decision === "rolled back" && fields["fromTransactionCheck"] === "true") {
      this.onProvisionalRollback(offset);
      return reply({});
    }
    events?.emit({
      action: decision === "committed" ? "commits" : "rolls back",
      about: [aboutMessage(offset)],
    });
    if (decision === "committed") this.copy(offset, true).waiting.push(reply.guard(conclude));
    else log.append([abortEntry({ offsets: [offset], decision })], reply.guard(conclude));
    this.copyNext();
  }

  /** Java producers commit one-way, and never see the response. */
  private reportIfRefused(known: Pending | Decided | undefined): void {
    if (known === undefined || !("decision" in known) || known.decision === "committed") return;
    this.refusedCommits += 1;
    this.context.warn(
      `Refused to commit the message ${known.id} of topic ${known.topic}: its transaction has already been ${known.decision}, ` +
        `so it is not delivered. Producers of the group ${known.group} must answer a check with "unknown" until the local transaction has ended.`,
    );
  }

  private reportIfDiscarded(offset: number): void {
    const known = this.context.state.transactions.find(offset);
    if (known === undefined || !("decision" in known) || known.decision !== "discarded") return;
    this.discarded += 1;
    this.context.warn(
      `Moved the message ${known.id} of topic ${known.topic} to ${discardTopic}, because the producers of the group ` +
        `${known.group} have received transactionCheckMax checks, and have not decided its transaction.`,
    );
  }

  /** An offset alone is not trusted: it may be that of a transaction in another broker group. */
  private find(
    offset: number,
    { producerGroup, msgId, transactionId }: Fields,
  ): Pending | Decided | undefined {
    const known = this.context.state.transactions.find(offset);
    const isOwn = known?.group === producerGroup && (known?.id === msgId || known?.id === transactionId);
    return isOwn ? known : undefined;
  }

  discard(offsets: readonly number[]): void {
    for (const offset of offsets) this.copy(offset, false);
    this.copyNext();
  }

  private copy(offset: number, isCommit: boolean): Copy {
    return this.copies.getOrInsertComputed(offset, () => ({ isCommit, waiting: [] }));
  }

  private copyNext(): void {
    const { log, state, clock, address, releaseBytesMax } = this.context;
    if (this.isCopying || this.copies.size === 0) return;
    const batch: (readonly [number, Copy])[] = [];
    for (const copy of this.copies) if (batch.push(copy) === countMax) break;
    this.isCopying = true;
    const offsets = batch.map(([offset]) => this.context.state.transactions.locate(offset));
    log.read(offsets, releaseBytesMax, (messages) => {
      const read = batch.slice(0, messages.length);
      const stored = { storedAt: Math.floor(clock.wall() / millisecond), storeHost: address };
      // A transaction whose half message is unreadable stays pending.
      const entries = read.flatMap(([commitLogOffset, { isCommit }], at) => {
        const half = messages[at] && log.unwrap(commitLogOffset, messages[at]);
        return half
          ? [decidingEntry({ ...decodeMessage(half), commitLogOffset }, isCommit, stored, state.placement)]
          : [];
      });
      log.append(entries, (refusal, applied) => {
        // If its topic's queues have changed meanwhile, a message is copied again.
        const misplaced = read
          .filter((_, at) => messages[at] !== undefined)
          .filter((_, at) => isRefusal(applied[at]?.outcome, refusals.misplaced));
        const ended = read.filter((copy) => !misplaced.includes(copy));
        for (const [offset, { isCommit }] of ended) {
          this.copies.delete(offset);
          if (!isCommit) this.reportIfDiscarded(offset);
        }
        for (const [, { waiting }] of ended) for (const done of waiting) done(refusal);
        this.isCopying = false;
        clock.soon(() => this.copyNext());
      });
    });
  }
}

function responseFor(known: Pending | Decided | undefined, decision: Decision): RemotingResponse {
  if (known === undefined)
    return refuse(
      responseCodes.notFound,
      "no transaction of this producer group has this offset and id, or it was decided long ago",
    );
  if (!("decision" in known))
    return refuse(responseCodes.notServing, "the half message cannot be read now; try again");
  return known.decision === decision
    ? {}
    : refuse(responseCodes.illegalOperation, `the transaction has already been ${known.decision}`);
}
