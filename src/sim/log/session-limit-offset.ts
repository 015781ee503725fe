import type { FaultSettings } from "../settings.ts";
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
