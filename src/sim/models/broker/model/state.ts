import type { Capacity } from "../../../../core/broker/capacity.ts";
import type { Letter } from "../../../../core/broker/state/dead-letter-states.ts";
import type { Sweep } from "../../../../core/broker/state/delayed-messages.ts";
import type { Receipt } from "../../../../core/broker/state/deliveries.ts";
import type {
  Carried,
  ConsumerOffset,
  GroupStart,
  MessageNote,
  OffsetCommit,
  ReceiptChange,
  ResolvedLetter,
  Topic,
  TopicUpdate,
  Trim,
} from "../../../../core/broker/state/entries.ts";
import type { GroupDeletion, OffsetReset } from "../../../../core/broker/state/group-state.ts";
import type { Delivery } from "../../../../core/broker/state/open-deliveries.ts";
import type { QueueStart } from "../../../../core/broker/state/queues.ts";
import type { Adoption, Scan, Take } from "../../../../core/broker/state/takes.ts";
import { type Command, plainTopic } from "./commands.ts";
import { GroupTable } from "./groups.ts";
import { hash, type Message, type MessageFilter, selects } from "./messages.ts";
import { isMisplaced, isRemapped, isUnsafe } from "./placement.ts";
import { TransactionsModel } from "./transactions.ts";
import { groupsOf, undeliveredFrom, wouldLose } from "./unfinished.ts";

export interface Queued {
  /** With both of its offsets. */
  readonly message: Message;
  /** Its store time, or its predecessor's if that is later, by at most a second. */
  readonly time: number;
  readonly tag: number;
  readonly order: number;
  /** The format in which it was enqueued. */
  readonly format: number;
  /** In format 5: the latest entry that has carried it forward in its queue. */
  copy?: number;
  /** In format 5, of a retry or a dead letter: its first topic, if that existed. */
  origin?: string | undefined;
  /** In format 5: what an operator has done with a dead letter. */
  resolution?: string | undefined;
}

/** The entry from which a queue's message is read. */
export const locationOf = ({ copy, message }: Queued): number => copy ?? message.commitLogOffset;

export interface Queue {
  readonly topic: string;
  readonly id: number;
  first: number;
  /** By queue offset, including expired messages. */
  readonly all: Queued[];
}

/** A pop consumer group's progress on a topic. */
export interface Subscription {
  readonly group: string;
  readonly topic: string;
  readonly next: number[];
  /** In the order of their first delivery. */
  open: Delivery[];
  /** In format 5: the time of its latest take. */
  takenAt?: number;
}

/** Whether the next take would deliver it. */
export const isDue = ({ stage, until }: Delivery, now: number): boolean =>
  stage === undefined ? until <= now : stage === "ready";

/** A queue offset, a rejection, a take's deliveries, or whether receipts were valid. */
export type Outcome =
  | number
  | "no-topic"
  | "stale"
  | "misplaced"
  | readonly Delivery[]
  | boolean
  | readonly boolean[]
  | undefined;

export const receiptRange = 1e12;

export const retained = ({ first, all }: Queue): readonly Queued[] => all.slice(first);

/** The offset after the last message that is read from an entry before a commit log offset. */
const startAfter = (queue: Queue, before: number): number =>
  queue.first + 1 + retained(queue).findLastIndex((queued) => locationOf(queued) < before);

/** In format 5: whether a key of a topic has an open delivery that is not blocked, or with `orBlocked`, any. */
const isHeld = (
  holders: readonly (Subscription | undefined)[],
  topic: string,
  order: number | undefined,
  orBlocked = false,
): boolean =>
  holders.some((holder) =>
    holder?.open.some(
      (one) =>
        one.order === order &&
        (one.origin ?? holder.topic) === topic &&
        (orBlocked || one.stage !== "blocked"),
    ),
  );

/** The offsets of a queue that a take looks at. */
interface Window {
  readonly queue: Queue;
  readonly from: number;
  readonly end: number;
  readonly marks?: readonly number[];
}

/** One mark for each message of a scan. A negative one skips it. */
export const marksOf = ({ runs }: Pick<Scan, "runs">): readonly number[] =>
  runs.flatMap((count, at) => (at % 2 === 0 ? Array<number>(count).fill(runs[at + 1] ?? 0) : []));

const wholeOf = (queue: Queue, filter: MessageFilter): Window => ({
  queue,
  from: 0,
  end: queue.all.length,
  ...(filter !== "all" && { marks: queue.all.map(({ message }) => (selects(filter, message) ? 0 : -1)) }),
});

/** A scan gives the extent and, for an SQL filter, the skips. The tags and message groups are the model's own. */
function windowsOf(
  queues: readonly Queue[],
  { queue: id, offset, commitLogOffset, runs }: Scan,
): readonly Window[] {
  const queue = queues[id];
  if (
    queue === undefined ||
    offset < queue.first ||
    queue.all[offset]?.message.commitLogOffset !== commitLogOffset
  )
    return [];
  const marks = marksOf({ runs });
  return [{ queue, from: offset, end: offset + marks.length, marks }];
}

/** The last message of a queue, if it has this commit log offset. */
function windowOfLast(queue: Queue | undefined, commitLogOffset: number): readonly Window[] {
  if (queue?.all.at(-1)?.message.commitLogOffset !== commitLogOffset) return [];
  return [{ queue, from: queue.all.length - 1, end: queue.all.length }];
}

/** The reference model of a broker group's replicated state. It favors plain lists over speed. */
export class StateModel {
  readonly topics: Map<string, Topic> = new Map([["TBW102", { ...plainTopic("TBW102", 8), permission: 7 }]]);
  readonly queues: Map<string, Queue> = new Map();
  readonly offsets: Map<string, ConsumerOffset> = new Map();
  /** The offsets to which pull consumers are being sent, with the keys of `offsets`. */
  readonly resets: Map<string, ConsumerOffset> = new Map();
  readonly groups: GroupTable = new GroupTable();
  readonly subscriptions: Map<string, Subscription> = new Map();
  /** The delayed messages that were stored in format 5, and are therefore counted for their topics. */
  readonly countedDelays: Set<number> = new Set();
  /** Due times by commit log offset. */
  readonly delayed: Map<number, number> = new Map();
  format: 1 | 3 | 4 | 5 = 1;
  /** The entry that set each due time, the number of sweeps, and the count that the entries imply. */
  readonly scheduledBy: Map<number, number> = new Map();
  sweeps = 0;
  /** The latest copy of each delayed message, and the latest of them all. */
  readonly copies: Map<number, number> = new Map();
  lastCopy = -1;
  /** The commit log offsets at which each topic was deleted. */
  private readonly deletedAt = new Map<string, readonly number[]>();
  /** The last change that gave the message groups of each topic other queues. */
  readonly remappedAt: Map<string, number> = new Map();
  /** The last change of each queue lock, and its holder since then. */
  readonly locks: Map<string, { readonly client?: string; readonly version: number }> = new Map();
  private scheduledCount = 0;
  readonly transactions: TransactionsModel = new TransactionsModel();
  /** In format 5: the unfinished messages that have expired, by "GROUP/TOPIC". A topic without groups has "". */
  readonly losses: Map<string, number> = new Map();
  expired = 0;
  /** The number of entries that may have dropped messages from queues. */
  expiries = 0;
  private readonly deletions = new Map<string, number>();
  private readonly capacity: Capacity;

  constructor(capacity: Capacity) {
    this.capacity = capacity;
  }

  queue(topic: string, id: number): Queue {
    return this.queues.get(`${topic}/${id}`) ?? { topic, id, first: 0, all: [] };
  }

  readQueues(topic: string): readonly Queue[] {
    return Array.from({ length: this.topics.get(topic)?.readQueues ?? 0 }, (_, id) => this.queue(topic, id));
  }

  committed(group: string, topic: string, queue: number): number | undefined {
    return this.offsets.get(`${group}/${topic}/${queue}`)?.offset;
  }

  subscription(group: string, topic: string): Subscription | undefined {
    return this.subscriptions.get(`${group}/${topic}`);
  }

  /** How often a topic has been deleted. */
  generation(topic: string): number {
    return this.deletions.get(topic) ?? 0;
  }

  isDeletedAfter(topic: string, commitLogOffset: number): boolean {
    return this.deletedAt.get(topic)?.some((at) => at > commitLogOffset) === true;
  }

  /** Whether a waiting message belongs to a deleted topic. */
  isOrphan(id: number, { topic, properties }: Message): boolean {
    const first = topic.startsWith("%RETRY%") ? properties["RETRY_TOPIC"] : undefined;
    return [topic, first ?? topic].some((name) => this.isDeletedAfter(name, id));
  }

  /** What the receipts of a topic add to queue offsets. */
  receiptBase(topic: string): number {
    return (this.deletedAt.get(topic)?.length ?? 0) * receiptRange;
  }

  /** A message that a group can be given, and the entry from which it is read. */
  poppable({
    group,
    topic,
    queue,
    offset,
  }: Omit<Receipt, "attempt">): { readonly message: Message; readonly location: number } | undefined {
    const { first, all } = this.queue(topic, queue);
    const copy = this.subscription(group, topic)?.open.find(
      (open) => open.queue === queue && open.offset === offset,
    )?.copy;
    const queued = offset < first && copy === undefined ? undefined : all[offset];
    return queued && { message: queued.message, location: copy?.at ?? locationOf(queued) };
  }

  admitsTopic(name: string): boolean {
    if (this.topics.has(name)) return true;
    const tableBytes = [...this.topics.keys()].reduce((sum, { length }) => sum + 90 + 2 * length, 0);
    return this.topics.size < this.capacity.topicsMax && tableBytes < this.capacity.topicTableBytesMax;
  }

  get delayedCount(): number {
    return this.format === 1 ? this.delayed.size : this.scheduledCount;
  }

  apply(commitLogOffset: number, command: Command): Outcome {
    const outcome = this.execute(commitLogOffset, command);
    if (command.kind !== "message" || (command.note.settles ?? command.note.replays) !== undefined)
      this.unblock();
    return outcome;
  }

  /** Each key that has only blocked messages makes its first one ready. Retries come before the topic's own messages. */
  private unblock(): void {
    for (const isRetry of [true, false])
      for (const { group, topic: holder, open } of this.subscriptions.values()) {
        const blocked = open.filter(
          ({ stage, origin }) => stage === "blocked" && isRetry === (origin !== undefined),
        );
        const seen = new Set<string>();
        for (const one of blocked.sort((a, b) => a.offset - b.offset || a.queue - b.queue)) {
          const topic = one.origin ?? holder;
          if (seen.size === seen.add(`${topic}/${one.order}`).size) continue;
          const all = [this.subscription(group, topic), this.subscription(group, `%RETRY%${group}`)];
          if (isHeld(all, topic, one.order)) continue;
          open[open.indexOf(one)] = { ...one, stage: "ready", until: all[0]?.takenAt ?? 0 };
        }
      }
  }

  private execute(commitLogOffset: number, command: Command): Outcome {
    switch (command.kind) {
      case "message":
        if (command.note.carries === undefined && isMisplaced(this, command.message, command.note))
          return "misplaced";
        return this.store({ ...command.message, commitLogOffset }, command.note);
      case "take":
        return this.take(command.take, commitLogOffset);
      case "receipt":
        return this.settle(command.receipt);
      case "acknowledgements":
        return command.receipts.map((receipt) => this.settle(receipt));
      case "discard":
        return this.resolveAt(command.letter, "discarded");
      case "start":
        return void this.start(command.start);
      case "adoption":
        return void this.adopt(command.adoption);
      case "topic":
        return this.updateTopic(command.topic, commitLogOffset);
      case "offsets":
        return void this.commit(command.offsets);
      case "groups":
        return void this.groups.update(command.update, this.capacity.groupsMax);
      case "deleteGroup":
        return void this.deleteGroup(command.group);
      case "reset":
        return void this.reset(command.reset);
      case "deleteTopic":
        return void this.deleteTopic(command.name, commitLogOffset);
      case "trim":
        return void this.trim(command.trim);
      case "upgrade": {
        const inMemory = this.format === 1 ? this.delayed : [];
        if (command.format > this.format) this.format = command.format;
        for (const [at, due] of inMemory) this.schedule(at, due, commitLogOffset);
        return undefined;
      }
      case "postpone": {
        const { message, sweep, due } = command.postponement;
        if (this.unschedule(message, sweep) && due !== undefined)
          this.schedule(message, due, commitLogOffset);
        return undefined;
      }
      case "abort":
        for (const offset of command.offsets) this.transactions.decide(offset, command.decision);
        return undefined;
      case "checks":
        for (const [offset, checks] of command.due) this.transactions.count(offset, checks, command.nextAt);
        return undefined;
      case "locks":
        return void this.changeLocks(command, commitLogOffset);
      // The checker `queue-outage` observes their effect at the clients.
      case "peers":
      case "barrier":
        return undefined;
    }
  }

  commit(offsets: readonly OffsetCommit[]): void {
    for (const one of offsets) {
      const key = `${one.group}/${one.topic}/${one.queue}`;
      if (!this.topics.has(one.topic)) continue;
      if (this.resets.get(key)?.offset === one.offset) this.resets.delete(key);
      if (this.resets.has(key)) continue;
      const advances = one.isProgress === true && one.offset >= (this.offsets.get(key)?.offset ?? 0);
      this.offsets.set(key, one);
      const [subscription, queue] = [
        this.subscription(one.group, one.topic),
        this.readQueues(one.topic)[one.queue],
      ];
      if (subscription === undefined || queue === undefined) continue;
      if (!advances) this.revive(one.group, queue, one.offset);
      // A consumer cannot have pulled an expired message.
      const first = one.isProgress ? queue.first : 0;
      const stays = ({ offset }: Delivery): boolean => offset < first || (advances && offset >= one.offset);
      subscription.open = subscription.open.filter((open) => open.queue !== queue.id || stays(open));
      for (let id = 0; id < queue.id; id++) subscription.next[id] ??= 0;
      subscription.next[queue.id] = Math.max(
        Math.min(one.offset, queue.all.length),
        advances ? (subscription.next[queue.id] ?? 0) : first,
      );
    }
  }

  /** The topics on which a group has offsets or deliveries. */
  topicsOf(group: string): readonly string[] {
    const all = [...this.offsets.values(), ...this.subscriptions.values()];
    return [...new Set(all.filter((one) => one.group === group).map(({ topic }) => topic))];
  }

  private reset({ offsets, redirects }: OffsetReset): void {
    for (const wanted of offsets.filter(({ topic }) => this.topics.has(topic))) {
      const { group, topic, queue } = wanted;
      const one = { ...wanted, offset: Math.min(wanted.offset, this.queue(topic, queue).all.length) };
      this.resets.delete(`${group}/${topic}/${queue}`);
      this.commit([one]);
      if (redirects) this.resets.set(`${group}/${topic}/${queue}`, one);
    }
  }

  private deleteGroup({ name, cleansOffsets }: GroupDeletion): void {
    this.groups.delete(name);
    if (cleansOffsets) for (const queue of this.readQueues(`%DLQ%${name}`)) this.revive(name, queue, 0);
    for (const topic of cleansOffsets ? this.topicsOf(name) : []) this.losses.delete(`${name}/${topic}`);
    for (const table of cleansOffsets ? [this.offsets, this.resets, this.subscriptions] : [])
      for (const [key, { group }] of table) if (group === name) table.delete(key);
  }

  private start({ group, topic, offsets, seenAt }: GroupStart): void {
    if (!this.topics.has(topic) || this.topicsOf(group).includes(topic)) return;
    const { next } = this.subscribe(group, topic);
    if (!this.isDeletedAfter(topic, seenAt)) for (const id of next.keys()) next[id] = offsets[id] ?? 0;
  }

  /** The messages of a queue that a group has not been delivered. */
  undelivered(group: string, { topic, id, first, all }: Queue): readonly Queued[] {
    return all.slice(
      Math.max(first, this.subscription(group, topic)?.next[id] ?? this.committed(group, topic, id) ?? 0),
    );
  }

  deadLetters(group: string): readonly Queued[] {
    const topic = `%DLQ%${group}`;
    const open = this.subscription(group, topic)?.open ?? [];
    return [
      ...open.flatMap(({ queue, offset }) => this.queue(topic, queue).all[offset] ?? []),
      ...this.readQueues(topic).flatMap((queue) => this.undelivered(group, queue)),
    ].filter(({ resolution }) => resolution === undefined);
  }

  stateOfLetter({ group, queue, offset }: Letter): string {
    const letter = this.queue(`%DLQ%${group}`, queue).all[offset];
    if (letter !== undefined && this.deadLetters(group).includes(letter)) return "dead";
    return letter?.resolution ?? "consumed";
  }

  private resolveAt(letter: ResolvedLetter, resolution: string): boolean {
    const topic = `%DLQ%${letter.group}`;
    if (this.isDeletedAfter(topic, letter.id) || this.stateOfLetter(letter) !== "dead") return false;
    const subscription = this.subscribe(letter.group, topic);
    subscription.open = subscription.open.filter(
      ({ queue, offset }) => queue !== letter.queue || offset !== letter.offset,
    );
    this.resolve(letter, resolution);
    return true;
  }

  private resolve({ group, queue, offset }: Letter, resolution: string): void {
    const { first, all } = this.queue(`%DLQ%${group}`, queue);
    if (offset >= first) (all[offset] as Queued).resolution = resolution;
    this.skipResolved(group);
  }

  private skipResolved(group: string): void {
    const { topic, next } = this.subscribe(group, `%DLQ%${group}`);
    for (const queue of this.readQueues(topic))
      for (const { resolution, message } of this.undelivered(group, queue)) {
        if (resolution === undefined) break;
        next[queue.id] = message.queueOffset + 1;
      }
  }

  private revive(group: string, { topic, all }: Queue, from: number): void {
    if (topic === `%DLQ%${group}`) for (const letter of all.slice(from)) letter.resolution = undefined;
  }

  private changeLocks({ client, drops, takes }: Command & { readonly kind: "locks" }, at: number): void {
    for (const [key, version] of drops)
      if (this.locks.get(key)?.version === version) this.locks.set(key, { version: at });
    for (const [key, version] of takes) {
      const lock = this.locks.get(key);
      if (lock?.client === undefined || lock.version === version)
        this.locks.set(key, { client, version: at });
    }
  }

  private updateTopic({ isForced, ifAbsent, ...topic }: TopicUpdate, at: number): Outcome {
    const { name } = topic;
    const former = this.topics.get(name);
    if (former !== undefined && (ifAbsent || (!isForced && isUnsafe(this, topic)))) return "stale";
    if (former !== undefined && isRemapped(former, topic)) this.remappedAt.set(name, at);
    const isMixed = former?.mixesHashes ?? (former === undefined && this.format >= 5);
    this.topics.set(name, { ...topic, ...(isMixed && { mixesHashes: true }) });
    // Groups start at the beginning of an added queue.
    for (const { id: queue, first: offset } of this.readQueues(name).slice(former?.readQueues ?? Infinity))
      for (const { group, topic: read } of [...this.offsets.values(), ...this.subscriptions.values()])
        if (read === name && this.committed(group, name, queue) === undefined)
          this.offsets.set(`${group}/${name}/${queue}`, { group, topic: name, queue, offset });
    return undefined;
  }

  private deleteTopic(name: string, at: number): void {
    this.remappedAt.delete(name);
    for (const key of this.losses.keys()) if (key.endsWith(`/${name}`)) this.losses.delete(key);
    if (this.topics.delete(name)) this.deletedAt.set(name, [...(this.deletedAt.get(name) ?? []), at]);
    this.deletions.set(name, this.generation(name) + 1);
    for (const [key, position] of this.offsets) {
      if (position.topic !== name) continue;
      this.resets.set(key, { ...position, offset: 0 });
    }
    for (const table of [this.queues, this.offsets, this.subscriptions])
      for (const [key, { topic }] of table) if (topic === name) table.delete(key);
  }

  private expire(before: number): void {
    this.expired = before;
    this.expiries += 1;
    for (const queue of this.queues.values()) queue.first = startAfter(queue, before);
    for (const at of this.delayed.keys())
      if ((this.scheduledBy.get(at) ?? at) < before) this.delayed.delete(at);
  }

  private lose(group: string, topic: string, count: number): void {
    const key = `${group}/${topic}`;
    if (this.format >= 5 && count > 0) this.losses.set(key, (this.losses.get(key) ?? 0) + count);
  }

  /**
   * The entry says which queues are trimmed. Where each then starts, the model works out itself, except that copies
   * which were written together expire together, so that the entry may drop more of those.
   */
  private trimQueue({ topic, queue: id, first, oldest, isSystemTopic }: QueueStart, trim: Trim): void {
    const [queue, { before, keepsUnfinished }] = [this.queue(topic, id), trim];
    const isOld = (queued: Queued | undefined): boolean =>
      (queued?.message.commitLogOffset ?? before) < before;
    if (!isOld(queue.all[queue.first]) || (oldest === undefined && first !== queue.all.length)) return;
    const own = startAfter(queue, before);
    const last = queue.all[first - 1];
    const start = last?.copy !== undefined && isOld(last) ? Math.max(own, first) : own;
    if (start <= queue.first || (keepsUnfinished && wouldLose(this, queue, start, before))) return;
    const groups = groupsOf(this, topic);
    for (const group of groups) this.lose(group, topic, start - undeliveredFrom(this, group, queue));
    if (groups.length === 0 && !keepsUnfinished && !isSystemTopic) this.lose("", topic, start - queue.first);
    queue.first = start;
    // A mark is kept with those of its 1,024 neighbours, for as long as the queue has any of them.
    const unmarked = start === queue.all.length ? start : start - (start % 1_024);
    for (const queued of /^%(RETRY|DLQ)%/.test(topic) ? queue.all.slice(0, unmarked) : [])
      queued.origin = queued.resolution = undefined;
  }

  private trim(trim: Trim): void {
    const { before, queues, lost } = trim;
    this.expiries += 1;
    for (const start of queues) this.trimQueue(start, trim);
    if (lost === undefined || before <= this.expired) return;
    this.scheduledCount = Math.max(0, this.scheduledCount - lost);
    for (const name of this.deletedAt.keys()) {
      if (this.topics.has(name) || this.isDeletedAfter(name, before - 1)) continue;
      this.deletedAt.delete(name);
      for (const [key, { topic }] of this.resets) if (topic === name) this.resets.delete(key);
    }
    for (const one of this.subscriptions.values()) {
      const kept = one.open.filter(
        ({ queue, offset, until, copy, stage }) =>
          offset >= this.queue(one.topic, queue).first ||
          (stage === undefined && until !== (copy?.lapsedAt ?? 0)) ||
          (copy?.at ?? -1) >= before,
      );
      this.lose(one.group, one.topic, one.open.length - kept.length);
      one.open = kept;
    }
    this.expire(before);
  }

  private schedule(message: number, due: number, entry: number): void {
    this.delayed.set(message, due);
    this.scheduledBy.set(message, entry);
    this.scheduledCount += 1;
  }

  /** A message is released at most once, whatever its entry claims. */
  private unschedule(message: number, sweep: Sweep | undefined): boolean {
    if (sweep?.sequence !== this.sweeps || sweep.upTo < this.lastCopy || !this.delayed.delete(message))
      return false;
    this.sweeps += 1;
    this.scheduledCount = Math.max(0, this.scheduledCount - 1);
    return true;
  }

  private carry(message: Message, carried: Carried): Outcome {
    const { id } = carried;
    const { topic, queue, commitLogOffset: at } = message;
    if (carried.kind === "queued") {
      const { first, all } = this.queue(topic, queue);
      const queued = carried.offset < first ? undefined : all[carried.offset];
      if (queued?.message.commitLogOffset !== id) return "stale";
      queued.copy = at;
      return 0;
    }
    if (carried.kind === "popped" ? this.isDeletedAfter(topic, id) : this.isOrphan(id, message))
      return "no-topic";
    if (carried.kind === "popped") {
      const { group, offset, lapsedAt } = carried;
      const open = this.subscription(group, topic)?.open ?? [];
      const delivery = open.find((other) => other.queue === queue && other.offset === offset);
      if (delivery === undefined) return "stale";
      open[open.indexOf(delivery)] = {
        ...delivery,
        copy: { id, at, ...(lapsedAt !== undefined && { lapsedAt }) },
      };
    } else if (carried.kind === "half") {
      const transaction = this.transactions.pending.get(id);
      if (transaction === undefined) return "stale";
      transaction.copy = at;
    } else {
      if (carried.sweeps !== this.sweeps || this.delayed.get(id) !== carried.due) return "stale";
      this.copies.set(id, at);
      this.scheduledBy.set(id, at);
      this.lastCopy = at;
    }
    return 0;
  }

  private store(
    message: Message,
    { queues, due, released, sweep, settles, replays, half, commits, discards, carries }: MessageNote,
  ): Outcome {
    if (carries !== undefined) return this.carry(message, carries);
    const isOrphan = this.isOrphan(released ?? commits ?? message.commitLogOffset, message);
    const decides = commits ?? discards;
    const decision =
      commits !== undefined && this.topics.has(message.topic) && !isOrphan ? "committed" : "discarded";
    if (decides !== undefined && !this.transactions.decide(decides, decision)) return "stale";
    if (released !== undefined && !this.unschedule(released, sweep)) return "stale";
    if (isOrphan) return "no-topic";
    if (!this.topics.has(message.topic)) {
      if (queues === undefined) return "no-topic";
      this.topics.set(message.topic, plainTopic(message.topic, queues));
    }
    if (settles !== undefined && !this.settle(settles)) return "stale";
    if (
      this.format >= 5 &&
      settles?.topic === `%DLQ%${settles?.group}` &&
      message.topic.startsWith("%RETRY%")
    )
      this.resolve(settles, "replayed");
    if (replays !== undefined && !this.resolveAt(replays, "replayed")) return "stale";
    if (half !== undefined) {
      this.transactions.begin(message.commitLogOffset, { ...half, topic: message.topic, checks: 0 });
      return 0;
    }
    if (due === undefined) return this.enqueue(message);
    if (this.format >= 5) this.countedDelays.add(message.commitLogOffset);
    this.schedule(message.commitLogOffset, due, message.commitLogOffset);
    return 0;
  }

  /** @returns the message's queue offset. */
  enqueue(message: Message): number {
    const queue = this.queue(message.topic, message.queue);
    this.queues.set(`${queue.topic}/${queue.id}`, queue);
    const queueOffset = queue.all.length;
    const previous = queueOffset > queue.first ? queue.all.at(-1) : undefined;
    const setBackMs = Math.max(0, (previous?.time ?? 0) - message.storedAt);
    const origin = /^%(RETRY|DLQ)%/.test(message.topic) ? message.properties["RETRY_TOPIC"] : undefined;
    queue.all.push({
      origin: this.format >= 5 && this.topics.has(origin ?? "") ? origin : undefined,
      message: { ...message, queueOffset },
      time: message.storedAt + (setBackMs > 1_000 ? 0 : setBackMs),
      tag: hash(message.properties["TAGS"]),
      order: hash(message.properties["__SHARDINGKEY"]),
      format: this.format,
    });
    return queueOffset;
  }

  /** A group's first pop starts at its committed offsets. */
  subscribe(group: string, topic: string): Subscription {
    const subscription = this.subscription(group, topic) ?? {
      group,
      topic,
      next: this.readQueues(topic).map(({ id }) => this.committed(group, topic, id) ?? 0),
      open: [],
    };
    this.subscriptions.set(`${group}/${topic}`, subscription);
    return subscription;
  }

  private take(take: Take, position: number): readonly Delivery[] {
    const retryTopic = `%RETRY%${take.group}`;
    if (!this.topics.has(retryTopic)) this.topics.set(retryTopic, plainTopic(retryTopic, 1));
    const queues = this.readQueues(take.topic);
    for (const { id } of queues) this.resets.delete(`${take.group}/${take.topic}/${id}`);
    const windows =
      take.follows === undefined
        ? (take.scans ?? []).flatMap((one) => windowsOf(queues, one))
        : windowOfLast(queues[take.follows], position - 1);
    const subscription = this.subscribe(take.group, take.topic);
    if (this.format >= 5) subscription.takenAt = take.now;
    const taken = this.deliver(subscription, this.subscription(take.group, retryTopic), take, windows);
    if (take.topic !== `%DLQ%${take.group}`) return taken;
    const resolved = taken.filter(
      ({ queue, offset, origin }) =>
        origin === undefined && queues[queue]?.all[offset]?.resolution !== undefined,
    );
    for (const { queue, offset, attempt } of resolved)
      this.settle({ group: take.group, topic: take.topic, queue, offset, attempt });
    this.skipResolved(take.group);
    return taken.filter((one) => !resolved.includes(one));
  }

  /** The entry gives the extent. The attempts and origins are the model's own. */
  private adopt({ group, queue: id, offset: from, commitLogOffset, retries, openMax }: Adoption): void {
    const topic = `%RETRY%${group}`;
    const { first, all } = this.queue(topic, id);
    if (from < first || all[from]?.message.commitLogOffset !== commitLogOffset) return;
    const subscription = this.subscribe(group, topic);
    const { next, open } = subscription;
    for (const queue of this.readQueues(topic)) this.resets.delete(`${group}/${topic}/${queue.id}`);
    const start = Math.max(first, next[id] ?? 0);
    if (start < from) return;
    const adopted = all.slice(start, from + retries.length).slice(0, Math.max(0, openMax - open.length));
    for (const { queueOffset: offset, reconsumed: attempt, properties } of adopted.map(
      ({ message }) => message,
    )) {
      const origin = properties["RETRY_TOPIC"];
      const retry = { queue: id, offset, attempt, until: 0, ...(origin !== undefined && { origin }) };
      const order = hash(properties["__SHARDINGKEY"]);
      if (this.format < 5 || origin === undefined || order === 0) open.push(retry);
      else if (isHeld([this.subscription(group, origin), subscription], origin, order))
        open.push({ ...retry, order, stage: "blocked" });
      else open.push({ ...retry, order });
    }
    while (next.length < id) next.push(0);
    next[id] = start + adopted.length;
  }

  /** The open deliveries that pops of a topic repeat. */
  repeatable(group: string, topic: string): readonly Delivery[] {
    const retries = this.subscription(group, `%RETRY%${group}`);
    const adopted = retries?.topic === topic ? [] : (retries?.open ?? []);
    return [
      ...(this.subscription(group, topic)?.open ?? []),
      ...adopted.filter(({ origin }) => origin === topic),
    ];
  }

  /** Whether pops with a filter would receive more than `count` messages. `only` names a queue, whose new messages alone count. */
  canDeliverMore(
    count: number,
    {
      group,
      topic,
      now,
      only,
      openMax,
      filter = "all",
    }: { group: string; topic: string; now: number; only?: number; openMax: number; filter?: MessageFilter },
  ): boolean {
    const { next, open } = this.subscription(group, topic) ?? {
      next: this.readQueues(topic).map(({ id }) => this.committed(group, topic, id) ?? 0),
      open: [],
    };
    const copyOf = (deliveries: readonly Delivery[]): Delivery[] =>
      deliveries.map((one) => {
        if (only === undefined || one.stage !== "ready") return one;
        const { stage: _, ...leased } = one;
        return leased;
      });
    const copy = { group, topic, next: [...next], open: copyOf(open) };
    const queues = this.readQueues(topic).filter(({ id }) => id === (only ?? id));
    const take = {
      group,
      topic,
      now: only === undefined ? now : -1,
      countMax: count + 1,
      invisibleMs: 0,
      openMax,
    };
    const retries = this.subscription(group, `%RETRY%${group}`);
    return (
      this.deliver(
        copy,
        retries && { ...retries, open: copyOf(retries.open) },
        take,
        queues.map((queue) => wholeOf(queue, filter)),
      ).length > count
    );
  }

  /** @param retries the group's progress on its retry topic. */
  private deliver(
    subscription: Subscription,
    retries: Subscription | undefined,
    take: Take,
    windows: readonly Window[],
  ): readonly Delivery[] {
    const taken: Delivery[] = [];
    const adopted = retries === undefined || retries.topic === take.topic ? [] : [retries];
    if (take.prefersNew) this.deliverNew([subscription, ...adopted], take, windows, taken);
    const lapsed = [subscription, ...adopted].flatMap((holder) =>
      holder.open
        .filter((one) => isDue(one, take.now) && (holder === subscription || one.origin === take.topic))
        .map((one) => ({ holder, one })),
    );
    lapsed.sort(({ one: a }, { one: b }) => a.until - b.until || a.queue - b.queue || a.offset - b.offset);
    lapsed.length = Math.min(lapsed.length, take.countMax);
    for (const { holder, one } of lapsed) {
      if (taken.length >= take.countMax) break;
      if (taken.includes(one)) continue;
      const {
        copy,
        hasFailed: _,
        parking: __,
        stage: ___,
        popId: ____,
        ...delivery
      } = { ...one, attempt: one.attempt + 1, until: take.now + take.invisibleMs };
      const queue = this.queue(holder.topic, one.queue);
      const isGone = one.offset < queue.first && (copy === undefined || copy.at < this.expired);
      holder.open.splice(
        holder.open.indexOf(one),
        1,
        ...(isGone ? [] : [{ ...delivery, ...(copy && { copy }), ...(take.popId && { popId: take.popId }) }]),
      );
      if (!isGone) taken.push(delivery);
      // `canDeliverMore` tries a take on copies of the subscriptions.
      else if (holder === this.subscription(holder.group, holder.topic)) {
        this.lose(holder.group, holder.topic, 1);
        // Its key passes to a message that is blocked already, not to one that this take finds later.
        this.unblock();
      }
    }
    if (!take.prefersNew) this.deliverNew([subscription, ...adopted], take, windows, taken);
    return taken.map(({ popId: _, ...reported }) => reported);
  }

  /** @param holders the group's progress on the topic and, if it has any, on its retry topic. */
  private deliverNew(
    holders: readonly [Subscription, ...Subscription[]],
    { topic, countMax, now, invisibleMs, tags, popId, openMax = this.capacity.inFlightMax }: Take,
    windows: readonly Window[],
    taken: Delivery[],
  ): void {
    const until = now + invisibleMs;
    const [{ open, next }] = holders;
    const isFull = (): boolean =>
      open.length >= openMax && open.filter(({ stage }) => stage !== "blocked").length >= openMax;
    let skipsLeft = this.capacity.skippedMax;
    for (const { queue, from, end, marks } of windows) {
      const { id, first, all } = queue;
      let offset = Math.max(first, next[id] ?? 0);
      if (offset < from) continue;
      for (; taken.length < countMax && !isFull() && skipsLeft > 0; offset++) {
        const queued = all[offset];
        if (queued === undefined || offset >= end) break;
        const { tag, order } = queued;
        if (tags === undefined ? marks?.[offset - from] === -1 : !tags.includes(tag)) skipsLeft -= 1;
        else if (this.format < 5 && open.some((one) => one.queue === id && one.order === order)) break;
        else if (this.format >= 5 && isHeld(holders, topic, order, true)) {
          if (open.length >= openMax) break;
          open.push({ queue: id, offset, attempt: 0, until: 0, order, stage: "blocked" });
        } else {
          const delivery = {
            queue: id,
            offset,
            attempt: 1,
            until,
            ...(order !== 0 && { order }),
            ...(popId && { popId }),
          };
          open.push(delivery);
          taken.push(delivery);
        }
      }
      while (next.length < id) next.push(0);
      next[id] = offset;
    }
  }

  /** Acknowledges a delivery or, with `until`, changes its deadline. @returns false for a stale receipt. */
  private settle({
    group,
    topic,
    queue,
    offset,
    attempt,
    until,
    hasFailed,
    parking,
    popId,
  }: ReceiptChange): boolean {
    const open = this.subscription(group, topic)?.open ?? [];
    const at = open.findIndex(
      (one) => one.queue === queue && one.offset === offset && one.attempt === attempt,
    );
    const one = open[at];
    if (one === undefined || (until !== undefined && one.stage !== undefined)) return false;
    const { hasFailed: _, parking: __, popId: ___, ...kept } = one;
    const marks = { ...(hasFailed && { hasFailed }), ...(parking && { parking }), ...(popId && { popId }) };
    open.splice(at, 1, ...(until === undefined ? [] : [{ ...kept, until, ...marks }]));
    return true;
  }
}
