import type { ServiceEvent } from "../../core/io/trace.ts";
import type { RunViolation } from "../../sim/engine/scenario.ts";
import type { Moment } from "./sentences.ts";

/**
 * The objects of a service that a violation is about. An assertion or an exception names none, so they are
 * taken from the last event of the turn that failed.
 */
export function objectsOf(violation: RunViolation, moments: readonly Moment[]): readonly string[] {
  const { about, checker, atMicros } = violation;
  if (about !== undefined) return withOwners(about, moments);
  if (checker !== "assertion" && checker !== "exception") return [];
  const last = moments.findLast(({ event }) => event.kind === "service");
  return last?.event.kind === "service" && last.at === atMicros ? last.event.about.slice(0, 1) : [];
}

/** Objects with fewer events than this explain too little. */
const eventsMin = 3;

/** Adds the objects that these belong to, if they have too few events: `stream a` for `segment 1 of a`. */
function withOwners(objects: readonly string[], moments: readonly Moment[]): readonly string[] {
  const events = moments.flatMap(({ event }) => (event.kind === "service" ? [event] : []));
  if (events.filter((event) => concerns(event, objects)).length >= eventsMin) return objects;
  const owns = (owner: string): boolean =>
    objects.some((object) => object.endsWith(` of ${owner.slice(owner.indexOf(" ") + 1)}`));
  return [...new Set([...objects, ...events.flatMap(({ about }) => about.filter(owns))])];
}

export function concerns({ about }: ServiceEvent, objects: readonly string[]): boolean {
  return about.some((object) => objects.includes(object));
}

/** The latest events are the most likely causes, so this many are always kept. */
const latestKept = 4;

/**
 * Orders the events of some objects by how much they explain: the latest few, then the last occurrence of each
 * action, then the last by each process, and then the repetitions. Each rank is ordered latest first.
 */
export function byRelevance<Timed extends Moment>(moments: readonly Timed[]): Timed[] {
  const seen = new Set<string>();
  const isNew = (key: string): boolean => !seen.has(key) && seen.add(key).has(key);
  const ranked = moments.toReversed().map((moment, age) => {
    const { event } = moment;
    const what = event.kind === "service" ? event.action : event.kind;
    const firsts = [isNew(what), isNew(`${event.node} ${what}`)];
    return { moment, rank: age < latestKept ? 0 : firsts[0] ? 1 : firsts[1] ? 2 : 3 };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ moment }) => moment);
}
