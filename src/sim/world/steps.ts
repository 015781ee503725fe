import type { Micros } from "../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { DiskOperation } from "./disk-operation.ts";
import type { SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import { hashText } from "./trace-hash.ts";
import type { TraceSink } from "./trace-sink.ts";

/**
 * A place in the code that waits for a port, named by its operation and by what led to it: `sync g# after
 * rename g#/snapshot-#`. Unlike a stack trace, this name is cheap, and the same in every build and engine.
 */
export interface CallSite {
  readonly name: string;
  readonly hash: number;
  /** Whether its operation changes neither a file nor a znode, and is not a message to another server. */
  readonly isReadOnly: boolean;
  /** How often any process of this run has reached it. */
  readonly count: number;
}

/** A disk operation or a message that is about to start. */
export interface Step {
  readonly process: string;
  readonly site: CallSite;
  readonly medium: DiskOperation | "message";
  /** The receiver of a message. */
  readonly peer: string | undefined;
  /** What the process is working on: the path of a znode, or objects named as in a service's events. */
  readonly objects: readonly string[];
  /** Whether it follows an event that is marked as a step of a hand-over. */
  readonly isHandOver: boolean;
  /** For a metadata call or its response: starts an outage that outlasts the session. */
  readonly cutOff: (() => void) | undefined;
  /** Keeps it from taking effect until it is released. On an ordered connection, later messages wait too. */
  hold(): Pick<Hold, "release">;
}

/** @returns whether it has acted on the step, which later watchers then do not see. */
export type StepWatcher = (step: Step) => boolean;

export const holdFaults = { begins: "hold", ends: "release" } as const;

export class Hold {
  /** Set by the port whose step is held. */
  resume: (isLost: boolean) => void = () => undefined;
  private onReleased: ((isLost: boolean) => void) | undefined;

  constructor(onReleased: (isLost: boolean) => void) {
    this.onReleased = onReleased;
  }

  /** Call it in a later turn. @param isLost discards a message, which breaks an ordered connection. */
  release(isLost = false): void {
    const { onReleased } = this;
    if (onReleased === undefined) return;
    this.onReleased = undefined;
    onReleased(isLost);
    this.resume(isLost);
  }
}

const readOnlyOperations = /^(await )?(read|list|open|close|get|exists|children) /;
const noObjects: readonly string[] = [];

/** Rare events that determine what a process does next. */
const causeKinds: readonly TraceKind[] = [
  ...(["service", "role", "truncate", "snapshot", "restored"] as const),
  ...(["start", "members", "transfer", "damage", "gaps", "recovered"] as const),
];

function causeName(event: TraceEvent): string {
  if (event.kind === "service") return `it ${event.action}`;
  if (event.kind === "role") return `it becomes ${event.role}`;
  return "change" in event ? `${event.kind} ${event.change}` : event.kind;
}

/** Shows the steps of all processes to watchers, which may hold them. It costs nothing without a watcher. */
export class Steps {
  readonly scheduler: Scheduler;
  private readonly trace: TraceSink;
  private readonly processes = new Map<string, SimProcess>();
  private watchers: readonly StepWatcher[] = [];
  private isWatched = false;
  private readonly holds = new Set<Hold>();
  /** By verb and path. */
  private readonly operations = new Table((verb, path) => `${verb} ${pathPattern(path)}`);
  /** By operation and cause. */
  private readonly sites = new Table((operation, cause) => {
    const name = cause === "" ? operation : `${operation} after ${cause}`;
    return { name, hash: hashText(name) >>> 0, isReadOnly: readOnlyOperations.test(name), count: 0 };
  });

  constructor(scheduler: Scheduler, trace: TraceSink) {
    this.scheduler = scheduler;
    this.trace = trace;
  }

  add(process: SimProcess): void {
    this.processes.set(process.id, process);
    if (this.isWatched) process.steps = new ProcessSteps(this, process);
  }

  /** Hides a process that only sets up or observes the run. */
  exempt(process: SimProcess): void {
    this.processes.delete(process.id);
    process.steps = undefined;
  }

  /** @returns a function that removes the watcher. */
  watch(watcher: StepWatcher): () => void {
    this.watchers = [...this.watchers, watcher];
    if (!this.isWatched) this.startWatching();
    return () => {
      this.watchers = this.watchers.filter((other) => other !== watcher);
    };
  }

  private startWatching(): void {
    this.isWatched = true;
    for (const process of this.processes.values()) this.add(process);
    this.trace.add({
      kinds: causeKinds,
      onEvent: (event) => {
        const { about, isHandOver } =
          event.kind === "service" ? event : { about: noObjects, isHandOver: false };
        this.processes.get(event.node)?.steps?.noteCause(causeName(event), about, isHandOver);
      },
    });
  }

  /** Stops watching, and releases every step. */
  end(): void {
    this.watchers = [];
    this.isWatched = false;
    for (const process of this.processes.values()) process.steps = undefined;
    for (const hold of this.holds) hold.release();
  }

  operationName(verb: string, path: string): string {
    return this.operations.get(verb, path);
  }

  reach(operation: string, cause: string): CallSite {
    const site = this.sites.get(operation, cause);
    site.count += 1;
    return site;
  }

  offer(step: Step): void {
    for (const watcher of this.watchers) if (watcher(step)) return;
  }

  hold({ process, site, peer }: Step): Hold {
    const detail = peer === undefined ? site.name : `${site.name} (to ${peer})`;
    const hold = new Hold((isLost) => {
      this.holds.delete(hold);
      this.trace.fault(process, holdFaults.ends, detail);
      if (isLost) this.trace.fault(process, "request-lost", `${process}>${peer}`);
    });
    this.holds.add(hold);
    this.trace.fault(process, holdFaults.begins, detail);
    return hold;
  }
}

/** What the simulated ports of one process report. A cause applies to the steps of the same instant. */
export class ProcessSteps {
  private readonly steps: Steps;
  private readonly process: SimProcess;
  private causeAt: Micros = -1;
  private cause = "";
  private objects = noObjects;
  private isHandOver = false;

  constructor(steps: Steps, process: SimProcess) {
    this.steps = steps;
    this.process = process;
  }

  noteCause(cause: string, objects: readonly string[] = noObjects, isHandOver = false): void {
    const { now } = this.steps.scheduler;
    this.isHandOver = isHandOver || (this.isHandOver && this.causeAt === now);
    this.causeAt = now;
    this.cause = cause;
    this.objects = objects;
  }

  /** An operation has completed, or a message has arrived. */
  noteOperation(verb: string, path: string, objects?: readonly string[]): void {
    this.noteCause(this.steps.operationName(verb, path), objects);
  }

  /** @returns the hold, if the port must wait before it starts the step. */
  begin(
    medium: Step["medium"],
    verb: string,
    path: string,
    peer?: string,
    objects?: readonly string[],
  ): Hold | undefined {
    const { steps, process } = this;
    if (this.causeAt !== steps.scheduler.now) this.noteCause("");
    let hold: Hold | undefined;
    const step: Step = {
      process: process.id,
      site: steps.reach(steps.operationName(verb, path), this.cause),
      medium,
      peer,
      objects: objects ?? this.objects,
      isHandOver: this.isHandOver,
      cutOff: peer === "metadata" ? process.cutOffMetadata : undefined,
      hold: () => (hold ??= steps.hold(step)),
    };
    steps.offer(step);
    return hold;
  }
}

/** The last two components of a path, with `#` for each number. */
function pathPattern(path: string): string {
  return path
    .split("/")
    .slice(-2)
    .join("/")
    .replace(/\d[\da-f]*/g, "#");
}

/** Values that are computed once for each pair of strings. */
class Table<Value> {
  private readonly rows = new Map<string, Map<string, Value>>();
  private readonly compute: (row: string, column: string) => Value;

  constructor(compute: (row: string, column: string) => Value) {
    this.compute = compute;
  }

  get(row: string, column: string): Value {
    const values = this.rows.get(row) ?? new Map<string, Value>();
    let value = values.get(column);
    if (value === undefined) {
      value = this.compute(row, column);
      this.rows.set(row, values.set(column, value));
    }
    return value;
  }
}
