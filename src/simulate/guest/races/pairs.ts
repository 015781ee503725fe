/** Chooses the pairs of requests to try, the most promising first. */
import type { Headers } from "./http-message.ts";
import type { Recorded } from "./recorder.ts";
import { renewedTables } from "./renewals.ts";
import { credentialHeader } from "./secret-fields.ts";
import { isSuccess } from "./service.ts";
import { touched } from "./steps.ts";

/** It names requests by their positions, so that it stays valid if the script is recorded again. */
export interface PairPlan {
  readonly a: number;
  /** Not before `a`. */
  readonly b: number;
  /** Both start from the state before this request, which is `a` or `b`. */
  readonly from: number;
  /** B carries the credentials of this request. */
  readonly as?: number;
  /** They start from the last state in which a repetition of the request succeeds. */
  readonly isAtLimit?: boolean;
}

/** A long script repeats itself. So many pairs are tried of those that have the same routes and statements. */
const alikeMax = 3;
const otherUsersMax = 3;

export function credentialsOf({ request }: Recorded): Headers {
  return request.headers.filter(([name]) => credentialHeader.test(name));
}

/** @param background the tables that change without any request. */
export function planPairs(recording: readonly Recorded[], background: ReadonlySet<string>): PairPlan[] {
  const routine = [...renewedTables(recording)];
  const ignoredIn = ({ renewed }: Recorded): Set<string> =>
    new Set([...background, ...routine.filter((table) => renewed.has(table))]);
  const accesses = new Map(recording.map((one) => [one, accessOf(one, ignoredIn(one))]));
  const writers = recording.filter(
    (one) => one.status > 0 && (accesses.get(one)?.writes.length || isRefusal(one)),
  );
  /** How many tables one writes and the other uses. Those that it reads count more. */
  const overlap = (one: Recorded, other: Recorded): number => {
    const { writes = [] } = accesses.get(one) ?? {};
    const { reads = [], all = [] } = accesses.get(other) ?? {};
    return writes.reduce((sum, table) => sum + (reads.includes(table) ? 3 : all.includes(table) ? 1 : 0), 0);
  };
  const alike = new Map<string, number>();
  const isNew = (kind: string, ...requests: Recorded[]): boolean => {
    const key = JSON.stringify([
      kind,
      requests.map((one) => accesses.get(one)?.signature),
      relationOf(requests),
    ]);
    return (alike.set(key, (alike.get(key) ?? 0) + 1).get(key) ?? 0) <= alikeMax;
  };
  const doubles = writers
    .filter((one) => overlap(one, one) > 0 && isNew("twice", one))
    .sort((x, y) => overlap(y, y) - overlap(x, x));
  const double = ({ index }: Recorded): PairPlan => ({ a: index, b: index, from: index });
  const mixed = writers
    .flatMap((a) =>
      writers.filter((b) => b.index > a.index).map((b) => ({ a, b, score: overlap(a, b) + overlap(b, a) })),
    )
    .filter(({ score }) => score > 0)
    .sort((x, y) => y.score - x.score || x.b.index - x.a.index - (y.b.index - y.a.index))
    .filter(({ a, b }) => isNew("with", a, b));
  const planned: PairPlan[] = [
    ...doubles.map(double),
    ...doubles.filter(({ status }) => isSuccess(status)).map((one) => ({ ...double(one), isAtLimit: true })),
    ...doubles.flatMap((one) => otherUsers(one, recording).map((as) => ({ ...double(one), as }))),
    ...mixed.map(({ a, b }) => ({ a: a.index, b: b.index, from: a.index })),
  ];
  return inRounds(planned, recording);
}

/** Every combination of routes is tried once before any is tried again, in case the budget runs out. */
function inRounds(pairs: readonly PairPlan[], recording: readonly Recorded[]): PairPlan[] {
  const counts = new Map<string, number>();
  const ranked = pairs.map((pair) => {
    const { a, b, as, isAtLimit } = pair;
    const [first, second] = [recording[a], recording[b]] as [Recorded, Recorded];
    const routes = [first.route, second.route].sort();
    const user = as === undefined ? "" : `${credentialsOf(recording[as] as Recorded)}`;
    const key = JSON.stringify([routes, a === b, isAtLimit, user]);
    const earlier = counts.get(key) ?? 0;
    counts.set(key, earlier + 1);
    return { pair, earlier };
  });
  return ranked.sort((x, y) => x.earlier - y.earlier).map(({ pair }) => pair);
}

/** It may write in another state. */
function isRefusal({ status, request }: Recorded): boolean {
  return status >= 400 && request.method !== "GET";
}

function accessOf(
  { steps, changed, route, status }: Recorded,
  ignored: ReadonlySet<string>,
): { reads: string[]; writes: string[]; all: string[]; signature: string } {
  const writes = [...new Set([...steps.flatMap((step) => step.writes), ...changed])].filter(
    (table) => !ignored.has(table),
  );
  return {
    reads: steps.flatMap((step) => step.reads),
    writes,
    all: [...steps.flatMap(touched), ...writes],
    signature: [route, status, ...new Set(steps.map(({ shape }) => shape))].join("\n"),
  };
}

/** Whether two requests have the same user, path and body. */
function relationOf([a, b]: readonly Recorded[]): boolean[] {
  if (a === undefined || b === undefined) return [];
  return [
    `${credentialsOf(a)}` === `${credentialsOf(b)}`,
    a.request.path === b.request.path,
    a.request.body.equals(b.request.body),
  ];
}

/** The nearest requests that have other credentials, one for each. A later one may be of a user who has logged in. */
function otherUsers(one: Recorded, recording: readonly Recorded[]): number[] {
  const own = `${credentialsOf(one)}`;
  const nearest = new Map<string, number>();
  for (const other of [...recording.slice(0, one.index).reverse(), ...recording.slice(one.index)]) {
    const credentials = `${credentialsOf(other)}`;
    if (credentials !== "" && credentials !== own && !nearest.has(credentials))
      nearest.set(credentials, other.index);
  }
  return own === "" ? [] : [...nearest.values()].slice(0, otherUsersMax);
}
