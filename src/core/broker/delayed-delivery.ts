import { entryBodyBytesMax } from "../base/entry.ts";
import type { Micros } from "../base/units.ts";
import { millisecond, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { BrokerContext } from "./context.ts";
import { expireEntry, messageEntry, noteFor } from "./entries.ts";
import { asDelivered } from "./legacy-import.ts";
import { decodeMessage, encodeMessage, messageId, propertiesOf } from "./message.ts";
import { aboutMessage } from "./objects.ts";

/** Bounds on the interval between checks for due messages. Within them, the earliest due time decides. */
const pollIntervalMin: Micros = 50 * millisecond;
const pollIntervalMax: Micros = 200 * millisecond;
const expireEvery: Micros = second;
/** Maximum messages per release. */
const countMax = 64;
/** A message that cannot be released is postponed for this long, so that it does not block the others. */
const unreadableWaitMs = 1_000;
const tooLargeWaitMs = 3_600_000;

/**
 * The leader's timed work: moves delayed messages to their queues when due, and drops expired messages from
 * the queues.
 */
export class DelayedDelivery {
  private readonly context: BrokerContext;
  private timer: Timer | undefined;
  private isBusy = false;
  private nextExpiry: Micros = 0;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** Call when the broker becomes the leader. */
  start(): void {
    this.poll();
  }

  stop(): void {
    this.timer?.cancel();
  }

  private poll(): void {
    const { clock } = this.context;
    this.timer?.cancel();
    if (!this.isBusy) this.release();
    // Release due messages first, so that they do not expire with their entries.
    if (!this.isBusy) this.expire();
    const wait = this.context.state.delayed.earliest * millisecond - clock.wall();
    const time = Math.min(pollIntervalMax, Math.max(pollIntervalMin, wait));
    this.timer = clock.at(clock.monotonic() + time, () => this.poll());
  }

  private expire(): void {
    const { log, state, clock } = this.context;
    if (clock.monotonic() < this.nextExpiry) return;
    this.nextExpiry = clock.monotonic() + expireEvery;
    const now = Math.floor(clock.wall() / millisecond);
    log.start(state.expired, now, (first) => log.append([expireEntry(first)], () => undefined));
  }

  private release(): void {
    const { log, state, clock, releaseBytesMax } = this.context;
    const now = Math.floor(clock.wall() / millisecond);
    const commitLogOffsets = state.delayed.due(now, countMax);
    if (commitLogOffsets.length === 0) return;
    this.context.events?.emit({ action: "releases", about: commitLogOffsets.map(aboutMessage) });
    this.isBusy = true;
    log.read(commitLogOffsets, releaseBytesMax, (messages) => {
      for (const commitLogOffset of commitLogOffsets.slice(messages.length))
        state.delayed.putBack(commitLogOffset);
      const batch = messages.flatMap((message, at) => {
        const commitLogOffset = commitLogOffsets[at] as number;
        const entry = this.entryFor(commitLogOffset, message, now);
        return entry === undefined ? [] : [{ place: commitLogOffset, entry }];
      });
      const entries = batch.map(({ entry }) => entry);
      log.append(entries, () => {
        this.isBusy = false;
        // `putBack` ignores the messages that were released.
        for (const { place: commitLogOffset } of batch) state.delayed.putBack(commitLogOffset);
      });
    });
  }

  /** @returns undefined for a message that cannot be released now. It is postponed. */
  private entryFor(
    commitLogOffset: number,
    bytes: Uint8Array | undefined,
    now: number,
  ): Uint8Array | undefined {
    const { log, state, warn } = this.context;
    if (bytes === undefined) return void state.delayed.putBack(commitLogOffset, now + unreadableWaitMs);
    const stored = decodeMessage(bytes);
    // Only a legacy master's message carries its destination in its properties. A producer must not choose
    // one that way.
    const message = log.isLegacy(commitLogOffset) ? asDelivered(stored) : stored;
    const note = { ...noteFor(propertiesOf(message.properties)), released: commitLogOffset };
    const entry = messageEntry(encodeMessage({ ...message, storedAt: now }), note);
    if (entry.length <= entryBodyBytesMax) return entry;
    warn(
      `Cannot release the delayed message ${messageId(stored.storeHost, commitLogOffset)} of topic ${message.topic}: it has ` +
        `${entry.length} bytes, and the limit is ${entryBodyBytesMax}. Read it with mqadmin queryMsgById before it expires.`,
    );
    return void state.delayed.putBack(commitLogOffset, now + tooLargeWaitMs);
  }
}
