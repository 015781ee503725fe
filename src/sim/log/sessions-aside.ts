import type { FaultSettings } from "../settings.ts";
import type { SimProcess } from "../world/process.ts";
import type { World } from "../world/world.ts";

/**
 * The offset from the usual session limit for this start of a node. Every start reads the configuration
 * again, and operators change it one node at a time.
 */
export function sessionsAside(world: World<FaultSettings>, process: SimProcess): number {
  const spread = world.settings["process.sessionsSpread"];
  if (spread === 0) return 0;
  const stream = world.random.stream(`sessions(${process.id})`);
  const aside = stream.between(process.life, 0, 2 * spread) - spread;
  if (aside !== 0) world.trace.fault(process.id, "sessions-aside", String(aside));
  return aside;
}
