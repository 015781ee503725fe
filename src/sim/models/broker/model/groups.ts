import type { GroupSettings as Settings } from "../../../../core/broker/consume/group-settings.ts";
import type { GroupUpdate } from "../../../../core/broker/state/group-state.ts";
import type { StateModel } from "./state.ts";

/** What RocketMQ reports for a group that was created on first use. */
const defaults: Settings = {
  attributes: {},
  brokerId: 0,
  consumeBroadcastEnable: true,
  consumeEnable: true,
  consumeFromMinEnable: true,
  consumeMessageOrderly: false,
  consumeTimeoutMinute: 15,
  groupRetryPolicy: { type: "CUSTOMIZED" },
  groupSysFlag: 0,
  notifyConsumerIdsChangedEnable: true,
  retryMaxTimes: 16,
  retryQueueNums: 1,
  whichBrokerWhenConsumeSlowly: 1,
};
export const withDefaults = (settings: Partial<Settings> | undefined): Settings => ({
  ...defaults,
  ...settings,
});

/** The settings that differ from the defaults. */
export const customized = (given: Partial<Settings>): Partial<Settings> =>
  Object.fromEntries(
    Object.entries(defaults).flatMap(([key, usual]) => {
      const value = given[key as keyof Settings] ?? usual;
      return JSON.stringify(value) === JSON.stringify(usual) ? [] : [[key, value]];
    }),
  );

/** The brokers' configuration of consumer groups. */
export interface GroupConfig {
  readonly createsGroups: boolean;
  readonly imported: ReadonlyMap<string, Partial<Settings>>;
}

/** The replicated table of consumer groups. */
export class GroupTable {
  readonly settings: Map<string, Partial<Settings>> = new Map();
  isComplete = false;
  /** The number of entries that have changed the table. */
  changes = 0;

  update({ groups, ifAbsent, completes }: GroupUpdate, groupsMax: number): void {
    this.changes += 1;
    this.isComplete ||= completes === true;
    for (const { name, settings } of groups) {
      if (ifAbsent && (this.settings.has(name) || this.settings.size >= groupsMax)) continue;
      this.settings.set(name, settings);
    }
  }

  delete(name: string): void {
    this.changes += 1;
    this.settings.delete(name);
  }
}

/** Every group that exists. Until the table is complete, those from before format 2 are not in it. */
export function existingGroups(
  { groups, topics }: StateModel,
  { imported }: GroupConfig,
): ReadonlyMap<string, Partial<Settings>> {
  if (groups.isComplete) return groups.settings;
  const retried = [...topics.keys()].flatMap((topic) => /^%RETRY%(.+)/.exec(topic)?.[1] ?? []);
  return new Map([...retried.map((name) => [name, {}] as const), ...imported, ...groups.settings]);
}
