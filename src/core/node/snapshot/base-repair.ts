import type { GroupId, NodeId } from "../../base/brand.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { encodeBaseRequest } from "./snapshot-frame.ts";

export interface BaseRepairOptions {
  readonly group: GroupId;
  readonly clock: Clock;
  readonly store: LogStore;
  /** The index before the group's first entry, as far as this node has applied the log. */
  startIndex(): number;
  /** The other members. */
  others(): readonly NodeId[];
  term(): number;
  send(to: NodeId, frame: Uint8Array): void;
}

const requestInterval: Micros = 500 * millisecond;
/** How long a peer that needs a snapshot waits for another to offer a base. */
const deferralMax: Micros = 3 * second;

/** Whether a trimmed log has no snapshot at or before the group's start. */
export function lacksBase(store: Pick<LogStore, "start" | "snapshots">, startIndex: number): boolean {
  return store.start.index >= 0 && store.snapshots.all.every(({ end }) => end.index > startIndex);
}

/**
 * Replaces a corrupt or missing base, the snapshot at or before the log's start, with a peer's copy. A later
 * snapshot is no substitute: a follower that starts from it is incomplete until it has fetched the retained entries
 * before it, and a program cannot replay them.
 */
export class BaseRepair {
  private readonly options: BaseRepairOptions;
  private timer: Timer | undefined;
  private stopped = false;
  /** By peer: until when it is offered no later snapshot. */
  private readonly deferrals = new Map<NodeId, { readonly term: number; readonly until: Micros }>();

  constructor(options: BaseRepairOptions) {
    this.options = options;
  }

  private get isMissing(): boolean {
    return lacksBase(this.options.store, this.options.startIndex());
  }

  /** Whether this snapshot, together with the local entries, would represent the whole log again. */
  needs({ end }: SnapshotFile): boolean {
    const { store, startIndex } = this.options;
    return this.isMissing && store.contiguousStart.index <= end.index && end.index <= startIndex();
  }

  /** Asks the peers for a base until this node has one. Call it whenever that may have changed. */
  check(): void {
    const { group, clock, store, startIndex, others, send } = this.options;
    if (!this.isMissing) return this.deferrals.clear();
    // A node that lacks retained entries has no use for a base yet.
    if (this.timer !== undefined || this.stopped || store.contiguousStart.index > startIndex()) return;
    this.timer = clock.at(clock.monotonic() + requestInterval, () => {
      this.timer = undefined;
      this.check();
    });
    for (const peer of others()) send(peer, encodeBaseRequest(group, startIndex()));
  }

  /**
   * Whether a peer that needs a snapshot should wait for the repair. The wait is limited, because no member may
   * have a base, and the group may need that peer to commit.
   */
  defers(peer: NodeId, isDownloading: boolean): boolean {
    if (!this.isMissing) return false;
    const [now, term] = [this.options.clock.monotonic(), this.options.term()];
    let deferral = this.deferrals.get(peer);
    if (deferral?.term !== term) {
      deferral = { term, until: now + deferralMax };
      this.deferrals.set(peer, deferral);
    }
    return isDownloading || now < deferral.until;
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
  }
}
