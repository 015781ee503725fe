import type { GroupCount, GroupCounts } from "../../../core/broker/consume/group-counts.ts";
import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import { ownerOf } from "../../../core/broker/state/origins.ts";
import { retained, sumOf } from "../../../prod/servers/broker/admin-responses.ts";
import type { Cell } from "../../page/api.ts";
import { type Brokers, lagOf, type Progress } from "./brokers.ts";
import { amountCell, count, latestCell, rateCell } from "./cells.ts";
import { linkTo, rowOr, type Visit } from "./pages.ts";

export const countNames: readonly string[] = [
  "Unfinished",
  "Waiting",
  "In flight",
  "Retrying",
  "Scheduled",
  "Dead",
];
const unknown = amountCell("unknown");

/** @param topic by default, all topics of the counts. */
export function scheduledCell(brokers: Brokers, counts: GroupCounts | undefined, topic?: string): Cell {
  const scheduled = counts?.scheduled?.filter(([name]) => topic === undefined || name === topic);
  return scheduled === undefined ? unknown : brokers.sumCell(sumOf(scheduled.map(([, count]) => count)));
}

interface Parts {
  readonly group: string;
  /** The only topic that was read. */
  readonly topic: string | undefined;
  /** Also those of the group's retry and dead-letter topics. */
  readonly queues: readonly Progress[];
  readonly perSecond: number;
  /** Undefined if they are unknown or incomplete. */
  readonly counts: GroupCounts | undefined;
  readonly isPaused: boolean;
}

/** What a consumer group has yet to process, of all its topics or of one. */
export class GroupFigures {
  private readonly visit: Visit;
  private readonly brokers: Brokers;
  private readonly parts: Parts;

  private constructor(visit: Visit, brokers: Brokers, parts: Parts) {
    this.visit = visit;
    this.brokers = brokers;
    this.parts = parts;
  }

  static async read(visit: Visit, brokers: Brokers, group: string, only?: string): Promise<GroupFigures> {
    // The messages in a group's own topics count for the topics that they came from.
    const topic = only !== undefined && ownerOf(only) === group ? undefined : only;
    const [progress, all] = await Promise.all([
      brokers.progress(group, topic),
      brokers.counts({ group, topic }),
    ]);
    const counts = all?.isTruncated ? undefined : all;
    // Apache's brokers, which report no counts, would create a group whose settings are read.
    const isPaused =
      all !== undefined &&
      (all.counts.length === 0 ? await brokers.isPaused(group) : all.counts.some((row) => row.isPaused));
    return new GroupFigures(visit, brokers, { group, topic, ...progress, counts, isPaused });
  }

  get isPaused(): boolean {
    return this.parts.isPaused;
  }

  /** The topics on which the group has reached its limit of unacknowledged messages. */
  get stoppedTopics(): readonly string[] {
    return this.rowsOf().flatMap(({ topic, isStopped }) => (isStopped ? topic : []));
  }

  /** Without the group's own retry and dead-letter topics. */
  get queues(): readonly Progress[] {
    return this.parts.queues.filter(({ topic }) => ownerOf(topic) !== this.parts.group);
  }

  /** Also the deleted ones that have left dead letters. */
  get topics(): readonly string[] {
    const names = new Set([...this.queues, ...this.rowsOf()].map(({ topic }) => topic));
    return [...names].filter((topic) => ownerOf(topic) !== this.parts.group).sort();
  }

  /** Whether any broker has offsets or dead letters of the group. */
  get hasConsumed(): boolean {
    return this.parts.queues.length + this.rowsOf().length > 0;
  }

  get hasDeadLetters(): boolean {
    return this.rowsOf().some(({ dead }) => dead > 0);
  }

  get stateCell(): Cell {
    if (this.isPaused) return { text: "paused", style: "warn" };
    return this.stoppedTopics.length > 0 ? { text: "stopped", style: "bad" } : "";
  }

  get rateCell(): Cell {
    return rateCell(this.parts.perSecond);
  }

  consumedUpTo(topic?: string): Cell {
    const queues = this.queues.filter((queue) => topic === undefined || queue.topic === topic);
    return latestCell(queues.map(({ lastTimestamp }) => lastTimestamp));
  }

  /** One cell for each of `countNames`. The first is the sum of the next three. */
  async countCells(topic: string | undefined = this.parts.topic): Promise<readonly Cell[]> {
    const { brokers } = this;
    const { group, counts, queues } = this.parts;
    if (counts === undefined) {
      const unfinished = queues.filter((queue) =>
        topic === undefined ? queue.topic !== deadLetterTopicOf(group) : queue.topic === topic,
      );
      const [, dead = unknown] = topic === undefined ? await rowOr("", this.deadByOffsets()) : [];
      return [amountCell(count(lagOf(unfinished)), true), unknown, unknown, unknown, unknown, dead];
    }
    const rows = this.rowsOf(topic);
    const states = (["waiting", "inFlight", "retrying"] as const).map((name) =>
      sumOf(rows.map((row) => row[name])),
    );
    // Each row repeats the dead letters of the whole group.
    const dead = (topic === undefined ? rows[0]?.dead : rows[0]?.deadOfTopic) ?? 0;
    return [
      ...[sumOf(states), ...states].map((sum) => brokers.sumCell(sum)),
      scheduledCell(brokers, counts, topic),
      this.deadCell(brokers.sumCell(dead), topic),
    ];
  }

  private rowsOf(topic?: string): readonly GroupCount[] {
    return (this.parts.counts?.counts ?? []).filter((row) => topic === undefined || row.topic === topic);
  }

  private deadCell(sum: Cell, topic?: string): Cell {
    if (sum === 0) return sum;
    const link = linkTo(this.visit, "consumer", { group: this.parts.group, show: "dead", topic });
    return { ...(typeof sum === "object" ? sum : amountCell(sum.toLocaleString("en-US"))), link };
  }

  private async deadByOffsets(): Promise<readonly Cell[]> {
    const topic = deadLetterTopicOf(this.parts.group);
    const stored = sumOf((await this.brokers.topic(topic)).queues.map(retained));
    const queues = this.parts.queues.filter((queue) => queue.topic === topic);
    const dead = queues.length === 0 ? stored : Math.min(stored, lagOf(queues));
    return [this.deadCell(dead && amountCell(count(dead), true))];
  }
}
