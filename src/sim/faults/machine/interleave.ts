import type { CallSite, Step } from "../../world/steps.ts";
import type { FaultControls } from "../fault-controls.ts";
import { drawsOf, type Every, nodeNamed } from "../helpers.ts";
import { type InterferenceName, interferenceNames, prepareInterference } from "./interferences.ts";

/** Which steps a fault interferes with, and how. */
export interface StepTarget {
  readonly kind: string;
  readonly interferences: readonly InterferenceName[];
  /**
   * Returns the test that occurrence `n` applies to each step. Once it has rejected a site, it must keep doing
   * so: a replay takes the first step at the recorded site.
   */
  readonly sitesOf: (n: number) => (site: CallSite) => boolean;
  /** Unlike the test of a site, this also applies in a replay. */
  readonly ignores?: (step: Step) => boolean;
  /** Whether an occurrence uses up its site for the rest of the run. */
  readonly isOncePerSite?: boolean;
  /** How many occurrences may wait for a step. Default 1. */
  readonly waitingMax?: number;
}

/** At a read, these leave the same state as at the preceding write. */
const crashes: readonly InterferenceName[] = ["crash", "kill-then-lose-power"];
/** Consecutive seeds take turns with this many shares of the sites. */
const shares = 3;
/** An occurrence waits for a site that the run has reached at most this often. */
const countsMax = [1, 2, 4, 8, 32, 256, Number.POSITIVE_INFINITY];

/**
 * Interferes with single steps anywhere in the code. Random timing would nearly always hit heartbeats and
 * appends, so most occurrences wait for a rare call site. The seed rotates through sites and interferences:
 * it tries pairs that the preceding seeds did not, and still determines the run alone.
 */
export function interleave(world: FaultControls, every: Every): void {
  interfereWithSteps(world, every, {
    kind: "interleave",
    // Holds cost the run less progress than crashes, and few steps have a competitor, so those get more turns.
    interferences: [
      // The fault `race` has those.
      ...interferenceNames.filter((name) => !name.startsWith("overlap")),
      "delay",
      "compete",
      "delay",
      "compete",
      "compete-and-lose",
      "compete",
    ],
    // A start has dozens of rare reads, and nothing else runs in the process meanwhile.
    ignores: ({ site, process }) => {
      const machine = nodeNamed(world, process);
      return site.isReadOnly && machine !== undefined && !world.hasStarted(machine);
    },
    isOncePerSite: true,
    waitingMax: 4,
    sitesOf: (n) => {
      const isRare = rareSites(world, "interleave", n);
      return (site) => isRare(site) && (site.hash + world.seed) % shares === 0;
    },
  });
}

/** Accepts the sites that the run has seldom reached. How seldom varies by occurrence. */
export function rareSites(world: FaultControls, kind: string, n: number): (site: CallSite) => boolean {
  const countMax = countsMax[world.draw(`${kind}.rarity`, n) % countsMax.length] ?? 1;
  return ({ count }) => count <= countMax;
}

/**
 * Each occurrence waits for a step of the target. Its decision names the interference and the site, so it
 * still finds its place after shrinking has changed the timing of the run.
 */
export function interfereWithSteps(world: FaultControls, every: Every, target: StepTarget): void {
  const { kind, waitingMax = 1 } = target;
  const waiting: { readonly n: number; readonly accepts: (site: CallSite) => boolean }[] = [];
  const used = new Set<CallSite>();
  world.repeat(kind, every, (n) => {
    const recorded = world.recorded({ kind, key: `${kind}#${n}` });
    if (recorded === "") return;
    const siteName = recorded?.slice(recorded.indexOf(": ") + 2);
    waiting.push({
      n,
      accepts: recorded === undefined ? target.sitesOf(n) : ({ name }) => name === siteName,
    });
    if (recorded === undefined && waiting.length > waitingMax) waiting.shift();
  });
  world.watchSteps((step) => {
    if (waiting.length === 0 || used.has(step.site)) return false;
    const due = waiting.find(({ accepts }) => accepts(step.site));
    if (due === undefined || target.ignores?.(step) === true) return false;
    waiting.splice(waiting.indexOf(due), 1);
    if (target.isOncePerSite) used.add(step.site);
    interfere(world, target, step, due.n);
    return true;
  });
}

function interfere(world: FaultControls, target: StepTarget, step: Step, n: number): void {
  const { kind, interferences, isOncePerSite } = target;
  const context = { world, step, draw: drawsOf(world, kind, n) };
  const decided = world.decide({ kind, key: `${kind}#${n}` }, () => {
    const possible = interferences
      .filter((name) => !(isOncePerSite && step.site.isReadOnly && crashes.includes(name)))
      .filter((name) => prepareInterference(name, context) !== undefined);
    const turn = isOncePerSite ? Math.floor((step.site.hash + world.seed) / shares) : world.draw(kind, n);
    return `${possible[turn % possible.length] ?? "delay"}: ${step.site.name}`;
  });
  const name = interferenceNames.find((candidate) => decided?.startsWith(`${candidate}: `));
  if (name !== undefined) prepareInterference(name, context)?.();
}
