import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { aboutMessage } from "../../../../core/broker/objects.ts";
import type { Abort, Checks, Half } from "../../../../core/broker/state/transaction-table.ts";
import { driftMax } from "../../../engine/wrong-clocks.ts";
import { codes, decisions } from "../model/codes.ts";
import { type Command, messageCommand } from "../model/commands.ts";
import { delayMsOf } from "../model/delays.ts";
import { difference } from "../model/difference.ts";
import type { Fields } from "../model/frames.ts";
import { forRemoting, type Message, type Properties, readMessages } from "../model/messages.ts";
import { placed } from "../model/placement.ts";
import { type Expected, forbidden, mismatch, mismatchAll, notServing, success } from "../model/responses.ts";
import { decidedCopy, grpcGroup, type Transaction } from "../model/transactions.ts";
import { afterConfirmation, afterWrite, type MonitorContext } from "./context.ts";
import type { Expectation, MonitoredLink, Pending, RequestObserver } from "./link.ts";
import type { AppendResult, Write } from "./log-tap.ts";
import { destinationOf } from "./timers.ts";

type Explanation = ((result: AppendResult) => void) | string;

/** The broker's longest pause between sweeps. */
const sweepInterval = 1_000 * millisecond;
const unknownTransaction: Expected = { code: codes.notFound };

/** @returns the transaction that a half message starts, or the refusal. */
export function expectHalf(
  context: MonitorContext,
  properties: Properties,
  isPlain: boolean,
): Half | Expected {
  const { messaging, delayMsMax, history } = context;
  const { PGROUP: group, UNIQ_KEY: id, CHECK_IMMUNITY_TIME_IN_SECONDS: seconds = "-1" } = properties;
  const afterMs = seconds === "-1" ? messaging.transactionTimeoutMs : 1_000 * Number(seconds);
  if (messaging.rejectsTransactions) return forbidden;
  const isValid = isPlain && delayMsOf(properties, context.nowMs(), history.delayLevels) <= 0;
  if (!isValid || group === undefined || id === undefined) return { code: codes.illegalMessage };
  if (seconds !== "-1" && !(afterMs <= delayMsMax)) return { code: codes.illegalMessage };
  if (context.state().transactions.pending.size >= history.capacity.transactionsMax) return notServing;
  return { group, id, checkAt: context.nowMs() + afterMs, waitMs: afterMs };
}

/** The transaction that a request to end one identifies. */
export function transactionIn(
  context: MonitorContext,
  { commitLogOffset, producerGroup, msgId, transactionId }: Fields,
): Transaction | undefined {
  const one = context.state().transactions.all.get(Number(commitLogOffset));
  return one?.group === producerGroup && [msgId, transactionId].includes(one?.id) ? one : undefined;
}

/** The model of one broker's decisions and checks of transactions. */
export class TransactionMonitor {
  private readonly context: MonitorContext;
  /** For each transaction that a producer has asked to commit, the responses to the failed appends. */
  private readonly commits = new Map<number, Expected[]>();
  /** The transactions whose producers were asked since their last check was counted. */
  private readonly asked = new Set<number>();
  /** When a check of each transaction was first answered with a rollback, in true time. */
  private readonly rolledBackAt = new Map<number, Micros>();
  /** For how many ticks each transaction has been due without anything happening to it. */
  private readonly overdue = new Map<number, number>();
  /** The polls that wait, and since when. */
  private readonly polls = new Map<Fields, { readonly since: Micros; readonly link: MonitoredLink }>();
  /** The poll that received the last check of each transaction. */
  private readonly lastPoll = new Map<number, Fields>();
  /** Polls that should have received a check. That is certain once one ends without any. */
  private readonly passedOver = new Map<Fields, number>();
  /** The last check of each transaction that went to a remoting producer, and the members of its group then. */
  private readonly lastCheck = new Map<
    number,
    { link: object; checks: number; members: readonly object[] }
  >();
  /** The connections that have received a check, and a transaction whose checks should have rotated to them. */
  private readonly askedLinks = new Map<object, number | undefined>();
  private appends = 0;
  private appendsInFlight = 0;
  private stepDowns = 0;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private find(offset: number): Transaction | undefined {
    return this.context.state().transactions.all.get(offset);
  }

  private halfAt(offset: number): Message | undefined {
    const { messages, base } = this.context.history;
    const stored = messages.get(offset);
    return offset < base ? stored && { ...destinationOf(stored, base), queueOffset: 0 } : stored;
  }

  /** The time from a transaction's start, or its last check, to its next. */
  private waitOf({ checks, waitMs = 0 }: Transaction): Micros {
    return (checks > 0 ? this.context.messaging.transactionCheckIntervalMs : waitMs) * millisecond;
  }

  /** For how long a rollback that has answered a check leaves the transaction open to a commit. */
  private get grace(): Micros {
    const { transactionChecksMax, transactionCheckIntervalMs } = this.context.messaging;
    return transactionChecksMax * transactionCheckIntervalMs * millisecond;
  }

  /** By true time, so no wall clock excuses it. */
  private isEarly(offset: number, one: Transaction): boolean {
    const { history } = this.context;
    const since = history.waitingSince.get(`${offset} ${one.checks}`) ?? history.now();
    return (history.now() - since) * driftMax < this.waitOf(one);
  }

  expectEnd(fields: Fields): Expectation {
    const { commitLogOffset, commitOrRollback } = fields;
    const { context } = this;
    const { log } = context;
    const offset = Number(commitLogOffset);
    if (commitOrRollback !== decisions.commit && commitOrRollback !== decisions.rollback) return success;
    const wanted = commitOrRollback === decisions.commit ? "committed" : "rolled back";
    const own = () => transactionIn(context, fields);
    const result = (): Expected => {
      const one = own();
      if (one?.decision === undefined) return one === undefined ? unknownTransaction : notServing;
      return one.decision === wanted ? success : { code: codes.illegalOperation };
    };
    const known = own();
    if (known === undefined) return afterConfirmation(context, unknownTransaction.code, result);
    if (known.decision !== undefined && !context.state().transactions.mayBeForgotten(offset)) return result();
    if (known.decision === undefined && wanted === "rolled back") {
      if (fields["fromTransactionCheck"] === "true") {
        this.rolledBackAt.getOrInsert(offset, context.history.now());
        this.overdue.delete(offset);
        return success;
      }
      const write: Write = { commands: () => [{ kind: "abort", offsets: [offset], decision: wanted }] };
      log.immediate.push(write);
      return afterWrite(write, result);
    }
    const refusals = this.commits.get(offset) ?? [];
    if (wanted === "committed") this.commits.set(offset, refusals);
    let { appends } = this;
    return {
      check: (response) => {
        const problem = mismatchAll(response, [
          ...(own()?.decision === undefined ? [] : [result()]),
          ...refusals,
          ...(log.unreadable.has(offset) ? [notServing] : []),
          ...(context.state().transactions.mayBeForgotten(offset) ? [unknownTransaction, notServing] : []),
        ]);
        return problem && problem + this.misread(offset);
      },
      mayWait: () => {
        const hasAppended = appends !== this.appends;
        appends = this.appends;
        return hasAppended || this.appendsInFlight > 0 || log.reads > 0 || context.isConfirming();
      },
    };
  }

  /** The likely cause of a violation, if the broker has failed to read a half message at an outdated location. */
  private misread(offset: number): string {
    const [actual, expected] = [this.context.log.misreadAt.get(offset), this.find(offset)?.copy];
    return actual === undefined
      ? ""
      : `; its half message was read at ${actual}, expected its copy at ${expected}`;
  }

  /** The proxy's poll returns only half messages of gRPC producers whose checks have come due. */
  expectPoll(poll: Fields, link: MonitoredLink): Pending {
    const { topic, pollTime } = poll;
    const { context } = this;
    this.polls.set(poll, { since: context.history.now(), link });
    const [deadline, stepDowns] = [
      context.monotonic() + Math.min(60_000, Number(pollTime)) * millisecond,
      context.stepDowns(),
    ];
    return {
      abandoned: () => void this.polls.delete(poll),
      check: (response, isLate) => {
        this.polls.delete(poll);
        const missed = this.passedOver.get(poll);
        if (missed !== undefined && !isLate && response.code === codes.pullNotFound)
          return `the checks of ${missed} do not rotate to this producer`;
        if (response.code === codes.pullNotFound)
          return context.monotonic() < deadline ? "the poll ends early" : undefined;
        if (response.code !== codes.success && context.stepDowns() > stepDowns)
          return mismatch(response, notServing);
        const messages = readMessages(response.body).flatMap(({ commitLogOffset }) => {
          const one = this.find(commitLogOffset);
          const isOwn = one?.group === grpcGroup && one.topic === topic;
          const isDue = isOwn && (one.checks > 0 || !this.isEarly(commitLogOffset, one));
          return (isDue && this.halfAt(commitLogOffset)) || [];
        });
        for (const { commitLogOffset } of messages) {
          this.checkRotation(commitLogOffset, poll);
          this.overdue.delete(commitLogOffset);
          if (poll["transactional"] === "true") this.asked.add(commitLogOffset);
        }
        return mismatch(response, { code: codes.success, messages });
      },
      mayWait: () => context.log.reads > 0 || (context.monotonic() < deadline && context.isServing()),
    };
  }

  /** A producer that has waited all along is not passed over for a repeated check, nor for an ordinary producer. */
  private checkRotation(offset: number, poll: Fields): void {
    const last = this.lastPoll.get(offset);
    this.lastPoll.set(offset, poll);
    const isRepeated = last?.["producerId"] === poll["producerId"];
    const { waitMs = 0 } = this.find(offset) as Transaction;
    const firstDueAt =
      (this.context.history.waitingSince.get(`${offset} 0`) ?? 0) + (waitMs * millisecond) / driftMax;
    const [passedOver] =
      [...this.polls].find(([other, { since }]) => {
        if (since >= firstDueAt || other["producerId"] === poll["producerId"]) return false;
        return other["transactional"] === poll["transactional"]
          ? isRepeated
          : last === undefined && other["transactional"] === "true";
      }) ?? [];
    if (passedOver !== undefined) this.passedOver.set(passedOver, offset);
  }

  readonly checked: RequestObserver = (link, { fields, body }) => {
    const { context } = this;
    const offset = Number(fields["commitLogOffset"]);
    const [one, half] = [this.find(offset), this.halfAt(offset)];
    const fail = (problem: string) => void context.fail("broker-response", [aboutMessage(offset)], problem);
    if (one === undefined || half === undefined || one.decision !== undefined)
      return fail("a producer is asked about a transaction that is not pending");
    if (
      !context
        .clients()
        .producers(one.group)
        .some((member) => member.link === link)
    )
      return fail("a client outside the producer group is asked about the transaction");
    this.asked.add(offset);
    this.checkProducerRotation(offset, one, link);
    const problem = difference(
      "the check",
      [fields["transactionId"], readMessages(body)],
      [one.id, [forRemoting(half)]],
    );
    if (problem !== undefined) return fail(problem);
    // If the connection's buffer is full, the broker asks the next producer instead, so the order proves nothing.
    return () => {
      this.askedLinks.delete(link);
    };
  };

  /** A producer is not passed over for a repeated check if it can receive checks both before and afterwards. */
  private checkProducerRotation(offset: number, { group, checks }: Transaction, link: object): void {
    const { context, askedLinks } = this;
    const missed = askedLinks.get(link);
    if (missed !== undefined)
      context.fail(
        "broker-response",
        [aboutMessage(missed)],
        "two checks in a row went to the same producer: expected the next one of the group",
      );
    askedLinks.set(link, undefined);
    const members: readonly object[] = context
      .clients()
      .producers(group)
      .map((member) => member.link);
    const last = this.lastCheck.get(offset);
    this.lastCheck.set(offset, { link, checks, members });
    if (last?.link !== link || last.checks + 1 !== checks || last.members.length !== members.length) return;
    if (members.some((member, at) => member !== last.members[at])) return;
    for (const other of members) if (other !== link && askedLinks.has(other)) askedLinks.set(other, offset);
  }

  /** As `LogObserver.unannounced`. */
  proposed(commands: readonly Command[]): Explanation {
    const offsets: number[] = [];
    for (const command of commands) {
      const problem =
        command.kind === "checks"
          ? this.problemOfChecks(command)
          : command.kind === "abort"
            ? this.problemOfAbort(command)
            : this.problemOfCopy(command);
      if (problem !== undefined) return problem;
      offsets.push(...offsetsOf(command));
    }
    for (const offset of offsets) this.overdue.delete(offset);
    this.appendsInFlight += 1;
    return (result) => {
      this.appends += 1;
      this.appendsInFlight -= 1;
      if ("failure" in result) for (const refusals of this.commits.values()) refusals.push(result.failure);
    };
  }

  private problemOfAbort({ offsets, decision }: Abort): string | undefined {
    const now = this.context.history.now();
    const isExpired = (offset: number) => (this.find(offset)?.copy ?? offset) < this.context.state().expired;
    const hasWaited = (offset: number) =>
      (now - (this.rolledBackAt.get(offset) ?? now)) * driftMax >= this.grace;
    return offsets.every(decision === "discarded" ? isExpired : hasWaited)
      ? undefined
      : `no request calls for ${offsets} to be ${decision}`;
  }

  private problemOfChecks({ due, nextAt }: Checks): string | undefined {
    const { context } = this;
    const { transactionChecksMax, transactionCheckIntervalMs } = context.messaging;
    for (const [offset, checks] of due) {
      const one = this.find(offset);
      const wasAsked = this.asked.delete(offset);
      if (one === undefined || checks >= transactionChecksMax) return `${offset} has no check left`;
      // An earlier count, whose result was unknown, may have been applied meanwhile.
      if (one.decision !== undefined || one.checks > checks) continue;
      if (this.isEarly(offset, one)) return `${offset} is checked before it is due`;
      // A response that waits for buffer space has not been seen yet.
      const isOnItsWay = [...this.polls].some(
        ([poll, { link }]) => poll["transactional"] === "true" && link.isBlocked,
      );
      if (!wasAsked && !(isOnItsWay && one.group === grpcGroup))
        return `a check of ${offset} is counted, but no producer with a checker has received it`;
    }
    return difference("the time of the next check", nextAt, context.nowMs() + transactionCheckIntervalMs);
  }

  private problemOfCopy(command: Command): string | undefined {
    const { context } = this;
    const [offset = -1] = offsetsOf(command);
    const [one, half] = [this.find(offset), this.halfAt(offset)];
    if (command.kind !== "message" || one === undefined || half === undefined)
      return "the entry decides no transaction";
    const isCommit = command.note.commits !== undefined;
    if (isCommit && !this.commits.has(offset)) return `no producer has asked to commit ${offset}`;
    if (!isCommit && (one.checks < context.messaging.transactionChecksMax || this.isEarly(offset, one)))
      return `${offset} is discarded before its producer could answer the last check`;
    const original = isCommit ? placed(context.state(), half, offset) : half;
    const copy = {
      ...decidedCopy(original, isCommit),
      storedAt: context.nowMs(),
      storeHost: context.address,
    };
    const note = isCommit ? { commits: offset } : { discards: offset, queues: 1 };
    return difference("the copy", command, messageCommand(copy, note));
  }

  /** Whether a transaction has had its last check, or has a producer for the next. */
  private mayProceed({ checks, group, topic }: Transaction): boolean {
    const { context } = this;
    if (checks >= context.messaging.transactionChecksMax) return true;
    if (group !== grpcGroup) return context.clients().producers(group).length > 0;
    return [...this.polls.keys()].some((poll) => poll["topic"] === topic);
  }

  tick(): void {
    const { context, overdue } = this;
    if (this.stepDowns !== context.stepDowns()) overdue.clear();
    this.stepDowns = context.stepDowns();
    if (!context.isServing()) return overdue.clear();
    if (this.appendsInFlight > 0 || context.log.reads > 0) return;
    for (const [offset, one] of context.state().transactions.pending) {
      const isWaiting = context.log.unreadable.has(offset) || !this.mayProceed(one);
      const ticks = isWaiting ? 0 : (overdue.get(offset) ?? 0) + 1;
      overdue.set(offset, ticks);
      const grace = this.rolledBackAt.has(offset) ? this.grace : 0;
      if (
        ticks >
        context.ticksFor(Math.max(this.waitOf(one), this.waitOf({ ...one, checks: 1 }), grace)) +
          2 * context.ticksFor(sweepInterval)
      )
        context.fail(
          "broker-progress",
          [aboutMessage(offset)],
          `the transaction is due, but is not checked${this.misread(offset)}`,
        );
    }
  }
}

/** The transactions that an entry decides or checks. */
export function offsetsOf(command: Command): readonly number[] {
  if (command.kind === "abort") return command.offsets;
  if (command.kind === "checks") return command.due.map(([offset]) => offset);
  const offset = command.kind === "message" ? (command.note.commits ?? command.note.discards) : undefined;
  return offset === undefined ? [] : [offset];
}
