import type { GroupId, NodeId } from "../base/brand.ts";
import type { Micros } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { Intake } from "../io/trace.ts";
import type { LogStore } from "../storage/log-store.ts";
import type { NodePorts } from "./ports.ts";

export interface WriteGateOptions {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly ports: NodePorts;
  /** With less free space than this, one full AppendEntries, the disk counts as full. */
  readonly freeBytesMin: number;
  /** How often to check a full disk for free space. */
  readonly spaceCheckInterval: Micros;
  /** Undefined while the log is not open. */
  store(): Pick<LogStore, "lookForRoom"> | undefined;
  /** Bytes available for client entries; Number.MAX_SAFE_INTEGER if unlimited. */
  freeBytes(): number;
  /** Whether an entry, which may be larger than that, was dropped or refused for lack of space. */
  droppedEntries(): boolean;
  /** The write mode that Raft currently has. */
  currentMode(): Intake;
  setMode(intake: Intake): void;
}

/**
 * Decides the write mode (`Intake`): client entries are rejected if an operator set the node read-only or the
 * disk is full.
 */
export class WriteGate {
  private readonly options: WriteGateOptions;
  private readOnly: boolean;
  private timer: Timer | undefined;
  private stopped = false;

  constructor(readOnly: boolean, options: WriteGateOptions) {
    this.readOnly = readOnly;
    this.options = options;
  }

  /** An operator's setting. It lasts until the process exits. */
  setReadOnly(readOnly: boolean): void {
    this.readOnly = readOnly;
    this.update();
  }

  /** Recomputes the write mode after the free space or the setting changed. */
  update(): void {
    const { node, group, ports, store, currentMode, setMode } = this.options;
    if (store() === undefined || this.stopped) return;
    const freeBytes = this.options.freeBytes();
    if (freeBytes !== Number.MAX_SAFE_INTEGER) this.scheduleSpaceCheck();
    const full = freeBytes < this.options.freeBytesMin || this.options.droppedEntries();
    // `full` takes precedence over `read-only`: the leader must know which nodes can store entries.
    const intake = full ? "full" : this.readOnly ? "read-only" : "open";
    if (intake === currentMode()) return;
    ports.trace.emit({ kind: "intake", node, group, intake, room: freeBytes });
    setMode(intake);
  }

  /** Polls a full disk. The store reports the result through `update`. */
  private scheduleSpaceCheck(): void {
    if (this.timer !== undefined) return;
    const { ports, spaceCheckInterval, store } = this.options;
    this.timer = ports.clock.at(ports.clock.monotonic() + spaceCheckInterval, () => {
      this.timer = undefined;
      store()?.lookForRoom();
    });
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
  }
}
