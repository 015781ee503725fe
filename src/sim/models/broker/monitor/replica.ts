import { required } from "../../../../core/base/assert.ts";
import { getU64 } from "../../../../core/base/bytes.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { Capacity } from "../../../../core/broker/capacity.ts";
import {
  aboutConsumerGroup,
  aboutLock,
  aboutMessage,
  aboutQueue,
  aboutSubscription,
  aboutTopic,
} from "../../../../core/broker/objects.ts";
import type { BrokerState } from "../../../../core/broker/state/broker-state.ts";
import type { ConsumerOffset } from "../../../../core/broker/state/entries.ts";
import {
  type Application,
  type DerivedFiles,
  type Command as Entry,
  type RetentionOutlook,
  snapshotChunkBytesMax,
} from "../../../../core/commitlog/application.ts";
import { aboutGroup, objectsOfCommand } from "../describe.ts";
import { type Command, readCommand } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { parse } from "../model/frames.ts";
import type { GroupConfig } from "../model/groups.ts";
import { type Message, sendKeyOf } from "../model/messages.ts";
import { type Outcome, retained, type StateModel } from "../model/state.ts";
import type { SeenGrant } from "./locks.ts";
import type { Fail } from "./violations.ts";

export interface Committed {
  readonly term: number;
  readonly body: Uint8Array;
  readonly command: Command;
  readonly outcome: Outcome;
}

/** What the monitors of all brokers of a run share. */
export interface History {
  readonly capacity: Capacity;
  readonly delayLevels: string;
  readonly groupConfig: GroupConfig;
  /** The commit log offset of index 0. */
  readonly base: number;
  /** The applied entries, by index, in log order. */
  readonly entries: Map<number, Committed>;
  /** The highest index that any broker has applied. */
  last: number;
  /** The commit log offset before which messages have expired, as of `last`. */
  expired: number;
  /** By commit log offset. */
  readonly messages: Map<number, Message>;
  /** The sends that were refused, by `sendKeyOf`. */
  readonly refused: Set<string>;
  /** When each transaction began to wait for a check, by "OFFSET CHECKS". */
  readonly waitingSince: Map<string, Micros>;
  /** By the key of the queue lock. */
  readonly seenGrants: Map<string, SeenGrant>;
  /** True time, at the speed of the brokers' clocks. */
  now(): Micros;
  initialModel(): StateModel;
  /** A state that only receives snapshots. */
  readonly spare: BrokerState;
}

/** Is called after the broker's state machine has handled the event. */
export interface ReplicaObserver {
  applied(): void;
  enqueued(topic: string): void;
  roleChanged(): void;
  /** Receives commit log offsets. */
  retentionAsked(starts: readonly number[], needed: number, oversizedBefore: number): void;
}

/** Entries between two comparisons of the whole state, and between the start and end of a trial snapshot. */
const compareEvery = 150;
const snapshotSpan = 25;

type View = { [object: string]: object };

function addOffsets(view: View, offsets: Iterable<ConsumerOffset>, kind = "offset"): void {
  for (const { group, topic, queue, offset } of offsets) {
    const object = aboutSubscription(group, topic);
    view[object] = { ...view[object], [`${kind} ${queue}`]: offset };
  }
}

function viewOfModel(model: StateModel): View {
  const oldest = [...model.queues.values()].flatMap(({ first, all }) => all[first]?.time ?? []);
  const view: View = {
    [aboutGroup]: {
      expired: model.expired,
      format: model.format,
      delayed: model.delayedCount,
      oldestAt: oldest.length > 0 ? Math.min(...oldest) : undefined,
      admitsTopics: model.admitsTopic(""),
      losses: Object.fromEntries(model.losses),
    },
  };
  for (const [name, topic] of model.topics) view[aboutTopic(name)] = topic;
  for (const queue of model.queues.values()) {
    const stored = retained(queue).map(({ message, time }) => ({
      commitLogOffset: message.commitLogOffset,
      storedAt: time,
    }));
    const none = { commitLogOffset: -1, storedAt: 0 };
    const extent = {
      first: queue.first,
      end: queue.all.length,
      oldest: stored[0] ?? none,
      newest: stored.at(-1) ?? none,
    };
    view[aboutQueue(queue.topic, queue.id)] = extent;
  }
  for (const { group, topic, next, open } of model.subscriptions.values())
    if (model.topics.has(topic))
      view[aboutSubscription(group, topic)] = {
        next,
        open: open.toSorted((a, b) => a.queue - b.queue || a.offset - b.offset),
      };
  addOffsets(view, model.offsets.values());
  // The resets that a deleted topic leaves have no offsets, and show in the responses to pulls.
  addOffsets(
    view,
    [...model.offsets.keys()].flatMap((key) => model.resets.get(key) ?? []),
    "reset",
  );
  for (const [name, settings] of model.groups.settings) view[aboutConsumerGroup(name)] = settings;
  // In format 2 the schedule is in the index, and shows in the releases.
  for (const [at, due] of model.format === 1 ? model.delayed : []) view[aboutMessage(at)] = { due };
  for (const [key, lock] of model.locks) if (lock.client !== undefined) view[aboutLock(key)] = lock;
  for (const [at, pending] of model.transactions.pending) view[aboutMessage(at)] = pending;
  return view;
}

function viewOfState(state: BrokerState): View {
  const { expired, format, delayedCount: delayed, oldestAt } = state;
  const losses = Object.fromEntries(
    Array.from(state.expiredCounts.all(), ({ group, topic, count }) => [`${group}/${topic}`, count]),
  );
  const view: View = {
    [aboutGroup]: { expired, format, delayed, oldestAt, admitsTopics: state.admitsTopic(""), losses },
  };
  for (const [name, topic] of state.topics) {
    view[aboutTopic(name)] = topic;
    for (const group of state.readers.groupsOf(name).keys()) {
      const progress = state.deliveries.of(group, name);
      if (progress !== undefined)
        view[aboutSubscription(group, name)] = { next: progress.next, open: [...progress.open.values()] };
    }
  }
  for (const { topic, id, first, end, oldest, newest } of state.queues.all())
    view[aboutQueue(topic, id)] = { first, end, oldest, newest };
  addOffsets(view, state.positions());
  const resets = [...state.positions()].filter((one) => state.groups.pendingReset(one) === one.offset);
  addOffsets(view, resets, "reset");
  for (const [name, settings] of state.groups.settings) view[aboutConsumerGroup(name)] = settings;
  for (const [at, due] of state.formatOne?.schedule.save() ?? []) view[aboutMessage(at)] = { due };
  for (const [key, grant] of state.locks.grants) view[aboutLock(key)] = grant;
  for (const [at, pending] of state.transactions.pending.entries()) view[aboutMessage(at)] = pending;
  return view;
}

function readOutcome({ kind }: Command, bytes: Uint8Array): Outcome {
  if (kind === "take") return parse(bytes);
  if (kind === "acknowledgements") return Array.from(bytes, (byte) => byte === 1);
  if (kind === "receipt" || kind === "discard") return bytes[0] === 1;
  if (kind === "topic" && bytes.length > 0) return "stale";
  if (kind !== "message") return undefined;
  return bytes.length === 8
    ? getU64(bytes, 0)
    : ([undefined, "no-topic", "stale", "misplaced"] as const)[bytes[0] ?? 0];
}

/** Runs the model beside one broker's state machine, and compares the two. */
export class ReplicaModel implements Application {
  model: StateModel;
  /** The index of the last applied entry. */
  applied = -1;
  /** Set once recovery is over. A snapshot that is restored later comes from a peer. */
  isRunning = false;
  hasSkippedEntries = false;
  private readonly state: BrokerState;
  private readonly history: History;
  private readonly fail: Fail;
  private readonly observer: ReplicaObserver;
  private count = 0;
  /** A snapshot that is read only after further entries have been applied. */
  private trial:
    | { readonly chunks: Iterator<Uint8Array>; readonly index: number; readonly since: number[] }
    | undefined;
  /** The snapshot that the node is writing. A state writes one at a time. */
  private writing: Iterator<Uint8Array> | undefined;

  constructor(state: BrokerState, history: History, fail: Fail, observer: ReplicaObserver) {
    this.state = state;
    this.history = history;
    this.fail = fail;
    this.observer = observer;
    this.model = history.initialModel();
  }

  apply(entry: Entry): Uint8Array {
    const { history } = this;
    const { index, term, body } = entry;
    const known = history.entries.get(index);
    const command = known?.command ?? readCommand(body);
    const outcome = this.model.apply(history.base + index, command);
    if (known === undefined) this.record(index, { term, body: body.slice(), command, outcome });
    this.applied = index;
    const bytes = this.state.apply(entry);
    this.checkOutcome("broker-state", index, bytes);
    this.observer.applied();
    if (
      command.kind === "message" &&
      (command.note.due ?? command.note.half ?? command.note.carries) === undefined &&
      typeof outcome === "number"
    )
      this.observer.enqueued(command.message.topic);
    this.count += 1;
    if (this.trial?.since.push(index) === snapshotSpan) this.finishTrial(this.trial);
    if (this.count % compareEvery === 0 && known === undefined && this.writing === undefined) {
      this.compare();
      this.trial = { chunks: this.state.snapshot(), index, since: [] };
    }
    return bytes;
  }

  private record(index: number, committed: Committed): void {
    const { history } = this;
    const { command } = committed;
    history.entries.set(index, committed);
    history.last = index;
    history.expired = this.model.expired;
    for (const [offset, checks] of command.kind === "checks" ? command.due : []) {
      const key = `${offset} ${checks + 1}`;
      if (!history.waitingSince.has(key)) history.waitingSince.set(key, history.now());
    }
    if (command.kind !== "message") return;
    const commitLogOffset = history.base + index;
    if (command.note.half !== undefined) history.waitingSince.set(`${commitLogOffset} 0`, history.now());
    history.messages.set(commitLogOffset, { ...command.message, commitLogOffset });
    if (history.refused.has(sendKeyOf(command.message) ?? ""))
      this.fail(
        "broker-entry",
        objectsOfCommand(command),
        `entry ${index} stores a message that was refused`,
      );
  }

  private committed(index: number): Committed {
    return required(this.history.entries.get(index), "an applied entry is in the history");
  }

  private checkOutcome(checker: "broker-state" | "broker-snapshot", index: number, bytes: Uint8Array): void {
    const { command, outcome } = this.committed(index);
    const problem = difference("outcome", readOutcome(command, bytes), outcome);
    if (problem !== undefined)
      this.fail(checker, objectsOfCommand(command), `at entry ${index} (${command.kind}), ${problem}`);
  }

  private finishTrial({ chunks, index, since }: NonNullable<ReplicaModel["trial"]>): void {
    const { spare } = this.history;
    const parts = [...{ [Symbol.iterator]: () => chunks }];
    if (parts.some(({ length }) => length > snapshotChunkBytesMax))
      this.fail("broker-snapshot", [aboutGroup], "a chunk of a snapshot is too large");
    spare.restore(parts, index);
    for (const next of since)
      this.checkOutcome("broker-snapshot", next, spare.apply({ index: next, ...this.committed(next) }));
    this.compare();
    this.compare(spare, "broker-snapshot");
    this.trial = undefined;
  }

  compare(
    state: BrokerState = this.state,
    checker: "broker-state" | "broker-snapshot" = "broker-state",
  ): void {
    state.initialize();
    const [actual, expected] = [viewOfState(state), viewOfModel(this.model)];
    for (const object of Object.keys({ ...expected, ...actual })) {
      const problem = difference("state", actual[object], expected[object]);
      if (problem !== undefined)
        return this.fail(checker, [object], `after entry ${this.applied}, ${problem}`);
    }
  }

  get derived(): DerivedFiles {
    return this.state.derived;
  }

  snapshot(): Iterator<Uint8Array> {
    if (this.trial !== undefined) this.finishTrial(this.trial);
    const chunks = this.state.snapshot();
    this.writing = chunks;
    const ended = (result: IteratorResult<Uint8Array>): IteratorResult<Uint8Array> => {
      if (result.done === true && this.writing === chunks) this.writing = undefined;
      return result;
    };
    return {
      next: () => ended(chunks.next()),
      return: () => ended(chunks.return?.() ?? { done: true, value: undefined }),
    };
  }

  restore(chunks: Iterable<Uint8Array>, last = -1): void {
    this.hasSkippedEntries ||= this.isRunning;
    this.trial?.chunks.return?.();
    this.trial = undefined;
    this.model = this.history.initialModel();
    for (const [index, { command }] of this.history.entries) {
      if (index > last) break;
      this.model.apply(this.history.base + index, command);
      this.applied = index;
    }
    this.state.restore(chunks, last);
    this.compare(this.state, "broker-snapshot");
  }

  neededFrom(starts: readonly number[], outlook: RetentionOutlook): number {
    const needed = this.state.neededFrom(starts, outlook);
    this.observer.retentionAsked(
      starts.map((index) => this.history.base + index),
      this.history.base + needed,
      outlook.oversizedBefore && this.history.base + outlook.oversizedBefore,
    );
    return needed;
  }

  roleChanged(): void {
    this.state.roleChanged();
    this.observer.roleChanged();
  }
}
