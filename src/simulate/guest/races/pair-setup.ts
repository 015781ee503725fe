/** Turns the plan of a pair into what is run. */
import type { Caches } from "./caches.ts";
import type { State } from "./data.ts";
import type { Pair } from "./pair.ts";
import { credentialsOf, type PairPlan } from "./pairs.ts";
import type { Recorded } from "./recorder.ts";
import { credentialHeader } from "./secret-fields.ts";
import type { Service } from "./service.ts";

export interface Setting {
  readonly recording: readonly Recorded[];
  readonly service: Service;
  readonly caches: Caches;
  readonly renewed: readonly string[];
  readonly restarts: boolean;
  /** Keeps all delayed work in a state from falling due. */
  postponed(state: State): State;
}

/** @returns undefined if this recording lacks the work that the plan names. */
export function pairOf(
  plan: PairPlan,
  { recording, service, caches, renewed, restarts, postponed }: Setting,
): Pair | undefined {
  const { a, b, from, as } = plan;
  const { of = a, kind, role, replays } = plan.work ?? {};
  const at = (index: number): Recorded => recording[index] as Recorded;
  const work = kind === undefined ? undefined : at(of).work[kind];
  if (kind !== undefined && work === undefined) return undefined;
  const pending = role === "own" ? undefined : work;
  const { request } = at(b);
  const headers =
    as === undefined
      ? request.headers
      : [...request.headers.filter(([name]) => !credentialHeader.test(name)), ...credentialsOf(at(as))];
  const isSameHost = request.host === at(a).request.host && !plan.isCrash;
  const host = isSameHost ? service.otherInstanceOf(request.host) : request.host;
  // A service that initializes itself in its first request may have a race only then.
  const start = restarts ? ", right after a start" : "";
  const user = as === undefined ? "" : `, as the user of request ${as + 1}`;
  const waiting = role === "pending" ? `, before the work of request ${of + 1} has run` : "";
  const again = from === a || work !== undefined ? "" : `, again before request ${b + 1}`;
  return {
    recorded: { A: at(a), B: at(b) },
    requests: { A: at(a).request, B: { ...request, host, headers } },
    work: {
      ...(work && (role === "side" || role === "twice") && { A: work }),
      ...(work && (role === "own" || role === "twice") && { B: work }),
    },
    origins: { A: `request ${a + 1}${again}${waiting}${start}`, B: `request ${b + 1}${user}` },
    isDouble: a === b && as === undefined && (role === undefined || role === "pending"),
    base: pending?.kind === "delayed" ? pending.base : postponed(pending?.base ?? at(from).base),
    prelude: [
      ...(pending?.kind === "continuation" ? [at(of)] : []),
      ...(replays ? recording.slice(of + 1, role === "side" ? b : a).filter(({ status }) => status > 0) : []),
    ],
    pending,
    renewed: renewed.filter((table) => [a, b].every((i) => at(i).renewed.has(table))),
    probes: caches.probesFor(at(a), at(b)),
    restarts,
  };
}
