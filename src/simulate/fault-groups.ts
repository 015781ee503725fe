import type { Decision } from "../sim/world/decisions.ts";

/** A TCP write is delivered in two parts. */
export const splitSegment = "split-segment";

/**
 * The faults of a run as a user counts them, in order. The unsynced sectors that survive one power loss of a
 * disk are one fault, and so are all split writes.
 */
export function faultGroups(decisions: readonly Decision[]): Decision[][] {
  const groups = new Map<unknown, Decision[]>();
  for (const decision of decisions) {
    const { kind, key, at } = decision;
    const id =
      kind === splitSegment ? kind : kind === "unsynced-survives" ? `${key.split("#")[0]} ${at}` : decision;
    const group = groups.get(id) ?? [];
    group.push(decision);
    groups.set(id, group);
  }
  return [...groups.values()];
}
