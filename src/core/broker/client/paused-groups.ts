import { looseJsonIn } from "../protocol/loose-json.ts";

/** A broker group's consumer groups, by name. */
export type GroupTable = { readonly [name: string]: { readonly consumeEnable?: boolean } };

/** @param body of the response to `getAllConsumerGroups`. */
export const groupTableIn = (body: Uint8Array): GroupTable =>
  looseJsonIn<{ subscriptionGroupTable?: GroupTable }>(body).subscriptionGroupTable ?? {};

/**
 * A broker group that was added after a consumer group was paused does not know that group, and would deliver to it. Create
 * these there before it gains a topic, with `ifAbsent`, so that a concurrent resumption wins.
 * @returns the settings of the groups that are paused in any table, and missing from its own.
 */
export function missingPauses(own: GroupTable, all: Iterable<GroupTable>): readonly object[] {
  const paused = new Map<string, object>();
  for (const table of all)
    for (const [name, settings] of Object.entries(table))
      if (settings.consumeEnable === false && !Object.hasOwn(own, name)) paused.set(name, settings);
  return [...paused.values()];
}
