import type { Task } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { isMetadataFault, type Metadata, type Znode } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import { SteadyWall } from "../io/steady-wall.ts";
import { proxiesNode } from "./proxy-members.ts";
import { isCompletedName } from "./segment.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { provenAge, removeExpired } from "./stream-removal.ts";
import type { WriteProxy } from "./write-proxy.ts";

/** The first sweep leaves a proxy time to take over its streams. */
const firstDelayMax: Micros = 5 * second;
const examplesMax = 3;

/** The streams that keep records beyond their retention. */
export interface OverdueStreams {
  readonly count: number;
  readonly examples: readonly string[];
}

export interface RetentionSweepOptions {
  readonly ports: StreamPorts;
  readonly proxy: Pick<WriteProxy, "recover">;
  readonly metadata: Metadata;
  readonly namespace: string;
  readonly config: StreamConfig;
  readonly interval: Micros;
}

/**
 * A writer applies retention only when it starts a segment. The sweep visits every stream of a namespace, and
 * applies it if `expiresIdle` is set. Deleting needs no lock, so every proxy runs one.
 */
export class RetentionSweep {
  /** What the last sweep has left. */
  overdue: OverdueStreams = { count: 0, examples: [] };
  private readonly options: RetentionSweepOptions;
  private readonly task: PeriodicTask;
  private readonly steadyWall: SteadyWall;

  constructor(options: RetentionSweepOptions) {
    const { ports, interval } = options;
    this.options = options;
    this.steadyWall = new SteadyWall(ports.clock, this.span);
    this.task = new PeriodicTask(ports, {
      name: "idle-stream-retention",
      round: () => this.sweep(),
      next: ({ duration }) => Math.max(interval, duration),
    });
    this.task.runWithin(Math.min(interval, firstDelayMax));
  }

  /** The age at which records expire, if they do. */
  private get span(): Micros | undefined {
    const { span, truncatedOnly } = this.options.config.retention;
    return truncatedOnly ? undefined : span;
  }

  private *sweep(): Task<void> {
    const { ports, config } = this.options;
    if (config.retention.expiresIdle !== true && this.span === undefined) return;
    // One wrong clock must not expire a whole namespace, even if the metadata server runs on this host.
    const now = config.retention.expiresIdle
      ? Math.min(yield* this.metadataTime(), this.steadyWall.now())
      : ports.clock.wall();
    const overdue = new Set<string>();
    // A nested namespace may inherit the binding, but its own proxies decide on its retention.
    for (const stream of yield* ports.store.listNested((visit) => this.task.attempt(visit), proxiesNode)) {
      if (this.task.isStopped) return;
      yield* this.task.attempt(this.visit(stream, now, overdue));
    }
    this.overdue = { count: overdue.size, examples: [...overdue].slice(0, examplesMax) };
  }

  /** The metadata servers show their time only in a znode that has just changed. */
  private *metadataTime(): Task<Micros> {
    const { metadata, namespace } = this.options;
    const path = `${namespace}/${proxiesNode}`;
    const read = (): Task<Znode> => retried<Znode>(metadata, (done) => metadata.get(path, done));
    const { data, stat } = yield* read();
    try {
      yield* retried(metadata, (done) => metadata.set(path, data, stat.version, done));
    } catch (error) {
      if (!isMetadataFault(error, "bad-version")) throw error;
    }
    return (yield* read()).stat.modifiedAt * millisecond;
  }

  private *visit(stream: string, now: Micros, overdue: Set<string>): Task<void> {
    const { ports, config } = this.options;
    try {
      const names = yield* ports.store.segmentNames(stream);
      if (yield* this.isOverdue(stream, names, now)) overdue.add(stream);
      if (config.retention.expiresIdle !== true) return;
      yield* removeExpired(ports, stream, config.retention, now);
      const last = names.at(-1);
      // A writer has died, and no append has followed. Any writer would have replaced a segment of this age.
      const isOld =
        last !== undefined &&
        !isCompletedName(last) &&
        (yield* this.ageOf(stream, last, now)) > config.segmentSpan;
      if (isOld && !(yield* ports.store.isLocked(stream))) yield* this.options.proxy.recover(stream);
      overdue.delete(stream);
    } catch (error) {
      // The stream has been deleted meanwhile.
      if (!isMetadataFault(error, "no-node") && !isMetadataFault(error, "bad-version")) throw error;
    }
  }

  private *isOverdue(stream: string, segmentNames: readonly string[], now: Micros): Task<boolean> {
    const { ports, config } = this.options;
    const { span } = this;
    if (span === undefined) return false;
    for (const name of segmentNames) {
      const dated = yield* ports.store.datedSegment(stream, name);
      if (dated === undefined || dated.segment.truncation === "truncated") continue;
      const excess = provenAge(dated, { own: now, metadata: now }) - span;
      // The writer of a busy stream deletes the segment when it starts the next.
      return excess > 2 * config.segmentSpan || (excess > 0 && !(yield* ports.store.isLocked(stream)));
    }
    return false;
  }

  /** A segment that has since been completed or deleted has the age 0. */
  private *ageOf(stream: string, segmentName: string, now: Micros): Task<Micros> {
    const dated = yield* this.options.ports.store.datedSegment(stream, segmentName);
    return dated === undefined ? 0 : provenAge(dated, { own: now, metadata: now });
  }

  stop(): void {
    this.task.stop();
  }
}
