import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../../../faults/helpers.ts";

/**
 * The points at which an I/O error is most dangerous: while writing the term and vote, appending or
 * truncating.
 */
type Moment = "campaign" | "append" | "cut" | "any";
const moments: readonly Moment[] = ["campaign", "append", "append", "cut", "any"];
const watched: readonly TraceKind[] = ["role", "append", "truncate", "match"];

function isMoment(moment: Moment, event: TraceEvent): boolean {
  switch (moment) {
    case "campaign":
      return event.kind === "role" && event.role !== "pre-candidate";
    case "append":
      return event.kind === "append";
    case "cut":
      return event.kind === "truncate";
    default:
      return true;
  }
}

/**
 * Fails a disk's next write or sync at a random one of those points. The machine may lose power afterwards.
 */
export function diskError(world: FaultControls, every: Every): void {
  const name = "disk-error";
  let wanted: { readonly moment: Moment; readonly n: number } | undefined;
  world.repeat(name, every, (n) => {
    const moment = pick(world, { stream: `${name}.moment`, key: n }, moments);
    wanted = moment === undefined ? undefined : { moment, n };
  });
  world.watch(watched, (event) => {
    if (wanted === undefined || !isMoment(wanted.moment, event)) return;
    const { n } = wanted;
    wanted = undefined;
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const work = world.draw(`${name}.work`, n) % 3 === 0 ? "write" : "sync";
      return `${event.node} ${work}`;
    });
    const [who, work] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    if (node === undefined) return;
    world.failDisk(node, work === "write" ? "write" : "sync");
  });
  crashFailed(world);
}

/** The operator restarts a failed node. Sometimes the node crashes or loses power before that. */
function crashFailed(world: FaultControls): void {
  let failures = 0;
  world.watch(["standing"], (event) => {
    if (event.kind !== "standing" || event.standing !== "failed") return;
    const n = failures++;
    const value = world.decide({ kind: "failed-crash", key: `failed-crash#${n}`, prepares: true }, () => {
      const crash = world.draw("failed-crash", n) % 2 === 0;
      return crash
        ? `${event.node} ${world.draw("failed-crash.how", n) % 3 === 0 ? "kill" : "power"}`
        : undefined;
    });
    const [who, how] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    if (node === undefined) return;
    const afterTurns = within(world, { stream: "failed-crash.turns", key: n }, { low: 1, high: 20 });
    const downFor = within(world, { stream: "failed-crash.down", key: n }, { low: 0, high: 500_000 });
    world.crash(node, { how: how === "kill" ? "kill" : "power", afterTurns, downFor });
  });
}
