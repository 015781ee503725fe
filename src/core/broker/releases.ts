import { entryBodyBytesMax } from "../base/entry.ts";
import type { Micros } from "../base/units.ts";
import { millisecond, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { BrokerContext } from "./context.ts";
import { expireEntry, messageEntry, noteFor } from "./entries.ts";
import { asGiven } from "./inheritance.ts";
import { decodeMessage, encodeMessage, messageId, propertiesOf } from "./message.ts";

/** Bounds on the interval between checks for due messages. Within them, the earliest due time decides. */
const lookTimeMin: Micros = 50 * millisecond;
const lookTimeMax: Micros = 200 * millisecond;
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
export class Releases {
  private readonly context: BrokerContext;
  private looks: Timer | undefined;
  private isBusy = false;
  private nextExpiry: Micros = 0;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** Call when the broker becomes the leader. */
  start(): void {
    this.look();
  }

  stop(): void {
    this.looks?.cancel();
  }

  private look(): void {
    const { clock } = this.context;
    this.looks?.cancel();
    if (!this.isBusy) this.release();
    // Release due messages first, so that they do not expire with their entries.
    if (!this.isBusy) this.expire();
    const wait = this.context.state.delayed.earliest * millisecond - clock.wall();
    const time = Math.min(lookTimeMax, Math.max(lookTimeMin, wait));
    this.looks = clock.at(clock.monotonic() + time, () => this.look());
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
    const places = state.delayed.due(now, countMax);
    if (places.length === 0) return;
    this.isBusy = true;
    log.read(places, releaseBytesMax, (messages) => {
      for (const place of places.slice(messages.length)) state.delayed.putBack(place);
      const batch = messages.flatMap((message, at) => {
        const place = places[at] as number;
        const entry = this.entryFor(place, message, now);
        return entry === undefined ? [] : [{ place, entry }];
      });
      const entries = batch.map(({ entry }) => entry);
      log.append(entries, () => {
        this.isBusy = false;
        // `putBack` ignores the messages that were released.
        for (const { place } of batch) state.delayed.putBack(place);
      });
    });
  }

  /** @returns undefined for a message that cannot be released now. It is postponed. */
  private entryFor(place: number, bytes: Uint8Array | undefined, now: number): Uint8Array | undefined {
    const { log, state, warn } = this.context;
    if (bytes === undefined) return void state.delayed.putBack(place, now + unreadableWaitMs);
    const stored = decodeMessage(bytes);
    // Only a legacy master's message carries its destination in its properties. A producer must not choose
    // one that way.
    const message = log.isOld(place) ? asGiven(stored) : stored;
    const note = { ...noteFor(propertiesOf(message.properties)), released: place };
    const entry = messageEntry(encodeMessage({ ...message, storedAt: now }), note);
    if (entry.length <= entryBodyBytesMax) return entry;
    warn(
      `Cannot release the delayed message ${messageId(stored.storeHost, place)} of topic ${message.topic}: it has ` +
        `${entry.length} bytes, and the limit is ${entryBodyBytesMax}. Read it with mqadmin queryMsgById before it expires.`,
    );
    return void state.delayed.putBack(place, now + tooLargeWaitMs);
  }
}
