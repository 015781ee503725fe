/**
 * What a plan with a `setup` learns once from trial starts of its hosts, instead of in every seed. The trials have a
 * seed of their own, so a run is the same whichever runs came before it.
 */
import { type Micros, second } from "../../../core/base/units.ts";
import { findDatabase } from "../databases/database.ts";
import type { Plan, RunOutcome, TimelineEvent } from "../protocol.ts";

export interface Preparation {
  /** The hosts that the setup waits for. The others, such as workers, never listen. */
  readonly listeners: readonly string[];
  /** Set if the runs start with the databases that a first start has left. */
  readonly reuse?: {
    readonly image: string;
    /** The programs start at this time, so that no row is from their future. */
    readonly at: Micros;
  };
}

/** Runs the hosts without faults until the listeners listen. The databases stay as they are afterwards. */
export type TrialStart = (preparation: Preparation) => Promise<RunOutcome>;

/** A host that has not listened by then is taken for a worker. */
export const startWithin: Micros = 60 * second;
/** A start with fewer statements costs less than the test of whether it can be skipped. */
const statementsMin = 30;
/** What Redis clients send when they connect. */
const greeting = /^(AUTH|CLIENT|HELLO|INFO|PING|P?SUBSCRIBE|SELECT)\b/i;

/** Of the plan that ran last. The images of older ones may have been discarded. */
let latest: { readonly setupId: string; readonly preparation: Preparation } | undefined;

export async function prepare(plan: Plan, start: TrialStart): Promise<Preparation | undefined> {
  const setupId = plan.setup?.id;
  if (latest?.setupId !== setupId) latest = undefined;
  if (setupId !== undefined) latest ??= { setupId, preparation: await learn(plan, setupId, start) };
  return latest?.preparation;
}

async function learn(plan: Plan, image: string, start: TrialStart): Promise<Preparation> {
  const hosts = plan.hosts.map(({ name }) => name);
  const first = await start({ listeners: hosts });
  // The seeds will report it.
  if (first.failure !== undefined) return { listeners: hosts };
  const listeners = hosts.filter((host) => first.coverage.listenedAt.has(host));
  const servers = hosts.filter((host) => findDatabase(host)?.image !== undefined);
  const digest = (): string => servers.map((host) => findDatabase(host)?.image?.digest()).join();
  const statements = first.timeline.filter(({ kind }) => kind === "statement").length;
  if (servers.length === 0 || statements < statementsMin || hasOtherEffects(plan, first, servers))
    return { listeners };
  const before = digest();
  // That start has waited long for the workers. What they did meanwhile must be left to the runs and their faults.
  const brief = listeners.length === hosts.length ? first : await start({ listeners });
  if (brief !== first && (brief.failure !== undefined || digest() !== before)) return { listeners };
  for (const host of servers) findDatabase(host)?.image?.save(image);
  const reused = { listeners, reuse: { image, at: brief.simulatedMicros } };
  const second = await start(reused);
  // Only a start that finds nothing left to do leaves the state of a first one.
  const isSame =
    second.failure === undefined &&
    second.starts === hosts.length &&
    listeners.every((host) => second.coverage.listenedAt.has(host)) &&
    digest() === before;
  return isSame ? reused : { listeners };
}

/** Whether a start has stored something outside the databases that can be reused. */
function hasOtherEffects(plan: Plan, outcome: RunOutcome, servers: readonly string[]): boolean {
  const isOther = (event: TimelineEvent): boolean =>
    event.kind === "statement"
      ? !servers.includes(event.to) && !greeting.test(event.text)
      : event.kind === "http" || event.kind === "tcp";
  return plan.metadata > 0 || outcome.coverage.diskWriters.length > 0 || outcome.timeline.some(isOther);
}
