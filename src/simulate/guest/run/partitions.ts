import type { FaultControls } from "../../../sim/faults/fault-controls.ts";
import { defaultDuration, durationOf, pick } from "../../../sim/faults/helpers.ts";
import { faultTargets } from "./fault-targets.ts";
import type { RunState } from "./run-state.ts";
import { clientName } from "./timeline.ts";

/** Blocks traffic in both directions. Unlike the nemesis, it can involve the client. @returns its `heal`. */
export function partition(run: RunState, side: readonly string[], otherSide: readonly string[]): () => void {
  const { network, trace } = run.world;
  const processes = (names: readonly string[]) => names.flatMap((name) => run.peers.get(name)?.process ?? []);
  const pairs = processes(side).flatMap((a) =>
    processes(otherSide).flatMap((b) => [[a, b] as const, [b, a] as const]),
  );
  for (const [from, to] of pairs) network.cut(from, to);
  for (const sides of [
    [side, otherSide],
    [otherSide, side],
  ]) {
    run.world.count("cut");
    trace.fault("", "cut", sides.join(">"));
  }
  return () => {
    if (pairs.length > 0) trace.fault("", "heal", pairs.map(([from, to]) => `${from.id}>${to.id}`).join(","));
    for (const [from, to] of pairs.splice(0)) network.heal(from, to);
  };
}

/** Partitions also separate the client from one host. With a single host, no others are possible. */
export function partitionClient(run: RunState, faults: FaultControls): void {
  const name = "partition-client";
  const targets = faultTargets(run.plan, "partition", faults.machines);
  const mean = faults.settings["nemesis.partition"] * (targets.length > 1 ? 2 : 1);
  if (mean === 0) return;
  faults.repeat(name, { min: Math.ceil(mean / 2), max: Math.ceil((3 * mean) / 2) }, (n) => {
    const host = faults.decide({ kind: name, key: `${name}#${n}` }, () =>
      pick(faults, { stream: `${name}.who`, key: n }, targets),
    );
    if (host === undefined) return;
    const lasts = Math.min(durationOf(faults, name, n, defaultDuration), faults.duration - faults.now());
    faults.after(lasts, partition(run, [clientName], [host]));
  });
}
