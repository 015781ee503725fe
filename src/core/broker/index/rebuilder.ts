import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { type Micros, mebibyte, millisecond, second } from "../../base/units.ts";
import type { LogHistory } from "../../commitlog/log-history.ts";
import type { Timer } from "../../io/clock.ts";
import { pause } from "../../io/pause.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import type { BrokerContext } from "../context.ts";
import type { Messages } from "../raft-log.ts";
import { BrokerState } from "../state/broker-state.ts";
import { queueOfKey } from "../state/queues.ts";
import type { Span } from "./run.ts";
import type { RunBuilder } from "./run-builder.ts";
import { IndexScrubber } from "./scrubber.ts";

const checkInterval: Micros = second;
const flushWait: Micros = 20 * millisecond;
/** The part of a legacy commit log that is indexed in one step. */
const legacyStepBytes = mebibyte / 4;
/**
 * Every search of a topic reads the messages that were unreadable when they were indexed. A pause after a failed read
 * keeps them few in a short outage. The pauses are limited, because consumers may be waiting for later messages.
 */
const readPausesMax = 30;

/**
 * Fills the gaps in a broker's index, while the broker serves. Whether and where an entry enqueues a message
 * depends on the state, so a second state machine replays the log from the last snapshot before the gap.
 */
export class IndexRebuilder {
  private readonly context: BrokerContext;
  private timer: Timer | undefined;
  private readonly task: PeriodicTask;
  private readonly scrubber = new IndexScrubber();
  private wasIncomplete = false;
  private readPauses = 0;

  constructor(context: BrokerContext) {
    this.context = context;
    this.task = new PeriodicTask(context, {
      name: "index-rebuild",
      round: () => this.fillAll(),
      next: () => undefined,
    });
  }

  start(): void {
    const { clock, state } = this.context;
    this.timer = clock.at(clock.monotonic() + checkInterval, () => this.start());
    state.index.retry();
    this.scrubber.step(state.index.files);
    if (this.task.isRunning) return;
    const isIncomplete = this.gaps.length > 0;
    if (isIncomplete !== this.wasIncomplete)
      this.context.warn(
        isIncomplete
          ? "The message index is incomplete; building it from the log."
          : "The message index is complete.",
      );
    this.wasIncomplete = isIncomplete;
    if (!isIncomplete) state.formerQueues = undefined;
    this.task.run();
  }

  stop(): void {
    this.task.stop();
    this.timer?.cancel();
    this.timer = undefined;
  }

  /** The retained messages that the index lacks: those of a legacy master, and those in the log. */
  get gaps(): readonly Span[] {
    const { state, log } = this.context;
    const { index, expired, position, firstCommitLogOffset } = state;
    return [
      ...index.gaps({ from: expired, to: firstCommitLogOffset - 1 }),
      ...index.gaps({ from: Math.max(expired, log.firstRetained), to: position }),
    ];
  }

  /** Newest first, since consumers mostly need recent messages. */
  private *fillAll(): Task<void> {
    const { state, events } = this.context;
    for (const gap of this.gaps.toReversed()) {
      events?.emit({ action: "rebuilds its index", about: [], values: { ...gap } });
      const isLegacy = gap.from < state.firstCommitLogOffset;
      yield* this.task.attempt(isLegacy ? this.fillFromLegacyLog(gap) : this.fillFromLog(gap));
    }
  }

  private get history(): LogHistory {
    const { history } = this.context.log;
    if (history === undefined || this.timer === undefined)
      throw new LogError("stopping", "the broker is stopping");
    return history;
  }

  /** A state as it was before the group's first entry. */
  private blankState(): BrokerState {
    const { firstCommitLogOffset, capacity, imported } = this.context.state;
    return Object.assign(new BrokerState(firstCommitLogOffset, capacity), { imported });
  }

  private *fillFromLog({ from, to }: Span): Task<void> {
    const { state } = this.context;
    const base = state.firstCommitLogOffset;
    const { startingPoints } = this.history;
    const start = startingPoints.findLast((index) => base + index < from) ?? startingPoints[0];
    // The node is fetching the retained entries and their base snapshot. Its status reports that.
    if (start === undefined || base + start >= to) return;
    const replica = this.blankState();
    if (start >= 0) replica.restore(yield* this.history.snapshotAt(start), start);
    const builder = state.index.builderFrom(Math.max(from, base + start + 1));
    replica.records = builder;
    try {
      for (let next = start + 1; base + next <= to && state.expired <= to;) {
        yield* this.keepPace();
        const { commands, last } = yield* this.history.read(next, to - base);
        for (const command of commands) replica.apply(command);
        builder.reached(base + last);
        next = last + 1;
      }
    } finally {
      builder.seal();
    }
  }

  /** The imported state has the queues. The keys are in the messages, so those are read too. */
  private *fillFromLegacyLog({ from, to }: Span): Task<void> {
    const { state } = this.context;
    const imported = this.blankState();
    imported.initialize();
    if (state.imported === undefined)
      throw new LogError("unavailable", "the imported state is not available");
    const builder = state.index.builderFrom(from);
    for (let next = from; next <= to && state.expired <= to; next = builder.buffer.to + 1) {
      yield* this.keepPace();
      yield* this.indexLegacyStep(imported, builder, { from: next, to });
    }
    builder.seal();
  }

  private *indexLegacyStep(imported: BrokerState, builder: RunBuilder, { from, to }: Span): Task<void> {
    const queues = [...(imported.formatOne?.queues ?? [])].map(([key, queue]) => {
      const offset = queue.queueOffsetAt(from);
      return { key, queue, offset, next: queue.at(offset)?.commitLogOffset ?? to };
    });
    const last = Math.min(
      to,
      queues.reduce((least, { next }) => Math.min(least, next), to) + legacyStepBytes,
    );
    const found = queues.flatMap(({ key, queue, offset }) => {
      const { topic, queue: id } = queueOfKey(key);
      return Array.from({ length: queue.queueOffsetAt(last + 1) - offset }, (_, at) => ({
        position: { topic: imported.queue(topic, id).topicId, queue: id, offset: offset + at },
        entry: queue.at(offset + at) as NonNullable<ReturnType<typeof queue.at>>,
      }));
    });
    while (found.length > 0) {
      const offsets = found.map(({ entry }) => entry.commitLogOffset);
      const messages = yield* this.readLegacy(offsets);
      for (const [at, { position, entry }] of found.splice(0, messages.length).entries())
        builder.enqueued(position, entry, messages[at]);
    }
    builder.reached(last);
  }

  private *readLegacy(offsets: readonly number[]): Task<Messages> {
    const { log, state, clock, warn } = this.context;
    const messages = yield* log.messages(offsets, mebibyte);
    const unreadable = offsets[messages.indexOf(undefined)];
    if (unreadable === undefined || unreadable < state.expired || this.readPauses === readPausesMax)
      return messages;
    this.readPauses += 1;
    warn(
      `The message at byte ${unreadable} of the imported commit log is unreadable. If reads and searches keep failing, copy its file from another broker of the group, and restart this broker.`,
    );
    yield* pause(clock, second);
    return messages;
  }

  /** Lets other work run, and waits while the index is behind with its writes. */
  private *keepPace(): Task<void> {
    const { clock, state } = this.context;
    yield* pause(clock, 0);
    while (state.index.isBehind && this.timer !== undefined) yield* pause(clock, flushWait);
    if (this.timer === undefined) throw new LogError("stopping", "the broker is stopping");
  }
}
