import type { GroupId, NodeId } from "../base/brand.ts";
import { runTask } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import { second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { LogStore } from "../storage/log-store.ts";
import type { SnapshotFile } from "../storage/snapshot-files.ts";
import type { Wanted } from "./snapshot-frame.ts";
import { encodeOffer, encodePiece } from "./snapshot-frame.ts";

export interface LoanOptions {
  readonly group: GroupId;
  readonly clock: Clock;
  readonly store: LogStore;
  readonly pieceBytesMax: number;
  /** The latest snapshot that covers the entries before the log's start. */
  base(): SnapshotFile | undefined;
  send(to: NodeId, frame: Uint8Array): void;
}

/** A snapshot and all later entries are kept for this long after a peer's last chunk request. */
const patience: Micros = 5 * second;

/** Sends a snapshot to followers that need entries from before the log's start. */
export class SnapshotLoan {
  private readonly options: LoanOptions;
  private lent: { readonly snapshot: SnapshotFile; readonly until: Micros } | undefined;
  /** Peers for which a chunk is being read. */
  private readonly reading = new Set<NodeId>();

  constructor(options: LoanOptions) {
    this.options = options;
  }

  /** The snapshot that must not be deleted yet. */
  get held(): SnapshotFile | undefined {
    const { lent } = this;
    return lent !== undefined && this.options.clock.monotonic() < lent.until ? lent.snapshot : undefined;
  }

  /**
   * @param first the first entry that the peer lacks.
   * @returns false if no snapshot covers it.
   */
  offer(peer: NodeId, first: number): boolean {
    // Prefer a snapshot that is already being fetched to a newer one.
    const snapshot = [this.held, this.options.base()].find((one) => (one?.end.index ?? -1) >= first);
    if (snapshot === undefined) return false;
    this.options.send(peer, encodeOffer(this.options.group, snapshot));
    return true;
  }

  private lend(snapshot: SnapshotFile): void {
    this.lent = { snapshot, until: this.options.clock.monotonic() + patience };
  }

  /** Serves a chunk. The peer repeats a request that gets no response. */
  wanted(from: NodeId, { index, offset }: Wanted): void {
    const { group, store, pieceBytesMax } = this.options;
    const snapshot = store.snapshots.all.find(({ end }) => end.index === index);
    if (snapshot === undefined || offset >= snapshot.bytes || this.reading.has(from)) return;
    this.lend(snapshot);
    this.reading.add(from);
    runTask(store.snapshots.readPiece(snapshot, offset, pieceBytesMax), (error, bytes) => {
      this.reading.delete(from);
      if (error !== undefined || bytes === undefined || bytes.length === 0) return;
      this.options.send(from, encodePiece(group, { index, offset, bytes }));
    });
  }
}
