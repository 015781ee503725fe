import type { GroupId } from "../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../core/base/units.ts";
import type { AppendOperation, History } from "../../sim/engine/history.ts";

/** An interval in which clients waited for appends and none was acknowledged. */
export interface Stall {
  readonly group: GroupId;
  readonly from: Micros;
  readonly to: Micros;
}

/** Every new cluster elects a leader first. Only a longer wait for its first acknowledgement is a stall. */
const firstElectionMax: Micros = second;

/**
 * All times in which one group acknowledged nothing, as clients saw them. Idle time does not count: a stall
 * begins only once a client is waiting.
 * @param until the end of the run.
 */
export function stallsOf({ group, operations }: History, until: Micros): Stall[] {
  const appends = operations.filter((operation): operation is AppendOperation => operation.kind === "append");
  const acknowledged = appends
    .filter(({ outcome }) => outcome === "ok")
    .sort((a, b) => a.returnedAt - b.returnedAt);
  const found: Stall[] = [];
  let next = appends.length - 1;
  let waitsSince = Number.POSITIVE_INFINITY;
  for (let i = acknowledged.length - 1; i > 0; i--) {
    const { invokedAt, returnedAt: to } = acknowledged[i] as AppendOperation;
    const { returnedAt: before } = acknowledged[i - 1] as AppendOperation;
    waitsSince = Math.min(waitsSince, invokedAt);
    // Unsuccessful calls also show that clients were waiting.
    for (; next >= 0 && (appends[next] as AppendOperation).invokedAt >= before; next--)
      waitsSince = Math.min(waitsSince, (appends[next] as AppendOperation).invokedAt);
    const from = Math.max(waitsSince, before);
    if (to > from) found.push({ group, from, to });
  }
  const [began, first, last] = [appends[0]?.invokedAt, acknowledged[0], acknowledged.at(-1)];
  if (began !== undefined && first !== undefined && first.returnedAt - began > firstElectionMax)
    found.push({ group, from: began, to: first.returnedAt });
  found.reverse();
  const unanswered = appends.filter(
    ({ invokedAt, outcome }) => outcome !== "ok" && invokedAt >= (last?.returnedAt ?? 0),
  );
  const from = unanswered[0]?.invokedAt ?? until;
  const to = unanswered.reduce(
    (end, { returnedAt, refusal }) => Math.max(end, Math.min(until, refusal?.at ?? returnedAt)),
    from,
  );
  return to > from ? [...found, { group, from, to }] : found;
}

/** Clients hardly notice a shorter wait. */
export const stallMin: Micros = 100 * millisecond;
const sameWithin: Micros = 10 * millisecond;

/** The long stalls. Two that are separated by only a brief success are merged. */
export function longerThan(all: readonly Stall[], min: Micros): Stall[] {
  const long: Stall[] = [];
  for (const stall of all) {
    if (lengthOf(stall) < min) continue;
    const last = long.at(-1);
    if (last?.group === stall.group && stall.from - last.to < sameWithin)
      long[long.length - 1] = { ...last, to: stall.to };
    else long.push(stall);
  }
  return long;
}

/** The stall around a given time, such as an election. Undefined if no client was waiting. */
export function stallAt(all: readonly Stall[], group: string, at: Micros): Stall | undefined {
  return all.find((stall) => stall.group === group && stall.to > at && stall.from <= at);
}

export function lengthOf({ from, to }: Stall): Micros {
  return to - from;
}
