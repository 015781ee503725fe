import { kibibyte, type Micros, millisecond, second } from "../../core/base/units.ts";
import type { SeededRandom } from "../world/random.ts";
import type { FaultRanges } from "./settings.ts";

export const regimeNames = [
  "slow-disks",
  "slow-links",
  "error-bursts",
  "idle",
  "single-client",
  "large-state",
  "unequal-limits",
] as const;

/** The conditions of an application's own machine and code. */
export const clientRegimeNames = [
  "thin-client-links",
  "slow-lookups",
  "paused-clients",
  "blocking-handlers",
  "fresh-clients",
  "large-payloads",
] as const;

export const allRegimeNames: readonly Regime[] = [...regimeNames, ...clientRegimeNames];

/** A condition that lasts for a whole run. It consists of settings, so it can be overridden and shrunk. */
export type Regime = (typeof regimeNames)[number] | (typeof clientRegimeNames)[number];

const regimes: Readonly<Record<Regime, (duration: Micros) => FaultRanges>> = {
  // An election needs two syncs in a row within its timeout.
  "slow-disks": () => ({
    "disk.syncMin": [5 * millisecond, 15 * millisecond],
    "disk.syncMax": [15 * millisecond, 40 * millisecond],
    "disk.readMax": [1 * millisecond, 8 * millisecond],
    "disk.writeMax": [200, 4 * millisecond],
  }),
  "slow-links": () => ({
    "network.latencyMin": [4 * millisecond, 12 * millisecond],
    "network.latencyMax": [12 * millisecond, 25 * millisecond],
  }),
  "error-bursts": () => ({
    "disk.errorBurst": [5 * millisecond, 200 * millisecond],
    "network.resetBurst": [20 * millisecond, 600 * millisecond],
  }),
  idle: (duration) => ({ "nemesis.idleClients": Math.floor(duration / 4) }),
  "single-client": () => ({ "load.clients": 1 }),
  "large-state": () => ({ "load.largeState": 1, "load.entryBytesMax": [2 * kibibyte, 4 * kibibyte] }),
  "unequal-limits": () => ({ "process.limitsSpread": 3 }),
  // From 1 to 2 Mbit/s.
  "thin-client-links": () => ({ "client.bytesPerSecond": [125_000, 250_000] }),
  "slow-lookups": () => ({ "client.lookupMax": [2 * second, 6 * second] }),
  "paused-clients": () => ({ "client.pause": [0.002, 0.04], "client.pauseMax": [3 * second, 12 * second] }),
  "blocking-handlers": () => ({
    "client.block": [0.2, 1],
    "client.blockMax": [20 * millisecond, 400 * millisecond],
  }),
  "fresh-clients": () => ({ "load.freshClients": 1 }),
  "large-payloads": () => ({ "load.largePayloads": 1 }),
};

/** With all regimes allowed, about half of the runs have none, and one in seven has several. */
const regimeOneIn = 10;
/** Most faults of clients need two conditions at once, such as large payloads on a thin link. */
const clientRegimeOneIn = 2;

/** Picks the regimes of a run. @returns their settings. */
export function drawRegimes(
  scenario: { readonly name: string; readonly duration: Micros; readonly regimes?: readonly Regime[] },
  random: SeededRandom,
): FaultRanges {
  const stream = random.stream(`regimes(${scenario.name})`);
  const picked = (scenario.regimes ?? []).filter((name) => {
    const number = allRegimeNames.indexOf(name);
    return stream.draw(number) % (number < regimeNames.length ? regimeOneIn : clientRegimeOneIn) === 0;
  });
  return Object.assign({}, ...picked.map((name) => regimes[name](scenario.duration)));
}
