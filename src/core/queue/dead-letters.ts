import { forEachConcurrently, type Task } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import type { TopicRoute } from "../broker/client/topic-route.ts";
import { popMessagesMax } from "../broker/consume/pop-sizes.ts";
import { deadLetterTopicOf, requests, responseCodes } from "../broker/protocol/codes.ts";
import { decodeMessages } from "../broker/protocol/message.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import type { Clock } from "../io/clock.ts";
import { closedFault, QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { type Popped, poppedIn } from "./fetcher.ts";
import { jobOf, type StoredJob } from "./job-format.ts";
import { type QueueContext, TopicLeaders } from "./topic-leaders.ts";

/** The dead letters of one queue that remain to be visited: those that were stored when the visit began. */
interface Range {
  readonly brokerGroup: string;
  readonly queue: number;
  next: number;
  readonly end: number;
}

/** If a replay is interrupted, the dead letters that it had taken are available again after this time. */
const replayLeaseMs = 5_000;
/** A pull's `sysFlag`: it has a subscription, and neither waits nor commits an offset. */
const plainPull = "4";

/** One pass over the dead letters that a consumer group has not consumed. Call `close` at its end. */
export class DeadLetters {
  /** The dead letters that `replayNext` has returned to the group. */
  replayed = 0;
  hasBegunReplay = false;
  private readonly clock: Clock;
  private readonly group: string;
  private readonly topic: string;
  private readonly leaders: TopicLeaders;
  /** Undefined until the first step. */
  private ranges: Range[] | undefined;
  /** The dead letters that the group could not receive, as after the deletion of their topic, by broker group and commit log offset. */
  private readonly orphans = new Set<string>();
  private orphanReason = "";
  /** Since when the replay has found nothing to take, although dead letters remain. */
  private idleSince: Micros | undefined;
  private isClosed = false;

  constructor(context: QueueContext, group: string) {
    this.clock = context.clock;
    this.group = group;
    this.topic = deadLetterTopicOf(group);
    this.leaders = new TopicLeaders(context, this.topic);
  }

  /** What the current step is waiting for, if it is delayed. */
  get problem(): string | undefined {
    return this.leaders.problem;
  }

  /** Reads some, and changes nothing. @returns undefined at the end. @throws QueueFault */
  *readNext(): Task<readonly StoredJob[] | undefined> {
    const range = yield* this.currentRange();
    if (range === undefined) return undefined;
    const response = yield* this.ask(
      range.brokerGroup,
      requests.pullMessage,
      {
        queueId: String(range.queue),
        queueOffset: String(range.next),
        sysFlag: plainPull,
        subscription: "*",
      },
      [responseCodes.pullOffsetMoved, responseCodes.pullAgain, responseCodes.pullNotFound],
    );
    const next = Number(response.fields["nextBeginOffset"]);
    if (response.code === responseCodes.pullOffsetMoved && next > range.next)
      throw new QueueFault(
        "trimmed",
        `retention has deleted the dead letter at offset ${range.next} of ${this.topic} in ${range.brokerGroup}; the oldest offset is ${next}`,
      );
    range.next = next > range.next ? next : range.end;
    const messages = response.code === responseCodes.success ? decodeMessages(response.body) : [];
    return messages.filter(({ queueOffset }) => queueOffset < range.end).map(jobOf);
  }

  /** Returns some to the group, each atomically. @returns false at the end. @throws QueueFault */
  *replayNext(): Task<boolean> {
    const { brokerGroup } = (yield* this.currentRange()) ?? {};
    if (brokerGroup === undefined) {
      if (this.orphans.size === 0) return false;
      const remedy = `Consume them from ${this.topic}, because they may hold back others`;
      const why = `${this.orphans.size} cannot be: ${this.orphanReason}. ${remedy}`;
      throw new QueueFault("no-such-topic", `${this.replayed} dead letters were replayed, but ${why}`);
    }
    const ranges = (this.ranges ?? []).filter((range) => range.brokerGroup === brokerGroup);
    const pop = { maxMsgNums: String(popMessagesMax), invisibleTime: String(replayLeaseMs), pollTime: "200" };
    const response = yield* this.ask(brokerGroup, requests.popMessage, pop, [responseCodes.pullNotFound]);
    const popped = response.code === responseCodes.success ? poppedIn(brokerGroup, response) : [];
    // A job that has failed again since the replay began stays dead, or the replay might never end.
    const isOld = ({ message }: Popped): boolean =>
      ranges.some(({ queue, end }) => queue === message.queue && message.queueOffset < end);
    const handled = this.orphans.size + this.replayed;
    yield* forEachConcurrently(popped, popMessagesMax, (one) =>
      isOld(one) ? this.replay(one) : this.release(one),
    );
    if (this.orphans.size + this.replayed > handled) this.idleSince = undefined;
    else yield* this.checkProgress(ranges);
    return true;
  }

  /** Dead letters may be invisible for a while, because the response to an earlier pop was lost. */
  private *checkProgress(ranges: readonly Range[]): Task<void> {
    for (const range of ranges) range.next = Math.max(range.next, yield* this.progressOf(range));
    const isDone = ranges.every(({ next, end }) => next >= end);
    const now = this.clock.monotonic();
    this.idleSince = isDone ? undefined : (this.idleSince ?? now);
    if (now - (this.idleSince ?? now) < 2 * replayLeaseMs * millisecond) return;
    if (this.orphans.size === 0) {
      const why = `a consumer of the group holds the others, in ${this.topic}`;
      throw new QueueFault("unavailable", `${this.replayed} dead letters were replayed, but ${why}`);
    }
    for (const range of ranges) range.next = range.end;
    this.idleSince = undefined;
  }

  private *replay({ brokerGroup, receipt: extraInfo, message }: Popped): Task<void> {
    const { success, staleReceipt, noTopic, illegalMessage } = responseCodes;
    this.hasBegunReplay = true;
    const accepted = [staleReceipt, noTopic, illegalMessage];
    const response = yield* this.ask(brokerGroup, requests.replayDeadLetter, { extraInfo }, accepted);
    if (response.code === success) this.replayed += 1;
    else if (response.code !== staleReceipt) {
      this.orphans.add(`${brokerGroup} ${message.commitLogOffset}`);
      this.orphanReason = remarkOf(response);
    }
  }

  private *release({ brokerGroup, receipt: extraInfo }: Popped): Task<void> {
    const fields = { extraInfo, invisibleTime: "1000" };
    yield* this.ask(brokerGroup, requests.changeInvisibleTime, fields, [responseCodes.staleReceipt]);
  }

  private *currentRange(): Task<Range | undefined> {
    this.ranges ??= yield* this.findRanges();
    return this.ranges.find(({ next, end }) => next < end);
  }

  private *findRanges(): Task<Range[]> {
    while (this.leaders.routes === undefined && !this.isClosed) yield* this.leaders.nextLookUp();
    if (this.isClosed) throw closedFault();
    const ranges: Range[] = [];
    for (const { name: brokerGroup, queues } of this.leaders.routes as readonly TopicRoute[])
      for (let queue = 0; queue < queues; queue++) {
        const next = yield* this.progressOf({ brokerGroup, queue });
        ranges.push({
          brokerGroup,
          queue,
          next,
          end: yield* this.offset(requests.getMaxOffset, { brokerGroup, queue }),
        });
      }
    return ranges;
  }

  /** The oldest dead letter that the group has not consumed. */
  private *progressOf(queue: Pick<Range, "brokerGroup" | "queue">): Task<number> {
    const consumed = yield* this.offset(requests.queryConsumerOffset, queue);
    return Math.max(consumed, yield* this.offset(requests.getMinOffset, queue));
  }

  private *offset(code: number, { brokerGroup, queue }: Pick<Range, "brokerGroup" | "queue">): Task<number> {
    const { fields } = yield* this.ask(brokerGroup, code, { queueId: String(queue) }, [
      responseCodes.notFound,
    ]);
    return Number(fields["offset"] ?? 0);
  }

  /** @param accepted the codes other than success that the caller handles. */
  private *ask(
    brokerGroup: string,
    code: number,
    more: Fields,
    accepted: readonly number[],
  ): Task<RemotingCommand> {
    const fields = { consumerGroup: this.group, topic: this.topic, ...more };
    const response = yield* this.leaders.call(brokerGroup, { code, fields, accepted }, () => this.isClosed);
    if (response === undefined) throw closedFault();
    if (response.code === responseCodes.success || accepted.includes(response.code)) return response;
    throw refusalOf(response) ?? new QueueFault("unavailable", remarkOf(response));
  }

  close(): void {
    this.isClosed = true;
    this.leaders.close();
  }
}
