import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import type { Offsets } from "../state/copied-ranges.ts";
import type { Subscription } from "../state/deliveries.ts";
import { hasMessageBefore, type Queue } from "../state/queues.ts";
import { countUndelivered } from "../state/unfinished.ts";
import { entryAt, findExpiring, neededFrom, partsFrom, queuesPerStep, waitersFor } from "./expiring.ts";

/** The unfinished messages of a group in a topic. The group is `noGroup` for a topic that has none. */
export interface Backlog extends Subscription {
  readonly messages: number;
  /** An estimate. */
  readonly bytes: number;
}

/** The unfinished messages that were stored before a commit log offset. */
export interface Survey {
  /** The largest backlogs, in descending order. */
  readonly backlogs: readonly Backlog[];
  /** The estimated size of the copies that the queues need before the entries can be deleted. 0 if there are none. */
  readonly copyBytes: number;
}

/** Which messages count: all that were `stored` before an offset, or those that deleting the entries there would drop. */
type Scope = "stored" | "dropped";

/** Messages of a queue, as the survey saw it. */
interface Part extends Offsets {
  readonly queue: Queue;
}

interface TopicSurvey {
  readonly messagesByGroup: Map<string, number>;
  /** The messages that any group needs in their queues. */
  readonly needed: Part[];
  /** How many of those are read from the entries in question. */
  expiring: number;
}

const backlogsMax = 20;
/** The index has no sizes, so this many messages of a topic's backlog are read to estimate it. */
const samplesMax = 16;
/** What a copy takes in the log beside its message. */
const entryOverheadBytes = 192;

const countOf = (parts: readonly Offsets[]): number =>
  parts.reduce((sum, { from, to }) => sum + to - from, 0);

/** The rest of the part that holds a message. @param rank counts the messages of all parts, and is below their number. */
function startingAt(parts: readonly Part[], rank: number): Part {
  let left = rank;
  for (const part of parts) {
    if (left < part.to - part.from) return { ...part, from: part.from + left };
    left -= part.to - part.from;
  }
  throw new RangeError(`no part holds message ${rank}`);
}

/** Measures the messages that consumer groups have not finished. It only reads, and the state may change meanwhile. */
export class Backlogs {
  private readonly context: BrokerContext;
  /** By topic: the mean size of an entry in its backlog, and the number of messages when that was sampled. */
  private readonly sizes = new Map<string, { readonly meanBytes: number; readonly count: number }>();

  constructor(context: BrokerContext) {
    this.context = context;
  }

  *survey(before: number, scope: Scope = "stored"): Task<Survey> {
    const { state, clock } = this.context;
    const topics = new Map<string, TopicSurvey>();
    let visited = 0;
    for (const queue of state.queues.all()) {
      yield* this.addQueue(topics, queue, before, scope);
      if (++visited % pageSize(queuesPerStep) === 0) yield* pause(clock, 0);
    }
    let backlogs: readonly Backlog[] = [];
    let copyBytes = 0;
    for (const [topic, { messagesByGroup, needed, expiring }] of topics) {
      const meanBytes = yield* this.meanBytesOf(topic, needed);
      copyBytes += expiring * meanBytes;
      const own = Array.from(messagesByGroup, ([group, messages]) => ({
        group,
        topic,
        messages,
        bytes: messages * meanBytes,
      }));
      backlogs = [...backlogs, ...own].sort((a, b) => b.bytes - a.bytes).slice(0, backlogsMax);
      if (++visited % pageSize(queuesPerStep) === 0) yield* pause(clock, 0);
    }
    for (const topic of this.sizes.keys()) if (!state.topics.has(topic)) this.sizes.delete(topic);
    return { backlogs, copyBytes };
  }

  private *addQueue(
    topics: Map<string, TopicSurvey>,
    queue: Queue,
    before: number,
    scope: Scope,
  ): Task<void> {
    const { context } = this;
    const { topic, id } = queue;
    const [needed, isOld] = [neededFrom(context, queue), hasMessageBefore(queue, before)];
    const { young, parts = [] } = isOld ? yield* findExpiring(context, queue, before) : {};
    const storedEnd = isOld ? (young?.offset ?? queue.end) : queue.first;
    const end = scope === "stored" ? storedEnd : (parts.at(-1)?.to ?? queue.first);
    const found: TopicSurvey = topics.get(topic) ?? { messagesByGroup: new Map(), needed: [], expiring: 0 };
    for (const group of waitersFor(context, topic)) {
      const open =
        context.state.deliveries.of(group, topic)?.open.countBefore({ queue: id, offset: end }) ?? 0;
      const count = open + countUndelivered(context.state, group, queue, end);
      if (count > 0) found.messagesByGroup.set(group, (found.messagesByGroup.get(group) ?? 0) + count);
    }
    if (needed < end) found.needed.push({ queue, from: needed, to: end });
    found.expiring += countOf(partsFrom(parts, needed));
    if (found.messagesByGroup.size > 0 || found.expiring > 0) topics.set(topic, found);
  }

  /** Samples a backlog again only once it has doubled or halved. */
  private *meanBytesOf(topic: string, parts: readonly Part[]): Task<number> {
    const { state, log } = this.context;
    const [count, known] = [countOf(parts), this.sizes.get(topic)];
    if (known !== undefined && count < 2 * known.count && known.count < 2 * count) return known.meanBytes;
    const samples = Math.min(count, samplesMax);
    const sizes: number[] = [];
    for (let sample = 0; sample < samples; sample++) {
      const { queue, from } = startingAt(parts, Math.floor(((sample + 0.5) * count) / samples));
      const entry = yield* entryAt(this.context, queue, from, state.position + 1);
      const [message] = entry === undefined ? [] : yield* log.messages([entry.location], 1);
      if (message !== undefined) sizes.push(message.length);
    }
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    const meanBytes = entryOverheadBytes + Math.round(bytes / Math.max(1, sizes.length));
    if (sizes.length > 0) this.sizes.set(topic, { meanBytes, count });
    return meanBytes;
  }
}
