import type { Micros } from "../../core/base/units.ts";
import type { TraceEvent } from "../../core/io/trace.ts";
import type { SimRun } from "../../sim/run.ts";
import type { NetworkWorld } from "../../sim/world/network.ts";
import { eventKinds, type Scheduler, type SimEvent } from "../../sim/world/scheduler.ts";
import { CodePath } from "./code-path.ts";
import { eventText } from "./event-text.ts";
import { timeHead, wrapped } from "./lines.ts";

const turnsShownMax = 8;
const functionsShownMax = 8;
const eventsShownMax = 3;
const concurrentShownMax = 3;
/** Older turns are forgotten, or a long exchange would keep the whole run in memory. */
const depthMax = 400;

/** One event of a process, and what the process did in it. */
interface Turn {
  readonly at: Micros;
  readonly event: SimEvent;
  readonly depth: number;
  readonly cause: Cause | undefined;
  readonly emitted: { readonly event: TraceEvent; readonly path: CodePath }[];
}

/** Where in an earlier turn a message was sent, or a disk operation started. */
interface Cause {
  readonly turn: Turn;
  readonly path: CodePath;
}

const triggers: ReadonlyMap<number, string> = new Map([
  [eventKinds.timer, "a timer fires"],
  [eventKinds.frame, "a message arrives"],
  [eventKinds.duplicate, "a duplicate arrives"],
  [eventKinds.disk, "a disk operation completes"],
  [eventKinds.opened, "a connection opens"],
  [eventKinds.closed, "a connection closes"],
]);

/**
 * Records which turn caused which, and through which functions, so that a report can follow a violation back.
 * It slows the run down, but has no effect on it.
 */
export class CausalChain {
  private readonly scheduler: Scheduler;
  private readonly network: NetworkWorld;
  private readonly causes = new WeakMap<SimEvent, Cause>();
  /** The disk operations that have not completed, with the time at which they will. */
  private readonly diskOperations = new Map<SimEvent, Micros>();
  private concurrent: readonly Cause[] = [];
  private latest: Turn | undefined;
  private violation: Cause | undefined;

  constructor(run: SimRun) {
    const { scheduler, trace, network } = run.world;
    this.scheduler = scheduler;
    this.network = network;
    scheduler.onScheduled = (event, at) => {
      // One event serves all timers of a process, and an event that waited for a pause has its cause already.
      const cause = event.kind === eventKinds.timer || this.causes.has(event) ? undefined : this.here();
      if (cause !== undefined && cause.turn.depth < depthMax) this.causes.set(event, cause);
      if (event.kind !== eventKinds.disk) return;
      for (const [operation, end] of this.diskOperations)
        if (end < scheduler.now) this.diskOperations.delete(operation);
      this.diskOperations.set(event, at);
    };
    trace.listen(({ event }) => this.currentTurn()?.emitted.push({ event, path: new CodePath() }));
    run.onViolation = () => {
      this.violation = this.here();
      this.concurrent = [...this.diskOperations]
        .filter(([{ host }, end]) => end > scheduler.now && host === scheduler.current?.host)
        .flatMap(([operation]) => this.causes.get(operation) ?? []);
    };
  }

  /** Empty if no turn of a server or client library led to the violation, as with a check at the end of a run. */
  lines(): string[] {
    const turns: string[][] = [];
    const shown = new Set<string>();
    for (
      let cause = this.violation;
      cause !== undefined && turns.length < turnsShownMax;
      cause = cause.turn.cause
    ) {
      const lines = turnLines(cause, (text) => this.network.withNames(text));
      // A loop is shown once, so that the chain reaches its caller.
      const details = lines.slice(1).join();
      if (lines.length > 0 && !shown.has(details)) turns.unshift(lines);
      shown.add(details);
    }
    if (turns.length === 0) return [];
    const concurrent = this.concurrent.slice(-concurrentShownMax).flatMap(originLines);
    return [
      ...["", "These turns led to the violation:", ...turns.flat()],
      ...(concurrent.length === 0
        ? []
        : ["", "Disk operations of that process were in flight:", ...concurrent]),
    ];
  }

  private here(): Cause | undefined {
    const turn = this.currentTurn();
    return turn && { turn, path: new CodePath() };
  }

  private currentTurn(): Turn | undefined {
    const { current: event, now: at } = this.scheduler;
    if (event === undefined) return undefined;
    if (this.latest?.event !== event) {
      const cause = this.causes.get(event);
      this.latest = { at, event, cause, depth: (cause?.turn.depth ?? 0) + 1, emitted: [] };
    }
    return this.latest;
  }
}

function turnLines(
  { turn: { at, event, emitted }, path }: Cause,
  withNames: (text: string) => string,
): string[] {
  const functions = path.describe(functionsShownMax);
  const actions = emitted
    .filter((action) => eventText(action.event) !== "")
    .slice(-eventsShownMax)
    .map((action) =>
      [withNames(eventText(action.event)), action.path.describe(2)].filter(Boolean).join(", in "),
    );
  if (event.host === undefined || functions.length + actions.length === 0) return [];
  const head = timeHead(at);
  const details = functions.length === 0 ? actions : [...actions, `calls ${functions}`];
  return [
    `${head}${event.host.id}: ${triggers.get(event.kind) ?? "it continues"}`,
    ...details.flatMap((text) => wrapped(`${" ".repeat(head.length)}- `, text)),
  ];
}

/** Helpers for files continue in turns of their own, so the function that called them may be further back. */
function originLines({ turn, path }: Cause): string[] {
  const functions = path.describe(functionsShownMax);
  return functions === "" && turn.cause !== undefined
    ? originLines(turn.cause)
    : wrapped(timeHead(turn.at), functions);
}
