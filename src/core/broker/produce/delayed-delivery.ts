import { entryBodyBytesMax } from "../../base/entry.ts";
import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import type { BrokerContext } from "../context.ts";
import { asDelivered } from "../import/apache-import.ts";
import type { Scheduled } from "../index/run-builder.ts";
import { aboutMessage } from "../objects.ts";
import { decodeMessage, messageId, propertiesOf } from "../protocol/message.ts";
import type { BrokerLog } from "../raft-log.ts";
import type { Sweep } from "../state/delayed-messages.ts";
import { messageEntry, noteFor, postponeEntry } from "../state/entries.ts";

/** Maximum messages per release. */
const countMax = 512;
/** A message that cannot be released is postponed for this long, so that it does not block the others. */
const unreadableWaitMs = 1_000;
const tooLargeWaitMs = 3_600_000;

/** Moves delayed messages to their queues when they are due. */
export class DelayedDelivery {
  private readonly context: BrokerContext;
  /** No message is due before this time, in milliseconds since the Unix epoch. */
  private earliest = 0;

  constructor(context: BrokerContext) {
    this.context = context;
    context.state.scheduled = (due) => {
      this.earliest = Math.min(this.earliest, due);
    };
  }

  /** Call when the broker becomes the leader. */
  reset(): void {
    this.earliest = 0;
  }

  get nextDue(): number {
    return this.earliest;
  }

  private get now(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  /** Releases one batch of the messages that are due. @returns whether a batch was committed. */
  *release(): Task<boolean> {
    if (this.earliest > this.now) return false;
    const { log, state, index, releaseBytesMax } = this.context;
    const { now } = this;
    const [upTo, sequence] = [state.position, state.schedule.sweeps];
    // Messages that are scheduled during the query lower this again.
    this.earliest = Number.POSITIVE_INFINITY;
    let waiting: Scheduled[] = [];
    try {
      yield* index.waiting({ from: state.expired, to: upTo, retainedFrom: log.firstRetained }, () => {
        waiting = [];
        return (message) => waiting.push(message) < countMax && message.due <= now;
      });
    } catch (error) {
      this.earliest = 0;
      throw error;
    }
    this.earliest = Math.min(this.earliest, waiting[0]?.due ?? this.earliest);
    const due = waiting.filter((message) => message.due <= now);
    if (due.length === 0) return false;
    const locations = yield* index.locateScheduled(due, log.firstRetained);
    const messages = yield* this.read(locations, releaseBytesMax);
    // Another leader has released messages meanwhile, so a later entry of this batch could pass for the next one.
    if (state.schedule.sweeps !== sequence) return false;
    const entries = due.slice(0, messages.length).map(({ message, due }, at) => {
      const sweep = { sequence: sequence + at, due, upTo };
      const entry = this.entryFor(message, messages[at], now, sweep);
      if (typeof entry !== "number") return entry;
      if ((locations[at] as number) >= state.expired) return postponeEntry({ message, sweep, due: entry });
      this.context.warn(`The delayed message at offset ${message} expired before it could be released.`);
      return postponeEntry({ message, sweep });
    });
    return yield* log.commit(entries);
  }

  private read(commitLogOffsets: readonly number[], bytesMax: number): ReturnType<BrokerLog["messages"]> {
    this.context.events?.emit({ action: "releases", about: commitLogOffsets.map(aboutMessage) });
    return this.context.log.messages(commitLogOffsets, bytesMax);
  }

  /** @returns the entry that releases a message, or the time at which to try again. */
  private entryFor(
    commitLogOffset: number,
    bytes: Uint8Array | undefined,
    now: number,
    sweep: Sweep,
  ): Uint8Array | number {
    const { log, state, warn } = this.context;
    if (bytes === undefined) return now + unreadableWaitMs;
    const stored = decodeMessage(bytes);
    // Only a legacy master's message carries its destination in its properties. A producer must not choose
    // one that way.
    const message = log.isLegacy(commitLogOffset) ? asDelivered(stored) : stored;
    const note = {
      ...noteFor(propertiesOf(message.properties)),
      released: commitLogOffset,
      sweep,
    };
    const queue = state.placement.queueOfWaiting(message, { id: commitLogOffset, order: note.order });
    const entry = messageEntry({ ...message, queue, storedAt: now }, note);
    if (entry.length <= entryBodyBytesMax) return entry;
    warn(
      `Cannot release the delayed message ${messageId(stored.storeHost, commitLogOffset)} of topic ${message.topic}: it has ` +
        `${entry.length} bytes, and the limit is ${entryBodyBytesMax}. Read it with mqadmin queryMsgById before it expires.`,
    );
    return now + tooLargeWaitMs;
  }
}
