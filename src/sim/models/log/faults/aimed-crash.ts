import type { NodeId } from "../../../../core/base/brand.ts";
import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../../../faults/helpers.ts";
import type { CrashPoint } from "../../../faults/plan.ts";

const crashPoints: readonly CrashPoint[] = [
  "campaign",
  "first-append",
  "acknowledged",
  "committed",
  "truncation",
  "transfer",
];

const kindsOf: { readonly [danger in CrashPoint]: readonly TraceKind[] } = {
  campaign: ["role"],
  "first-append": ["append"],
  acknowledged: ["match"],
  committed: ["commit"],
  truncation: ["truncate"],
  transfer: ["transfer"],
};

/** The crash occurs within this many turns of the process after the crash point. */
const turnsMax = 8;
/** After half of the crashes the node restarts quickly, before the others have moved on without it. */
const quickRestartMax = 100_000;

/**
 * Crashes nodes at dangerous points and restarts them. `every` sets how often a random crash point is armed.
 */
export function aimedCrash(
  world: FaultControls,
  every: Every,
  { dangers = crashPoints }: { readonly dangers?: readonly CrashPoint[] },
  kind = "aimed-crash",
): void {
  let wanted: { readonly danger: CrashPoint; readonly n: number } | undefined;
  world.repeat("aim", every, (n) => {
    const danger = pick(world, { stream: "aim.danger", key: n }, dangers);
    wanted = danger === undefined ? undefined : { danger, n };
  });
  const kinds = [...new Set(dangers.flatMap((danger) => kindsOf[danger]))];
  world.watch(kinds, (event) => {
    if (wanted === undefined) return;
    const victim = victimOf(world, event, wanted);
    if (victim === undefined) return;
    const { n } = wanted;
    wanted = undefined;
    inject(world, victim, kind, n);
  });
}

export function crashDuringTruncation(world: FaultControls, every: Every): void {
  aimedCrash(world, every, { dangers: ["truncation"] }, "cut-tail");
}

/** Returns the node to crash if the event is the armed crash point. */
function victimOf(
  world: FaultControls,
  event: TraceEvent,
  { danger, n }: { readonly danger: CrashPoint; readonly n: number },
): NodeId | undefined {
  switch (danger) {
    case "campaign":
      return event.kind === "role" && event.role !== "pre-candidate" ? event.node : undefined;
    case "first-append":
      return event.kind === "append" && event.entries[0]?.kind === "no-op" ? event.node : undefined;
    case "acknowledged":
      return event.kind === "match" && event.index >= 0 ? event.node : undefined;
    case "committed":
      return event.kind === "commit" && event.leader ? event.node : undefined;
    case "truncation":
      return event.kind === "truncate" ? event.node : undefined;
    case "transfer":
      if (event.kind !== "transfer" || event.change !== "sent") return undefined;
      return world.draw("aim.transfer", n) % 2 === 0 ? event.node : event.to;
    default:
      return undefined;
  }
}

function inject(world: FaultControls, victim: NodeId, kind: string, n: number): void {
  const value = world.decide({ kind, key: `${kind}#${n}` }, () => {
    if (!world.isUp(victim)) return undefined;
    const how = world.draw("aim.how", n) % 2 === 0 ? "power" : "kill";
    return `${victim} ${how} ${within(world, { stream: "aim.turns", key: n }, { low: 1, high: turnsMax })}`;
  });
  const [who, how, turns] = value?.split(" ") ?? [];
  const node = nodeNamed(world, who);
  if (node === undefined) return;
  const { settings } = world;
  const range =
    world.draw("aim.soon", n) % 2 === 0
      ? { low: 0, high: quickRestartMax }
      : { low: settings["process.downMin"], high: settings["process.downMax"] };
  world.crash(node, {
    how: how === "power" ? "power" : "kill",
    afterTurns: Math.max(1, Number(turns) | 0),
    downFor: within(world, { stream: "aim.down", key: n }, range),
  });
}
