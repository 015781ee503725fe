import { entryBodyBytesMax } from "../../base/entry.ts";
import type { Task } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import { asDelivered } from "../import/apache-import.ts";
import { aboutMessage } from "../objects.ts";
import { decodeMessage, encodeMessage } from "../protocol/message.ts";
import { messageEntry } from "../state/entries.ts";
import { type Owed, OwedMessages } from "./owed-messages.ts";

const retryInterval: Micros = second;
const warningInterval: Micros = 600 * second;
/** The longest that `isPremature` delays a copy. */
const recopyInterval: Micros = 600 * second;

/**
 * Keeps retention from deleting the messages that the group still owes. Retention asks before it deletes
 * entries. The leader copies their waiting messages to the end of the log, and only then agrees.
 */
export class Carrier {
  /** Whether the last attempt has left expired entries in place. */
  isHolding = false;
  private readonly context: BrokerContext;
  /** The commit log offsets before which retention wants to delete: in a legacy master's files, and in the log. */
  private legacyStart = 0;
  private logStarts: readonly number[] = [];
  /** No entry before this commit log offset is needed. */
  private cleared = 0;
  private search: OwedMessages | undefined;
  private nextAttempt: Micros = 0;
  private nextWarning: Micros = 0;
  /** The latest generation of copies: where and when it began, and its size. */
  private copies = { from: -1, appliedBytes: 0, at: 0, bytes: 0 };

  constructor(context: BrokerContext) {
    this.context = context;
    const base = context.state.firstCommitLogOffset;
    context.state.neededFrom = (starts) => {
      this.logStarts = starts.map((index) => base + index);
      // If the entries are kept after all, consumers may pop their messages again.
      this.cleared = Math.min(this.cleared, this.logStarts.at(-1) ?? this.legacyStart);
      return this.cleared - base;
    };
  }

  /** Call when the broker becomes the leader. */
  reset(): void {
    this.legacyStart = 0;
    this.logStarts = [];
    this.cleared = 0;
    this.search = undefined;
  }

  /** Whether a legacy master's messages before an offset may be deleted. If not, they are carried forward. */
  mayDeleteLegacy(before: number): boolean {
    this.legacyStart = Math.min(before, this.context.state.firstCommitLogOffset);
    return this.legacyStart <= this.cleared;
  }

  /** Carries at most one batch forward. @returns whether to continue at once. */
  *step(): Task<boolean> {
    const { clock } = this.context;
    // The oldest part comes first: on a full disk, deleting it frees the space for the next one's copies.
    const before = [this.legacyStart, ...this.logStarts].find((start) => start > this.cleared);
    this.isHolding &&= before !== undefined;
    if (before === undefined || clock.monotonic() < this.nextAttempt) return false;
    const search = this.search ?? new OwedMessages(this.context, before);
    // After any failure, the search starts again. It does not find the messages that have been copied.
    this.search = undefined;
    const page = yield* search.nextPage();
    if (page === undefined) {
      this.cleared = search.before;
      this.isHolding = false;
      return true;
    }
    if (page.length === 0) yield* pause(clock, 0);
    else if (this.isPremature(page) || !(yield* this.copy(page, search))) {
      this.nextAttempt = clock.monotonic() + retryInterval;
      return false;
    }
    this.search = search;
    return true;
  }

  /**
   * If the waiting messages alone exceed a size limit, their copies expire at once. So copies are copied again
   * only when the log has grown by as much in other entries. The first copy of a message never waits.
   */
  private isPremature(page: readonly Owed[]): boolean {
    const { state, clock } = this.context;
    const { from, appliedBytes, at, bytes } = this.copies;
    const recent = page.filter(({ location }) => location > from);
    if (recent.length === 0) return false;
    if (state.appliedBytes - appliedBytes < 2 * bytes && clock.monotonic() < at + recopyInterval)
      return recent.some(({ carried, location }) => location !== carried.id);
    this.copies = { from: state.position, appliedBytes: state.appliedBytes, at: clock.monotonic(), bytes: 0 };
    return false;
  }

  /** @returns whether the search may continue. */
  private *copy(page: readonly Owed[], search: OwedMessages): Task<boolean> {
    const { state, log, events, releaseBytesMax } = this.context;
    if (state.format < 3)
      return this.hold(
        "a member is down or runs an older version. Start every member with this version, or remove that member",
      );
    const messages = yield* log.messages(
      page.map(({ location }) => location),
      releaseBytesMax,
    );
    const batch = page.slice(0, messages.length);
    const entries = batch.flatMap((owed, at) => this.entryFor(owed, messages[at]) ?? []);
    events?.emit({ action: "carries forward", about: batch.map(({ carried }) => aboutMessage(carried.id)) });
    if (!(yield* log.commit(entries)))
      return this.hold("the log does not accept their copies. If a disk is full, free some space");
    this.copies.bytes += entries.reduce((sum, { length }) => sum + length, 0);
    const unreadable = batch[messages.indexOf(undefined)];
    if (unreadable !== undefined)
      return this.hold(`the one at offset ${unreadable.location} cannot be read. Check the disk`);
    search.defer(page.slice(batch.length));
    // A release by another leader has made the copies of delayed messages stale.
    return batch.every(
      ({ carried }) => carried.kind !== "delayed" || carried.sweeps === state.schedule.sweeps,
    );
  }

  /** @returns undefined for a message that is unreadable, or will never be released. */
  private entryFor({ carried, location }: Owed, stored: Uint8Array | undefined): Uint8Array | undefined {
    const { state, log, warn } = this.context;
    if (stored === undefined) return undefined;
    const isWrapped = carried.kind === "delayed" && log.isLegacy(location);
    const message = isWrapped ? encodeMessage(asDelivered(decodeMessage(stored))) : stored;
    if (carried.kind !== "popped" && state.deletions.isOrphan(carried.id, message)) return undefined;
    const entry = messageEntry(message, { carries: carried });
    if (entry.length <= entryBodyBytesMax) return entry;
    // Only a message from a legacy master or an earlier version can be this large.
    warn(`The waiting message at offset ${carried.id} expires, because it is too large to be copied.`);
    return undefined;
  }

  private hold(reason: string): false {
    const { clock, warn } = this.context;
    this.isHolding = true;
    if (clock.monotonic() < this.nextWarning) return false;
    this.nextWarning = clock.monotonic() + warningInterval;
    warn(
      `Keeping expired entries, because they hold delayed messages, retries or undecided transactions, and ${reason}.`,
    );
    return false;
  }
}
