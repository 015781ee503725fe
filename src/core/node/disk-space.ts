import type { Entry } from "../base/entry.ts";
import type { Message } from "../raft/message.ts";
import type { Raft } from "../raft/raft.ts";
import type { LogStore } from "../storage/log-store.ts";

/**
 * Tracks free disk space, including writes that are still queued. On a full disk, the last of it is reserved
 * for what an election needs: the leader's no-op and its earlier entries. Client entries of the current term
 * never use the reserve.
 */
export class DiskSpace {
  private readonly raft: Pick<Raft, "view" | "termAt">;
  private readonly store: Pick<LogStore, "space">;
  /** The last entry that was dropped for lack of space, and its leader's term. */
  private rejected = { index: -1, term: 0 };
  /** The size of the last client append that this node refused as the leader, until it would fit. */
  private refusedBytes = 0;

  constructor(raft: Pick<Raft, "view" | "termAt">, store: Pick<LogStore, "space">) {
    this.raft = raft;
    this.store = store;
  }

  /** Bytes available for client entries; Number.MAX_SAFE_INTEGER unless the disk is full. */
  clientBytes(): number {
    const { clientBytes } = this.store.space();
    if (clientBytes === Number.MAX_SAFE_INTEGER) return clientBytes;
    return Math.max(0, clientBytes - this.raft.view.unsyncedBytes);
  }

  /** Whether the leader has space for a client's records. If not, its disk counts as full, so that it hands over. */
  admitsAppend(bytes: number): boolean {
    if (bytes <= this.clientBytes()) return true;
    this.refusedBytes = bytes;
    return false;
  }

  /** Whether there is space for a message's entries. If not, the message is dropped. */
  admits(message: Message): boolean {
    if (message.type !== "append-entries" || message.entries.length === 0) return true;
    if (this.fits(message.entries, message.term)) return true;
    const { term } = message;
    const index = message.prevIndex + message.entries.length;
    const { rejected } = this;
    // Messages may be late or duplicated.
    if (term > rejected.term || (term === rejected.term && index > rejected.index))
      this.rejected = { index, term };
    return false;
  }

  private fits(entries: readonly Entry[], leaderTerm: number): boolean {
    const { clientBytes, reserveBytes } = this.store.space();
    if (clientBytes === Number.MAX_SAFE_INTEGER) return true;
    // Queued writes will use some of the space.
    let bytes = this.raft.view.unsyncedBytes;
    let available = clientBytes + reserveBytes;
    const { lastIndex } = this.raft.view;
    for (const entry of entries) {
      // We already have this entry, so it needs no space.
      if (entry.index <= lastIndex && this.raft.termAt(entry.index) === entry.term) continue;
      bytes += entry.size;
      if (entry.term === leaderTerm && entry.kind !== "no-op" && entry.kind !== "configuration")
        available = clientBytes;
    }
    return bytes <= available;
  }

  /** Whether the last refused append still does not fit. */
  refusesAppend(): boolean {
    if (this.refusedBytes <= this.clientBytes()) this.refusedBytes = 0;
    return this.refusedBytes > 0;
  }

  /**
   * Whether the leader has entries that do not fit on the full disk. Heartbeats cannot show this: they never
   * go beyond our match index.
   */
  get isShort(): boolean {
    const { lastIndex, term } = this.raft.view;
    // A new leader may have fewer entries for this node.
    const missing = this.rejected.index > lastIndex && this.rejected.term >= term;
    return missing && this.clientBytes() !== Number.MAX_SAFE_INTEGER;
  }
}
