import { type Micros, millisecond } from "../../core/base/units.ts";
import type { FaultSettings } from "../faults/settings.ts";
import type { SimProcess } from "../world/process.ts";
import type { World } from "../world/world.ts";

/**
 * The offset from the usual session limit for this start of a node. Every start reads the configuration
 * again, and operators change it one node at a time.
 */
export function sessionLimitOffset(world: World<FaultSettings>, process: SimProcess): number {
  const spread = world.settings["process.sessionsSpread"];
  if (spread === 0) return 0;
  const stream = world.random.stream(`sessions(${process.id})`);
  const offset = stream.between(process.life, 0, 2 * spread) - spread;
  if (offset !== 0) world.trace.fault(process.id, "sessions-aside", String(offset));
  return offset;
}

/** The fault of a node whose configuration adds to the usual election timeouts. Its detail is the amount. */
export const longerTimeouts = "longer-timeouts";

/** For this start of a node, what its configuration adds to the usual election timeouts. */
export function timeoutOffset(world: World<FaultSettings>, process: SimProcess): Micros {
  const spread = world.settings["process.limitsSpread"];
  if (spread === 0) return 0;
  const offset =
    world.random.stream(`timeouts(${process.id})`).between(process.life, 0, spread) * 150 * millisecond;
  world.trace.fault(process.id, longerTimeouts, String(offset));
  return offset;
}

/** Returns a copy in which the named limits may be lower, as one server's configuration file has them. */
export type VaryLimits = <Name extends string, Limits extends Readonly<Record<Name, number>>>(
  limits: Limits,
  names: readonly Name[],
) => Limits;

/** For this start of a process, halves each limit up to `process.limitsSpread` times. */
export function limitsVariation(world: World<FaultSettings>, process: SimProcess): VaryLimits {
  const spread = world.settings["process.limitsSpread"];
  return (limits, names) => {
    if (spread === 0) return limits;
    const lowered = names.map((name) => {
      const halvings = world.random.stream(`limits(${process.id}).${name}`).between(process.life, 0, spread);
      return [name, Math.ceil(limits[name] / (1 << halvings))];
    });
    return { ...limits, ...Object.fromEntries(lowered) };
  };
}
