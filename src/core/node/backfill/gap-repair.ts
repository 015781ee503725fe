import type { GroupId, NodeId } from "../../base/brand.ts";
import type { EntryContent, LogEnd } from "../../base/entry.ts";
import { type Done, runTask, type Task } from "../../base/task.ts";
import type { CommitLog } from "../../commitlog/commit-log.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { GapsEvent } from "../../io/trace.ts";
import { firstAndLast } from "../../storage/entry-range.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import type { NodeConfig } from "../config.ts";
import type { OpenedGroup } from "../open-group.ts";
import type { Hello } from "../peers/peer-frame.ts";
import type { NodePorts } from "../ports.ts";
import { FileScrubber } from "../repair/file-scrubber.ts";
import type { SnapshotTransfer } from "../snapshot/snapshot-transfer.ts";
import { Backfill } from "./backfill.ts";
import { Completeness } from "./completeness.ts";
import { acceptLoss, checkRemoval, type GapRequestOptions, type LossAcceptance } from "./gap-requests.ts";
import { keepRetained } from "./keep-retained.ts";

export interface GapRepairOptions {
  readonly group: GroupId;
  readonly config: NodeConfig;
  readonly ports: NodePorts;
  readonly opened: OpenedGroup;
  readonly commitLog: CommitLog;
  readonly snapshotTransfer: Pick<SnapshotTransfer, "checkBase" | "discard">;
  /** The latest snapshot at or before the log's start. */
  base(): SnapshotFile | undefined;
  /** The other members. */
  others(): readonly NodeId[];
  latestHello(node: NodeId): Hello | undefined;
  /** @returns false if there is no connection. */
  send(to: NodeId, frame: Uint8Array): boolean;
  mayWrite(): boolean;
  writeFailed(error: Error): void;
  /** Appends a configuration entry. Calls `done` once it is applied. */
  propose(content: EntryContent, done: (error: Error | undefined) => void): void;
}

/** Wires together the parts that keep a member complete: they find its gaps, report them, and fill them. */
export class GapRepair {
  readonly completeness: Completeness;
  readonly backfill: Backfill;
  private readonly options: GapRepairOptions;
  private readonly scrubber: FileScrubber;
  private readonly requestOptions: GapRequestOptions;
  /** The state in the last trace event. */
  private traced: GapsEvent["change"] = "complete";
  private stopped = false;

  constructor(options: GapRepairOptions) {
    const { config, commitLog, opened, latestHello } = options;
    const { clock, tasks } = options.ports;
    const { store } = opened;
    const { view } = opened.raft;
    this.options = options;
    this.completeness = new Completeness({
      ...options,
      clock,
      store,
      appliedStart: () => commitLog.start,
      commitIndex: () => view.commitIndex,
      isCaughtUp: () => this.isCaughtUp,
      directoryOf: (peer) => latestHello(peer)?.directoryId,
    });
    const shared = {
      ...options,
      clock,
      completeness: this.completeness,
    };
    this.backfill = new Backfill({
      ...shared,
      tasks,
      store,
      bytesMax: config.limits.batchBytesMax,
      obsoleteIndex: () => (options.base()?.end ?? commitLog.start).index,
      checked: () => this.checked(),
    });
    this.requestOptions = {
      ...shared,
      self: config.self,
      isLive: (node) => view.progress(node)?.active === true,
    };
    this.scrubber = new FileScrubber({
      clock,
      tasks,
      store,
      repairInterval: config.limits.repairInterval,
      discard: (snapshot) => options.snapshotTransfer.discard(snapshot),
    });
  }

  /** Call it once the log is trimmed or has a snapshot. Before that, it can have no gap. */
  start(): void {
    this.backfill.start();
    this.scrubber.start();
  }

  private get isCaughtUp(): boolean {
    const { commitLog, opened } = this.options;
    const { leader, term, knownCommit } = opened.raft.view;
    return leader !== "" && commitLog.appliedEnd.term === term && commitLog.appliedIndex >= knownCommit;
  }

  private checked(): void {
    const { config, group, ports, snapshotTransfer } = this.options;
    // Once its entries are back, a node has a use for a base snapshot again.
    snapshotTransfer.checkBase();
    const { gaps, lost } = this.completeness;
    const change = lost.length > 0 ? "lost" : gaps.length > 0 ? "incomplete" : "complete";
    // A node that has yet to apply the latest start mistakes deleted entries for a gap.
    if (change === this.traced || (change === "incomplete" && !this.isCaughtUp)) return;
    this.traced = change;
    const spans = (lost.length > 0 ? lost : gaps).map(firstAndLast);
    const [from, to] = [spans[0]?.first ?? -1, spans.at(-1)?.last ?? -1];
    ports.trace.emit({ kind: "gaps", node: config.self, group, change, from, to });
  }

  /** See `keepRetained`. */
  keepRetained(sender: NodeId, snapshot: LogEnd): Task<void> {
    const { config, opened } = this.options;
    const options = {
      store: opened.store,
      completeness: this.completeness,
      bytesMax: config.limits.batchBytesMax,
      commitIndex: () => opened.raft.view.commitIndex,
      mayContain: (end: LogEnd) => opened.raft.mayContain(end),
      isStopped: () => this.stopped,
    };
    return keepRetained(options, snapshot, sender);
  }

  /** See `checkRemoval`. */
  checkRemoval(node: NodeId): Task<void> {
    return checkRemoval(this.requestOptions, node, this.options.opened.raft.view.voters);
  }

  /** See `acceptLoss`. */
  acceptLoss(acceptance: LossAcceptance, done: Done<number>): void {
    runTask(acceptLoss(this.requestOptions, acceptance), (error, first = 0) => {
      rethrowBug(error);
      done(error, first);
    });
  }

  /** @param done is called once no write is in progress, apart from that of `keepRetained`. */
  stop(done: () => void): void {
    this.stopped = true;
    this.scrubber.stop();
    this.backfill.stop(done);
  }
}
