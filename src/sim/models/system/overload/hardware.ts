import { type Micros, second } from "../../../../core/base/units.ts";
import type { Dice } from "../../../engine/dice.ts";
import type { WorldSettings } from "../../../world/settings.ts";

export type Bottleneck = "link" | "3 Mbit/s" | "10 Mbit/s" | "disk" | "CPU";

const unlimited = {
  "network.hostBytesPerSecond": 0,
  "disk.bytesPerSecond": 0,
  "process.bytesPerSecond": 0,
  "process.frameTime": 0,
};
type Limits = typeof unlimited;
const limitNames = Object.keys(unlimited) as readonly (keyof Limits)[];

/** Senders start with a window of up to 256 KiB, which must not take much longer than a second. */
function drawLimits(dice: Dice, bottleneck: Bottleneck, copiesSent: number): Limits {
  const bytesPerSecond = dice.between(300, 700) * 1_000;
  if (bottleneck === "link")
    return { ...unlimited, "network.hostBytesPerSecond": copiesSent * bytesPerSecond };
  if (bottleneck === "3 Mbit/s") return { ...unlimited, "network.hostBytesPerSecond": 375_000 };
  if (bottleneck === "10 Mbit/s") return { ...unlimited, "network.hostBytesPerSecond": 1_250_000 };
  if (bottleneck === "disk") return { ...unlimited, "disk.bytesPerSecond": bytesPerSecond };
  // On a slower CPU, a single message of the default size would outlast an election timeout.
  const frameTime: Micros = dice.between(50, 300);
  return {
    ...unlimited,
    "process.bytesPerSecond": 2_500_000 + 2 * bytesPerSecond,
    "process.frameTime": frameTime,
  };
}

/** The limited hardware of a run: that of its settings, or else what the seed picks. It begins unlimited. */
export class Hardware {
  /** The bytes per microsecond that it can store, without any overhead. */
  readonly nominalRate: number;
  private readonly settings: WorldSettings;
  private readonly limits: Limits;

  constructor(settings: WorldSettings, dice: Dice, bottleneck: Bottleneck, copiesSent: number) {
    this.settings = settings;
    const isGiven = limitNames.some((name) => name.endsWith("PerSecond") && settings[name] > 0);
    this.limits = isGiven ? { ...settings } : drawLimits(dice, bottleneck, copiesSent);
    const rates = [
      this.limits["network.hostBytesPerSecond"] / copiesSent,
      this.limits["disk.bytesPerSecond"],
      this.limits["process.bytesPerSecond"] / (copiesSent + 1),
    ];
    this.nominalRate = Math.min(...rates.filter((rate) => rate > 0)) / second;
    this.setLimited(false);
  }

  setLimited(isLimited: boolean): void {
    for (const name of limitNames) this.settings[name] = (isLimited ? this.limits : unlimited)[name];
  }

  toString(): string {
    const { limits } = this;
    return limitNames.flatMap((name) => (limits[name] > 0 ? [`${name}=${limits[name]}`] : [])).join(", ");
  }
}
