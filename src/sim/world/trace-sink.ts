import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Events } from "../../core/io/events.ts";
import type { FaultEvent, Trace, TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { Scheduler } from "./scheduler.ts";
import type { TraceHash } from "./trace-hash.ts";

const noGroup = "" as GroupId;

/** An event with its time and its number in the trace. */
export interface TimedTraceEvent {
  readonly at: Micros;
  readonly sequence: number;
  readonly event: TraceEvent;
}

/** Receives events of some kinds as they happen. */
export interface TraceReader {
  readonly kinds: readonly TraceKind[];
  onEvent(event: TraceEvent, at: number): void;
}

/**
 * The trace port of every node of a run. Hashes each event, then passes it to the readers of its kind, in
 * order.
 */
export class TraceSink implements Trace {
  readonly detailed = true;
  readonly gapless = true;
  private readonly scheduler: Scheduler;
  private readonly hash: TraceHash;
  private readonly readers: { [kind in TraceKind]?: TraceReader[] } = {};
  private readonly listeners: ((event: TimedTraceEvent) => void)[] = [];
  private readonly indexes = new Map<string, number>();
  private sequence = 0;
  private closed = false;

  constructor(scheduler: Scheduler, hash: TraceHash) {
    this.scheduler = scheduler;
    this.hash = hash;
  }

  name(id: string, index: number): void {
    this.indexes.set(id, index);
  }

  add(reader: TraceReader): void {
    for (const kind of reader.kinds) {
      const list = this.readers[kind] ?? [];
      list.push(reader);
      this.readers[kind] = list;
    }
  }

  listen(listener: (event: TimedTraceEvent) => void): void {
    this.listeners.push(listener);
  }

  /** Ignores all events after the verdict. */
  close(): void {
    this.closed = true;
  }

  emit(event: TraceEvent): void {
    if (this.closed) return;
    const at = this.scheduler.now;
    this.hash.trace(at, this.indexes.get(event.node) ?? -1, event);
    if (this.listeners.length > 0) {
      const timed = { at, sequence: ++this.sequence, event };
      for (const listener of this.listeners) listener(timed);
    }
    const readers = this.readers[event.kind];
    if (readers === undefined) return;
    for (const reader of readers) reader.onEvent(event, at);
  }

  /** The port through which one process emits the events of its service. */
  eventsOf(node: string): Events {
    return {
      emit: (event) => this.emit({ kind: "service", node: node as NodeId, group: noGroup, ...event }),
    };
  }

  fault(node: string, fault: string, detail: string): void {
    const event: FaultEvent = { kind: "fault", node: node as NodeId | "", fault, detail };
    this.emit(event);
  }
}
