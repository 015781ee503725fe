/** What is run together. A side is a request, or the background work that a request has left. */
import type { Work } from "./aftermath.ts";
import type { State } from "./data.ts";
import type { HttpRequest } from "./http-message.ts";
import type { Recorded } from "./recorder.ts";
import type { BySide, Side, Step } from "./steps.ts";

export interface Pair {
  readonly recorded: BySide<Recorded>;
  /** As they are sent, apart from the ids that `prelude` generates. */
  readonly requests: BySide<HttpRequest>;
  /** Set for a side that is work of its recorded request. If B is work, it is that of A, or A once more. */
  readonly work: Partial<BySide<Work>>;
  readonly origins: BySide<string>;
  /** Whether B is the request A again, so that the two orders are alike. */
  readonly isDouble: boolean;
  readonly base: State;
  /** These requests are sent first in each run, and their work is held. */
  readonly prelude: readonly Recorded[];
  /** The work that is waiting when a run begins: that of A, or that of an earlier request. */
  readonly pending: Work | undefined;
  /** The tables that both requests merely renew. See `renewedTables`. */
  readonly renewed: readonly string[];
  /** See `Caches`. */
  readonly probes: readonly Recorded[];
  /** Whether the service restarts before each run, to clear its memory. */
  readonly restarts: boolean;
}

const suffixes: Readonly<Record<Work["kind"], string>> = {
  continuation: " (after the response)",
  job: " (job)",
  slow: " (later job)",
  delayed: " (later job)",
};

/** Such as `POST /orders`, or `POST /orders (job)`. */
export function labelOf({ recorded, work }: Pick<Pair, "recorded" | "work">, side: Side): string {
  const kind = work[side]?.kind;
  return kind === undefined ? recorded[side].route : labelOfWork(recorded[side], kind);
}

export function labelOfWork({ route }: Recorded, kind: Work["kind"]): string {
  return route + suffixes[kind];
}

/** That of the code which has sent this step. The side of a request includes the request's own work. */
export function labelOfStep(pair: Pair, side: Side, { shape }: Step): string {
  const recorded = pair.recorded[side];
  const sends = ({ steps }: Pick<Work, "steps">): boolean => steps.some((step) => step.shape === shape);
  const own = sends(recorded) ? undefined : Object.values(recorded.work).find(sends);
  return pair.work[side] === undefined && own !== undefined
    ? labelOfWork(recorded, own.kind)
    : labelOf(pair, side);
}

export function routeIn(label: string): string {
  const suffix = Object.values(suffixes).find((one) => label.endsWith(one)) ?? "";
  return label.slice(0, label.length - suffix.length);
}
