import type { Overview } from "#operate/inspect/diagnose/overview";
import { type Fault, failoverMsMax, type Sim, settleMs, shuffled } from "./episodes.ts";

/** Injects a fault into one host. @returns a function that repairs it. */
export type HostFault = (host: string) => Promise<() => unknown>;
/** Picks the hosts for a fault. */
export type Victims = (healthy: Overview) => readonly string[];

/** A stall cannot be ended early, so it lasts for a whole episode. */
const stallMs = 2 * settleMs + failoverMsMax;

export function hostFaults(
  sim: Sim,
): Record<"killed" | "paused" | "isolated" | "full" | "stalled", HostFault> {
  return {
    killed: (host) => sim.crash(host).then(() => () => sim.restart(host)),
    paused: (host) => sim.pause(host).then(() => () => sim.resume(host)),
    // Clients, and so status, still reach it.
    isolated: async (host) => sim.partition([host]).heal,
    full: (host) => sim.fillDisk(host).then(() => () => sim.freeDisk(host)),
    stalled: async (host) => {
      await sim.stallDisk(host, stallMs);
      const ended = sim.sleep(stallMs);
      return () => ended;
    },
  };
}

export const anyOf =
  (hosts: readonly string[], count: number): Victims =>
  () =>
    shuffled(hosts).slice(0, count);

const inState =
  (wanted: string): Victims =>
  ({ services }) =>
    services
      .flatMap(({ servers }) => servers)
      .flatMap(({ state, machine }) => (state === wanted ? (machine ?? []) : []));

/** Of the only Raft group. */
export const groupVictims: Record<"leader" | "follower" | "followers", Victims> = {
  leader: inState("leader"),
  follower: (healthy) => shuffled(inState("follower")(healthy)).slice(0, 1),
  followers: inState("follower"),
};

/** Each kind of fault on each kind of victim, under names such as `full followers`. */
export function combine(
  kinds: Record<string, HostFault>,
  victims: Record<string, Victims>,
): Record<string, Fault> {
  const faults: Record<string, Fault> = {};
  for (const [kind, inject] of Object.entries(kinds))
    for (const [name, pick] of Object.entries(victims))
      faults[`${kind} ${name}`] = async (healthy) => {
        const repairs = await Promise.all(pick(healthy).map(inject));
        return () => Promise.all(repairs.map((repair) => repair()));
      };
  return faults;
}
