import { entryBodyBytesMax } from "../../base/entry.ts";
import type { Task } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import { aboutMessage } from "../objects.ts";
import { withOffsets } from "../protocol/message.ts";
import { messageEntry } from "../state/entries.ts";
import { trimQueues } from "./expiry.ts";
import { type Owed, OwedMessages } from "./owed-messages.ts";
import { RetentionPlan } from "./retention-plan.ts";

const retryInterval: Micros = second;
const warningInterval: Micros = 600 * second;
/** The longest that `isPremature` delays a copy. */
const recopyInterval: Micros = 600 * second;

/** Why the leader cannot copy unfinished messages, and what the operator can do. Neither is a whole sentence. */
export interface Hold {
  readonly cause: string;
  readonly remedy: string;
}

const olderMember: Hold = {
  cause: "a member is down, runs an older version or has compatibleWith",
  remedy: "Start every member with this version and without that setting, or remove that member",
};

/**
 * Keeps retention from deleting the messages that the group still owes. Retention asks before it deletes
 * entries. The leader copies their waiting messages to the end of the log, and only then agrees.
 *
 * Unless a limit forces the deletion, it also copies the unfinished messages in the queues, and then trims the queues
 * before it agrees. The state machine checks that trim, so no group can come to need an entry that is about to go.
 */
export class Carrier {
  /** Set if the last attempt has failed, and left expired entries in place. */
  held: Hold | undefined;
  readonly plan: RetentionPlan;
  private readonly context: BrokerContext;
  /** No entry before this commit log offset is needed. */
  private cleared = 0;
  private search: OwedMessages | undefined;
  private nextAttempt: Micros = 0;
  private nextWarning: Micros = 0;
  /** The latest generation of copies under a limit: where and when it began, and its size. */
  private copies = { from: -1, appliedBytes: 0, at: 0, bytes: 0 };

  constructor(context: BrokerContext) {
    this.context = context;
    const base = context.state.firstCommitLogOffset;
    this.plan = new RetentionPlan(context);
    context.state.neededFrom = (starts, outlook) => {
      this.plan.logExpires(starts, outlook);
      // If the entries are kept after all, consumers may pop their messages again.
      this.cleared = Math.min(this.cleared, this.plan.starts.at(-1) ?? 0);
      return this.cleared - base;
    };
  }

  /** Call when the broker becomes the leader. */
  reset(): void {
    this.plan.reset();
    this.cleared = 0;
    this.held = undefined;
    this.search = undefined;
  }

  /** Whether a legacy master's messages before an offset may be deleted. If not, they are carried forward. */
  mayDeleteLegacy(before: number): boolean {
    const legacyStart = Math.min(before, this.context.state.firstCommitLogOffset);
    this.plan.legacyExpires(legacyStart);
    return legacyStart <= this.cleared;
  }

  /** Carries at most one batch forward. @returns whether to continue at once. */
  *step(): Task<boolean> {
    const { context, plan } = this;
    const { clock } = context;
    // The oldest part comes first: on a full disk, deleting it frees the space for the next one's copies.
    const before = plan.starts.find((start) => start > this.cleared);
    if (before === undefined) this.held = undefined;
    if (before === undefined || clock.monotonic() < this.nextAttempt) return false;
    const keepsUnfinished = !plan.isForced(before);
    if (keepsUnfinished && !this.mayKeep(before)) return false;
    const resumed = this.search?.keepsUnfinished === keepsUnfinished ? this.search : undefined;
    const search = resumed ?? new OwedMessages(context, before, keepsUnfinished);
    // After any failure, the search starts again. It does not find the messages that have been copied.
    this.search = undefined;
    const page = yield* search.nextPage();
    if (page === undefined) {
      if (keepsUnfinished && !(yield* this.trim(search.before))) return false;
      this.cleared = search.before;
      this.held = undefined;
      return true;
    }
    if (page.length === 0) yield* pause(clock, 0);
    else if ((!keepsUnfinished && this.isPremature(page)) || !(yield* this.copy(page, search))) {
      this.nextAttempt = clock.monotonic() + retryInterval;
      return false;
    }
    this.search = search;
    return true;
  }

  /** Whether to copy the unfinished messages before a commit log offset now. */
  private mayKeep(before: number): boolean {
    const { state, log } = this.context;
    // The queues still list messages that a limit has deleted.
    if (!log.isLegacy(state.expired) && state.expired < log.firstRetained) return false;
    if (this.plan.isApproved(before)) return true;
    this.held = undefined;
    return this.plan.needsUpgrade && this.hold(olderMember);
  }

  /** @returns whether no queue refers to an entry before a commit log offset any more. */
  private *trim(before: number): Task<boolean> {
    const { context } = this;
    // The search has found no unfinished message in the queues, and the expiry trims them afterwards.
    if (context.state.format < 5) return true;
    // The second pass only confirms, unless the state machine has refused a start.
    for (let pass = 0; pass < 2; pass++) {
      const trimmed = yield* trimQueues(context, { before, keepsUnfinished: true });
      if (trimmed === 0) return true;
    }
    this.plan.reconsider();
    return false;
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
    const { state, log, events, releaseBytesMax, warn } = this.context;
    if (state.format < 5 && page[0]?.carried.kind === "queued") return this.hold(olderMember);
    const messages = yield* log.messages(
      page.map(({ location }) => location),
      releaseBytesMax,
    );
    const batch = page.slice(0, messages.length);
    const entries: Uint8Array[] = [];
    for (const [at, owed] of batch.entries()) {
      const entry = this.entryFor(owed, messages[at]);
      if (entry === undefined) continue;
      const { id, kind } = owed.carried;
      // Only a message from a legacy master or an earlier version can be too large. No release could deliver it.
      if (entry.length <= entryBodyBytesMax) entries.push(entry);
      else if (search.keepsUnfinished && kind !== "delayed")
        return this.hold({
          cause: `the one at offset ${id} is too large to be copied`,
          remedy: "Let its groups finish it",
        });
      else warn(`The waiting message at offset ${id} expires, because it is too large to be copied.`);
    }
    events?.emit({ action: "carries forward", about: batch.map(({ carried }) => aboutMessage(carried.id)) });
    if (!(yield* log.commit(entries)))
      return this.hold({
        cause: "the log does not accept their copies",
        remedy: "If a disk is full, free some space",
      });
    if (!search.keepsUnfinished) this.copies.bytes += entries.reduce((sum, { length }) => sum + length, 0);
    const unreadable = batch[messages.indexOf(undefined)];
    if (unreadable !== undefined)
      return this.hold({
        cause: `the one at offset ${unreadable.location} cannot be read`,
        remedy: "Check the disk",
      });
    this.held = undefined;
    search.defer(page.slice(batch.length));
    // A release by another leader has made the copies of delayed messages stale.
    return batch.every(
      ({ carried }) => carried.kind !== "delayed" || carried.sweeps === state.schedule.sweeps,
    );
  }

  /** @returns undefined for a message that is unreadable, or will never be released. */
  private entryFor({ carried, location }: Owed, stored: Uint8Array | undefined): Uint8Array | undefined {
    const { state, log } = this.context;
    if (stored === undefined) return undefined;
    // A search by key finds the copy, and needs its place in the queue.
    if (carried.kind === "queued")
      return messageEntry(withOffsets(stored, carried.offset, carried.id), { carries: carried });
    const message = carried.kind === "popped" ? stored : log.unwrap(location, stored);
    if (carried.kind !== "popped" && state.deletions.isOrphan(carried.id, message)) return undefined;
    return messageEntry(message, { carries: carried });
  }

  private hold(held: Hold): false {
    const { clock, warn } = this.context;
    this.held = held;
    if (clock.monotonic() < this.nextWarning) return false;
    this.nextWarning = clock.monotonic() + warningInterval;
    warn(
      `Keeping expired entries, because they hold unfinished messages, and ${held.cause}. ${held.remedy}.`,
    );
    return false;
  }
}
