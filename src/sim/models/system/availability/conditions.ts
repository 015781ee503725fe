import type { NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Dice } from "../../../engine/dice.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import type { WorldSettings } from "../../../world/settings.ts";

/** Slow hardware, which a group must tolerate without configuration. */
export interface Condition {
  readonly name: string;
  /** The longest that one replicated write may take. */
  readonly writeTime: Micros;
  /** What the loss of a leader may add. */
  readonly failoverTime: Micros;
  /** Whether delays are regular enough that every leadership transfer succeeds. */
  readonly isSteady: boolean;
  begin(settings: WorldSettings, faults: FaultControls, dice: Dice): void;
}

function slowSyncs(sync: Micros): Condition {
  return {
    name: `syncs take ${sync / millisecond} ms`,
    writeTime: 3 * sync,
    failoverTime: 12 * sync + 3 * second,
    isSteady: true,
    begin: (settings) => {
      settings["disk.syncMin"] = sync - sync / 10;
      settings["disk.syncMax"] = sync;
    },
  };
}

const longLinks: Condition = {
  name: "round trips take 300 ms",
  writeTime: 2 * second,
  failoverTime: 10 * second,
  isSteady: true,
  begin: (settings) => {
    settings["network.latencyMin"] = 145 * millisecond;
    settings["network.latencyMax"] = 155 * millisecond;
  },
};

/** Lets the machines run only in short slices. */
function starve(faults: FaultControls, dice: Dice, machines: readonly NodeId[]): void {
  if (faults.now() >= faults.duration) return;
  const running = machines.filter((node) => !faults.isPaused(node));
  for (const node of running) faults.pause(node);
  faults.after(dice.between(200, 700) * millisecond, () => {
    for (const node of running) faults.resume(node);
    faults.after(dice.between(50, 400) * millisecond, () => starve(faults, dice, machines));
  });
}

const starvedCpus: Condition = {
  name: "every server stalls for up to 700 ms at a time",
  writeTime: 8 * second,
  failoverTime: 20 * second,
  isSteady: false,
  begin: (_, faults, dice) => {
    for (const node of faults.machines) starve(faults, dice, [node]);
  },
};

/** Too rare to be measured, as when the host of all servers takes a snapshot. */
const frozenHost: Condition = {
  name: "all servers stall together for 700 ms every 6 s",
  writeTime: second,
  failoverTime: 5 * second,
  isSteady: false,
  begin: (_, faults) =>
    faults.repeat("frozen-host", { min: 6 * second, max: 6 * second }, () => {
      for (const node of faults.machines) faults.pause(node);
      faults.after(700 * millisecond, () => {
        for (const node of faults.machines) faults.resume(node);
      });
    }),
};

export const conditions: readonly Condition[] = [
  slowSyncs(400 * millisecond),
  slowSyncs(2 * second),
  longLinks,
  starvedCpus,
  frozenHost,
];
