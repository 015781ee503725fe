import type { GroupId, NodeId } from "../base/brand.ts";
import { runTask, type Task, wait } from "../base/task.ts";
import { kibibyte, type Micros, second } from "../base/units.ts";
import { AgeRecord, decodeAges, encodeAges, reportOf } from "../io/age-record.ts";
import type { Timer } from "../io/clock.ts";
import { type DiskFile, isMissing } from "../io/disk.ts";
import { type Fault, rethrowBug } from "../io/faults.ts";
import { type Ages, ageAt, provenAges } from "../io/proven-age.ts";
import { replaceFile } from "../io/replace-file.ts";
import { type AgesFrame, encodeAgesFrame } from "./peers/ages-frame.ts";
import type { NodePorts } from "./ports.ts";

export interface GroupAgesOptions {
  readonly self: NodeId;
  readonly group: GroupId;
  readonly ports: Pick<NodePorts, "clock" | "disk" | "tasks">;
  readonly directory: string;
  readonly directoryId: string;
  /** How often the leader checks retention, if that is configured. */
  readonly interval: Micros | undefined;
  /** The position of the latest committed data; undefined while none can expire. */
  position(): number | undefined;
  voters(): readonly NodeId[];
  /** The other members that accept `ages` frames. */
  peers(): readonly NodeId[];
  /** @returns false if the peer is not connected. */
  send(to: NodeId, frame: Uint8Array): boolean;
  /** False once the node has failed. */
  mayWrite(): boolean;
  writeFailed(fault: Fault): void;
}

/** A peer's latest frame. */
interface PeerClock {
  readonly tick: number;
  readonly offset: Micros;
  readonly shown: Ages;
}

/** Earlier versions ignore this file. */
export const agesName = "ages";
const fileBytesMax = 256 * kibibyte;
const tickMax: Micros = second;
const ticksPerFrame = 10;
/** After this, a peer's clock no longer counts: it may have been corrected. */
const silentTicksMax = 3 * ticksPerFrame;
const taskName = "age-record";

/** The proven age of a group's data. Each member keeps an `AgeRecord` in its directory, and sends it to the others. */
export class GroupAges {
  private readonly options: GroupAgesOptions;
  private readonly record: AgeRecord;
  private readonly peerClocks = new Map<NodeId, PeerClock>();
  private readonly sentAtTick = new Map<NodeId, number>();
  private ticks = 0;
  private timer: Timer | undefined;
  /** Computed on demand, and dropped at each tick. */
  private proven: Ages | undefined;
  /** The file is not replaced before it has been read. */
  private isLoaded = false;
  private saveAt: Micros = 0;
  /** Defined while the file is read or written: what follows that. */
  private afterAccess: (() => void) | undefined;

  constructor(options: GroupAgesOptions) {
    this.options = options;
    this.record = new AgeRecord(options.ports.clock);
  }

  /** The data up to a position is at least this old. */
  ageOf(position: number): Micros {
    this.proven ??= this.prove();
    return ageAt(this.proven, position);
  }

  private prove(): Ages {
    const { self, voters } = this.options;
    const { observed, shown } = reportOf(this.record.current);
    const clocks = voters().map((voter) =>
      voter === self ? shown : (this.peerClocks.get(voter)?.shown ?? []),
    );
    return provenAges(observed, clocks, clocks.length);
  }

  start(): void {
    const { ports, interval = tickMax } = this.options;
    const { clock } = ports;
    this.timer = clock.at(clock.monotonic() + Math.min(interval, tickMax), () => this.start());
    this.ticks += 1;
    this.proven = undefined;
    this.markAndSave();
    this.exchange();
  }

  private markAndSave(): void {
    const position = this.options.position();
    if (position === undefined) return;
    if (position >= 0) this.record.mark(position);
    const now = this.options.ports.clock.monotonic();
    if (this.afterAccess !== undefined || now < this.saveAt) return;
    this.saveAt = now + this.record.saveInterval;
    this.access(this.isLoaded ? this.save() : this.load(), () => undefined);
  }

  private exchange(): void {
    const { ports, peers, send } = this.options;
    const { peerClocks, sentAtTick, ticks } = this;
    for (const [peer, { tick }] of peerClocks) if (ticks - tick > silentTicksMax) peerClocks.delete(peer);
    ports.tasks?.clocks.record(this, new Map([...peerClocks].map(([peer, { offset }]) => [peer, offset])));
    for (const [peer, tick] of sentAtTick) if (ticks - tick >= ticksPerFrame) sentAtTick.delete(peer);
    for (const peer of peers())
      if (!sentAtTick.has(peer) && send(peer, this.frame())) sentAtTick.set(peer, ticks);
  }

  private frame(): Uint8Array {
    const { current } = this.record;
    return encodeAgesFrame(this.options.group, { wall: current.wall, ...reportOf(current) });
  }

  received(from: NodeId, { wall, observed, shown }: AgesFrame): void {
    this.record.adopt(observed);
    this.peerClocks.set(from, { tick: this.ticks, offset: wall - this.options.ports.clock.wall(), shown });
  }

  private access(task: Task<void>, done: () => void): void {
    this.afterAccess = done;
    runTask(task, (error) => {
      rethrowBug(error);
      const { afterAccess, options } = this;
      this.afterAccess = undefined;
      options.ports.tasks?.record(taskName, error, this);
      if (error !== undefined && this.isLoaded) options.writeFailed(error);
      afterAccess?.();
    });
  }

  private *load(): Task<void> {
    const { ports, directory, directoryId } = this.options;
    let file: DiskFile | undefined;
    try {
      file = yield* wait<DiskFile>((done) => ports.disk.open(`${directory}/${agesName}`, "existing", done));
      const saved = decodeAges(
        directoryId,
        yield* wait<Uint8Array>((done) => file?.read(0, fileBytesMax, done)),
      );
      if (saved !== undefined) this.record.resume(saved);
    } catch (error) {
      if (!isMissing(error)) throw error;
    } finally {
      if (file !== undefined) yield* wait<void>((done) => file?.close(done));
    }
    this.isLoaded = true;
  }

  private *save(): Task<void> {
    const { ports, directory, directoryId, mayWrite } = this.options;
    if (this.isLoaded && mayWrite())
      yield* replaceFile(ports.disk, directory, agesName, encodeAges(directoryId, this.record.current));
  }

  /** Saves the record for the last time. */
  stop(done: () => void): void {
    const { tasks } = this.options.ports;
    this.timer?.cancel();
    tasks?.clocks.record(this, new Map());
    const stopped = (): void => {
      tasks?.forget(this);
      done();
    };
    const save = (): void => (this.isLoaded ? this.access(this.save(), stopped) : stopped());
    if (this.afterAccess === undefined) save();
    else this.afterAccess = save;
  }
}
