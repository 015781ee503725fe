/** The statements and calls of the service, and whose they are. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { HttpExchange, Statement } from "../protocol.ts";
import { clientName } from "../run/timeline.ts";
import { callFootprint } from "./stores/stand-in.ts";
import type { Footprint, Store } from "./stores/store.ts";
import { sleep, type Task, type Time, until } from "./task.ts";

export type Side = "A" | "B";

export interface Step extends Footprint {
  /** The timeline completes it in place. */
  readonly event: Statement | HttpExchange;
  readonly kind: Exclude<Store["kind"], "stand-in"> | "http";
  /** Undefined if it belongs to background work. */
  by: Side | undefined;
}

/** How long the idle service is watched. Work with a longer period is not waited for. */
const idleWatch: Micros = 11 * second;
/** Longer than any round trip. */
export const quietMin: Micros = 30 * millisecond;
const settleMax: Micros = 30 * second;
const foundNothing = /^(no rows|null|\[\]|\{\}|0|0 rows changed|(UPDATE|DELETE|INSERT 0) 0)$/;

export function touched({ reads, writes, locks }: Footprint): string[] {
  return [...reads, ...writes, ...locks];
}

/** Whether the order of two steps can matter. */
export function conflicts(one: Footprint, other: Footprint): boolean {
  const claims = (a: Footprint, b: Footprint): boolean =>
    [...a.writes, ...a.locks].some((table) => touched(b).includes(table));
  return claims(one, other) || claims(other, one);
}

export function resultOf({ event }: Step): string | undefined {
  if (event.kind === "statement") return event.end?.result;
  return event.response && `${event.response.status} ${event.response.body}`.trim();
}

/** Whether it only extends the life of a Redis key. */
export function isExtension({ shape }: Footprint): boolean {
  return /^P?EXPIRE/.test(shape);
}

export function hasFoundNothing(step: Step): boolean {
  return foundNothing.test(resultOf(step) ?? "null");
}

export class StepLog {
  /** Since the last `clear`. */
  steps: Step[] = [];
  /** Decides whose request has caused a step that is not a worker's. */
  attribute: (step: Step) => Side | undefined = () => undefined;
  onStep: ((step: Step) => void) | undefined;
  private readonly time: Time;
  private readonly stores: readonly Store[];
  /** What the idle service does, by shape. `polls` is set if that never found anything. */
  private readonly workers = new Map<string, { step: Step; period: Micros; polls: boolean }>();
  /** The latest step of each connection. */
  private readonly latest = new Map<string, Step>();

  constructor(time: Time, stores: readonly Store[]) {
    this.time = time;
    this.stores = stores;
  }

  get hasWorkers(): boolean {
    return this.workers.size > 0;
  }

  clear(): void {
    this.steps = [];
  }

  /** @param text and `values` are not truncated. */
  observe(event: Statement | HttpExchange, text: string, values: readonly unknown[]): void {
    if (event.host === clientName) return;
    const step: Step = { ...this.describe(event, text, values), event, by: undefined };
    const connection = connectionOf(step);
    const previous = this.latest.get(connection);
    // Workers and requests begin and end transactions alike, so these belong to the statements between them.
    if (step.control === undefined) {
      if (!this.isWorker(step)) step.by = this.attribute(step);
      if (previous?.control === "begin") previous.by = step.by;
    } else if (step.control !== "begin") step.by = previous?.by;
    if (step.control !== undefined || touched(step).length > 0 || step.by !== undefined)
      this.latest.set(connection, step);
    this.steps.push(step);
    this.onStep?.(step);
  }

  /** Learns which steps occur without a request. */
  *watchIdle(): Task {
    this.clear();
    yield* sleep(this.time, idleWatch);
    const shapes = new Map<string, Step[]>();
    for (const step of this.steps) shapes.set(step.shape, [...(shapes.get(step.shape) ?? []), step]);
    for (const [shape, [step, ...later]] of shapes) {
      if (step === undefined || step.control !== undefined) continue;
      const gaps = later.map(({ event }, i) => event.at - (later[i - 1] ?? step).event.at);
      const period = gaps.length === 0 ? idleWatch : Math.max(...gaps);
      this.workers.set(shape, { step, period, polls: [step, ...later].every(hasFoundNothing) });
    }
  }

  /** When the last step ended that was not routine, or now if one is in progress. */
  activeAt(isCounted: (step: Step) => boolean = (step) => this.isWork(step)): Micros {
    let latest = 0;
    for (const step of this.steps)
      if (isCounted(step)) latest = Math.max(latest, step.event.end?.at ?? this.time.now);
    return latest;
  }

  /** Waits until the service has done nothing but poll for `quiet`, and its workers have seen what was written. */
  *settle(quiet: Micros): Task {
    const from = this.time.now;
    for (let round = 0; round < 10; round++) {
      const wait = quiet + this.workerPeriod();
      const due = Math.max(from, this.activeAt()) + wait;
      if (this.time.now >= due || this.time.now > from + settleMax + 3 * wait) return;
      yield* sleep(this.time, due - this.time.now);
      yield* until(this.time, settleMax, () => this.activeAt() < this.time.now);
    }
  }

  private workerPeriod(): Micros {
    const written = new Set(this.steps.flatMap((step) => (this.isWork(step) ? step.writes : [])));
    const concerned = [...this.workers.values()].filter(({ step }) =>
      touched(step).some((table) => written.has(table)),
    );
    return Math.max(0, ...concerned.map(({ period }) => period));
  }

  private isWorker({ shape, isBlocking }: Step): boolean {
    return isBlocking === true || this.workers.has(shape);
  }

  /** Whether a request has caused it, directly or through a worker. */
  private isWork(step: Step): boolean {
    if (step.control !== undefined) return step.by !== undefined;
    if (!this.isWorker(step)) return true;
    return this.workers.get(step.shape)?.polls !== false && !hasFoundNothing(step);
  }

  private describe(
    event: Step["event"],
    text: string,
    values: readonly unknown[],
  ): Omit<Step, "event" | "by"> {
    const stores = this.stores.filter(({ target }) => target === event.to);
    const [store] = stores;
    if (event.kind === "http" || store?.kind === "stand-in")
      return { ...callFootprint(event.to, text), kind: "http" };
    const footprints = stores.map((one) => one.footprint(text, values));
    const all = (name: "reads" | "writes" | "locks"): string[] =>
      footprints.flatMap((footprint) => footprint[name]);
    const kind = store?.kind ?? "sqlite";
    return {
      shape: text,
      ...footprints[0],
      reads: all("reads"),
      writes: all("writes"),
      locks: all("locks"),
      kind,
    };
  }
}

export function connectionOf({ event }: Step): string {
  return event.kind === "statement" ? event.connection : `${event.host} ${event.to}`;
}
