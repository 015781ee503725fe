import type { Task } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import type { AgeOf } from "./namespace-ages.ts";
import { proxiesNode } from "./proxy-members.ts";
import { isCompletedName } from "./segment.ts";
import type { StreamConfig, StreamPorts } from "./stream-ports.ts";
import { removeExpired } from "./stream-removal.ts";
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

  constructor(options: RetentionSweepOptions) {
    const { ports, interval } = options;
    this.options = options;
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
    const ageOf = yield* ports.store.provenAges();
    const overdue = new Set<string>();
    // A nested namespace may inherit the binding, but its own proxies decide on its retention.
    for (const stream of yield* ports.store.listNested((visit) => this.task.attempt(visit), proxiesNode)) {
      if (this.task.isStopped) return;
      yield* this.task.attempt(this.visit(stream, ageOf, overdue));
    }
    this.overdue = { count: overdue.size, examples: [...overdue].slice(0, examplesMax) };
  }

  private *visit(stream: string, ageOf: AgeOf, overdue: Set<string>): Task<void> {
    const { ports, config } = this.options;
    try {
      const names = yield* ports.store.segmentNames(stream);
      if (yield* this.isOverdue(stream, names, ageOf)) overdue.add(stream);
      if (config.retention.expiresIdle !== true) return;
      yield* removeExpired(ports, stream, config.retention, ageOf);
      const last = names.at(-1);
      // A writer has died, and no append has followed. Any writer would have replaced a segment of this age.
      const open =
        last === undefined || isCompletedName(last)
          ? undefined
          : yield* ports.store.datedSegment(stream, last);
      const isOld = open !== undefined && ageOf(open.storedIn) > config.segmentSpan;
      if (isOld && !(yield* ports.store.isLocked(stream))) yield* this.options.proxy.recover(stream);
      overdue.delete(stream);
    } catch (error) {
      // The stream has been deleted meanwhile.
      if (!isMetadataFault(error, "no-node") && !isMetadataFault(error, "bad-version")) throw error;
    }
  }

  private *isOverdue(stream: string, segmentNames: readonly string[], ageOf: AgeOf): Task<boolean> {
    const { ports, config } = this.options;
    const { span } = this;
    if (span === undefined) return false;
    for (const name of segmentNames) {
      const dated = yield* ports.store.datedSegment(stream, name);
      if (dated === undefined || dated.segment.truncation === "truncated") continue;
      const excess = ageOf(dated.storedIn) - span;
      // The writer of a busy stream deletes the segment when it starts the next.
      return excess > 2 * config.segmentSpan || (excess > 0 && !(yield* ports.store.isLocked(stream)));
    }
    return false;
  }

  stop(): void {
    this.task.stop();
  }
}
