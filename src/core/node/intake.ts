import type { GroupId, NodeId } from "../base/brand.ts";
import type { Micros } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { Intake } from "../io/trace.ts";
import type { LogStore } from "../storage/log-store.ts";
import type { NodePorts } from "./ports.ts";

export interface IntakeOptions {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly ports: NodePorts;
  /** With less free space than this, one full AppendEntries, the disk counts as full. */
  readonly roomMin: number;
  /** How often to check a full disk for free space. */
  readonly roomInterval: Micros;
  /** Undefined while the log is not open. */
  store(): Pick<LogStore, "lookForRoom"> | undefined;
  /** Bytes available for client entries; Number.MAX_SAFE_INTEGER if unlimited. */
  room(): number;
  /** Whether an entry from the leader, which may be larger than that, was dropped for lack of space. */
  refused(): boolean;
  /** The write mode that Raft currently has. */
  told(): Intake;
  tell(intake: Intake): void;
}

/**
 * Decides the write mode (`Intake`): client entries are rejected if an operator set the node read-only or the
 * disk is full.
 */
export class IntakeGate {
  private readonly options: IntakeOptions;
  private readOnly: boolean;
  private timer: Timer | undefined;
  private stopped = false;

  constructor(readOnly: boolean, options: IntakeOptions) {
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
    const { node, group, ports, store, told, tell } = this.options;
    if (store() === undefined || this.stopped) return;
    const room = this.options.room();
    if (room !== Number.MAX_SAFE_INTEGER) this.awaitRoom();
    const full = room < this.options.roomMin || this.options.refused();
    // `full` takes precedence over `read-only`: the leader must know which nodes can store entries.
    const intake = full ? "full" : this.readOnly ? "read-only" : "open";
    if (intake === told()) return;
    ports.trace.emit({ kind: "intake", node, group, intake, room });
    tell(intake);
  }

  /** Polls a full disk. The store reports the result through `update`. */
  private awaitRoom(): void {
    if (this.timer !== undefined) return;
    const { ports, roomInterval, store } = this.options;
    this.timer = ports.clock.at(ports.clock.monotonic() + roomInterval, () => {
      this.timer = undefined;
      store()?.lookForRoom();
    });
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
  }
}
