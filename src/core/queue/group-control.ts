import type { Task } from "../base/task.ts";
import type { RegisteredGroup } from "../broker/client/topic-route.ts";
import type { GroupCount, GroupCounts } from "../broker/consume/group-counts.ts";
import { requests } from "../broker/protocol/codes.ts";
import { looseJsonIn } from "../broker/protocol/loose-json.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import { toJson } from "../broker/state/entries.ts";
import { ClusterCalls, leaderOf } from "./cluster-calls.ts";
import { noTopicText, QueueFault } from "./fault.ts";
import type { QueueContext } from "./topic-leaders.ts";

/** The jobs that a consumer group has yet to complete, in all broker groups. */
export interface JobCounts {
  /** Available, or behind an earlier job of their key. */
  readonly waiting: number;
  /** Leased to a worker. */
  readonly inFlight: number;
  /** Failed, timed out or replayed, and not delivered again yet. */
  readonly retrying: number;
  /** Sent with a delay that has not passed. Undefined until an upgrade of the brokers is finalized. */
  readonly scheduled: number | undefined;
  readonly dead: number;
  /** Whether the group is paused in any broker group. */
  readonly isPaused: boolean;
}

const jsonOf = <T>({ body }: RemotingCommand): T => looseJsonIn<T>(body);

/** One call about a consumer group. It needs a leader in every broker group, and never returns a partial result. */
export class GroupControl {
  /** Whether a request to change the group has been sent. */
  hasBegun = false;
  private readonly calls: ClusterCalls;
  private readonly group: string;

  constructor(context: QueueContext, group: string, cluster?: string) {
    this.calls = new ClusterCalls(context, cluster);
    this.group = group;
  }

  /** Why the last attempt has failed. */
  get problem(): string | undefined {
    return this.calls.problem;
  }

  /** A broker group that is down does not delay the change in the others. @throws QueueFault */
  *setPaused(isPaused: boolean, isOver: () => boolean): Task<void> {
    const changed = new Set<string>();
    yield* this.calls.repeat(isOver, (groups) => this.change(groups, changed, isPaused));
  }

  private *change(groups: readonly RegisteredGroup[], changed: Set<string>, isPaused: boolean): Task<true> {
    for (const brokers of groups.filter(({ name, leader }) => leader !== undefined && !changed.has(name))) {
      const body = toJson({ ...(yield* this.settingsAt(brokers)), consumeEnable: !isPaused });
      this.hasBegun = true;
      yield* this.calls.ask(brokers, { code: requests.createConsumerGroup, body });
      changed.add(brokers.name);
    }
    groups.filter(({ name }) => !changed.has(name)).forEach(leaderOf);
    return true;
  }

  private *settingsAt(brokers: RegisteredGroup): Task<{ readonly consumeEnable: boolean }> {
    return jsonOf(
      yield* this.calls.ask(brokers, { code: requests.getConsumerGroup, fields: { group: this.group } }),
    );
  }

  /** @param topic if undefined, all topics that the group has consumed. @throws QueueFault */
  counts(topic: string | undefined, isOver: () => boolean): Task<JobCounts> {
    return this.calls.repeat(isOver, (groups) => this.count(groups, topic));
  }

  private *count(groups: readonly RegisteredGroup[], only: string | undefined): Task<JobCounts> {
    const all: GroupCounts[] = [];
    for (const brokers of groups) all.push(yield* this.countsAt(brokers, only));
    const topics = new Set(all.flatMap(({ counts }) => counts.map(({ topic }) => topic)));
    if (only !== undefined && topics.size === 0) yield* this.checkExists(groups, only);
    const total = { waiting: 0, inFlight: 0, retrying: 0, scheduled: 0, dead: 0, isPaused: false };
    for (const [at, brokers] of groups.entries()) {
      const first = all[at] as GroupCounts;
      const parts = [first];
      // The group has not consumed these topics in this broker group yet, so all their jobs are waiting.
      for (const topic of only === undefined ? topics : [])
        if (!first.counts.some((row) => row.topic === topic))
          parts.push(yield* this.countsAt(brokers, topic));
      const rows = parts.flatMap(({ counts }) => counts);
      for (const name of ["waiting", "inFlight", "retrying"] as const)
        for (const row of rows) total[name] += row[name];
      for (const [, count] of parts.flatMap(({ scheduled = [] }) => scheduled)) total.scheduled += count;
      const { dead = 0, deadOfTopic = dead, isPaused }: Partial<GroupCount> = rows[0] ?? {};
      total.dead += only === undefined ? dead : deadOfTopic;
      total.isPaused ||= isPaused ?? !(yield* this.settingsAt(brokers)).consumeEnable;
    }
    return all.every(({ scheduled }) => scheduled !== undefined) ? total : { ...total, scheduled: undefined };
  }

  private *countsAt(brokers: RegisteredGroup, topic: string | undefined): Task<GroupCounts> {
    const { group } = this;
    const fields = { consumerGroup: group, ...(topic !== undefined && { topic }) };
    const found = jsonOf<GroupCounts>(
      yield* this.calls.ask(brokers, { code: requests.getGroupCounts, fields }),
    );
    if (found.isTruncated)
      throw new QueueFault(
        "bad-arguments",
        `${group} has too many topics to count at once; set the option topic`,
      );
    // The previous release reports every group.
    return { ...found, counts: found.counts.filter((row) => row.group === group) };
  }

  private *checkExists(groups: readonly RegisteredGroup[], topic: string): Task<void> {
    for (const brokers of groups) if (yield* this.calls.hasTopic(brokers, topic)) return;
    throw new QueueFault("no-such-topic", noTopicText(topic));
  }
}
