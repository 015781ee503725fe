/** The statements and calls of the service. */
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { HttpExchange, Statement } from "../protocol.ts";
import type { Footprint, Store } from "./stores/store.ts";

export type Side = "A" | "B";

export type BySide<Value> = Readonly<Record<Side, Value>>;

/** A statement or a call, as far as it is known before it runs. */
export interface Call extends Footprint {
  readonly kind: Exclude<Store["kind"], "stand-in"> | "http";
  readonly host: string;
  readonly connection: string;
}

export interface Step extends Call {
  /** The timeline completes it in place. */
  readonly event: Statement | HttpExchange;
  /** Whether a worker sends it again and again. */
  readonly isPoll: boolean;
  /** Whether it uses only the tables of a queue. See `Queues`. */
  readonly isOfQueue: boolean;
  /** The side whose request has caused it, directly or through a worker. A poll has none until it has found work. */
  by: Side | undefined;
}

export const sides: readonly Side[] = ["A", "B"];
export const otherSide: BySide<Side> = { A: "B", B: "A" };
/** Longer than any round trip. */
export const quietMin: Micros = 30 * millisecond;
const foundNothing = /^(no rows|null|\[\]|\{\}|0|\[ 0(, \d+)* \]|0 rows changed|(UPDATE|DELETE|INSERT 0) 0)$/;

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

export function hasFailed({ event }: Step): boolean {
  return event.kind === "statement" && event.end?.isError === true;
}

/** Whether a write may have had an effect. Redis answers 0 to some that have. */
export function hasChanged(step: Step): boolean {
  const mayWrite = step.writes.length > 0 || step.unknown === "writes";
  return (
    mayWrite && !hasFailed(step) && (step.kind === "redis" || step.kind === "jobs" || !hasFoundNothing(step))
  );
}

export function waitsForLock({ event }: Step): boolean {
  return event.kind === "statement" && event.blockers !== undefined && event.end === undefined;
}

/** Lets each step whose footprint is incomplete use all tables of its store that these runs have written. */
export function widened(steps: readonly Step[], all: readonly Step[], hidden: readonly string[]): Step[] {
  return steps.map((step) => {
    if (step.unknown === undefined) return step;
    const named = all.flatMap(({ event, writes }) => (event.to === step.event.to ? writes : []));
    const tables = [...new Set([...named, ...hidden])];
    const writes = step.unknown === "writes" ? [...step.writes, ...tables] : step.writes;
    return { ...step, reads: [...step.reads, ...tables], writes };
  });
}
