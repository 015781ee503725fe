import { isBuiltInGroup, isGroupName, requests, responseCodes } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { jsonBody, list, record } from "../protocol/shapes.ts";
import type { BrokerLog } from "../raft-log.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { deleteGroupEntry, groupsEntry, toJson } from "../state/entries.ts";
import type { ConsumerSettings } from "./consumer-settings.ts";
import { defaultGroupSettings, type GroupSettings, groupShape, type NamedGroup } from "./group-settings.ts";

/** Groups per entry, which then stays near 1 MiB. */
const batchMax = 512;
const listShape = record({ groupConfigList: list(groupShape, batchMax) });
const retryPrefix = "%RETRY%";

export const noGroup = (group: string): RemotingResponse =>
  refuse(
    responseCodes.noGroup,
    `the consumer group ${group} does not exist; create it with mqadmin updateSubGroup`,
  );

/**
 * Looks up, creates and deletes consumer groups. Format 1 had no table of groups. Until the leader has filled
 * it, a group also exists if it was imported from a RocketMQ master or has a retry topic.
 */
export class Groups {
  private readonly state: BrokerState;
  private readonly log: BrokerLog;
  private readonly config: ConsumerSettings;
  private readonly creating = new Set<string>();
  private isCompleting = false;

  constructor(state: BrokerState, log: BrokerLog, config: ConsumerSettings) {
    this.state = state;
    this.log = log;
    this.config = config;
  }

  private find(group: string): Partial<GroupSettings> | undefined {
    const { groups, topics } = this.state;
    const stored = groups.settings.get(group);
    if (stored !== undefined || groups.isComplete) return stored;
    return this.config.importedGroups?.get(group) ?? (topics.has(retryPrefix + group) ? {} : undefined);
  }

  exists(group: string): boolean {
    return this.find(group) !== undefined;
  }

  setting<Key extends keyof GroupSettings>(group: string, key: Key): GroupSettings[Key] {
    return this.find(group)?.[key] ?? defaultGroupSettings[key];
  }

  /** Whether consumers may use the group. */
  admits(group: string): boolean {
    return this.config.createsGroups || isBuiltInGroup(group) || this.exists(group);
  }

  /** Creates the groups that a consumer names, if that is enabled. The consumer's request does not wait. */
  use(names: readonly string[]): void {
    this.complete();
    const { state, creating } = this;
    if (!this.config.createsGroups) return;
    const created = names
      .filter(
        (name) => !this.exists(name) && !creating.has(name) && isGroupName(name) && !isBuiltInGroup(name),
      )
      .slice(0, Math.min(batchMax, state.groups.free));
    if (created.length === 0) return;
    for (const name of created) creating.add(name);
    const groups = created.map((name) => ({ name, settings: {} }));
    this.log.append([groupsEntry({ groups, ifAbsent: true })], () => {
      for (const name of created) creating.delete(name);
    });
  }

  /** The groups that exist, but are not in the table yet. */
  private unstored(): readonly NamedGroup[] {
    const { groups, topics } = this.state;
    if (groups.isComplete) return [];
    const names = new Set(this.config.importedGroups?.keys());
    for (const topic of topics.keys())
      if (topic.startsWith(retryPrefix)) names.add(topic.slice(retryPrefix.length));
    return [...names]
      .filter((name) => name !== "" && !groups.settings.has(name))
      .sort()
      .map((name) => ({ name, settings: this.find(name) ?? {} }));
  }

  private complete(): void {
    const { state } = this;
    if (state.groups.isComplete || this.isCompleting) return;
    const groups = this.unstored().slice(0, state.groups.free);
    const last = groups.length <= batchMax && { completes: true as const };
    this.isCompleting = true;
    this.log.append([groupsEntry({ groups: groups.slice(0, batchMax), ifAbsent: true, ...last })], () => {
      this.isCompleting = false;
    });
  }

  private configOf(groupName: string): object {
    return { groupName, ...defaultGroupSettings, ...this.find(groupName) };
  }

  /** @throws InvalidRequest */
  handle({ code, fields, body }: RemotingCommand, reply: Reply): void {
    const { group = "", groupName = "", cleanOffset } = fields;
    switch (code) {
      case requests.getConsumerGroup:
        return reply(this.admits(group) ? { body: toJson(this.configOf(group)) } : noGroup(group));
      case requests.getAllConsumerGroups: {
        const names = [...this.state.groups.settings.keys(), ...this.unstored().map(({ name }) => name)];
        const subscriptionGroupTable = Object.fromEntries(names.map((name) => [name, this.configOf(name)]));
        return reply({ body: toJson({ subscriptionGroupTable, forbiddenTable: {} }) });
      }
      case requests.createConsumerGroup:
        return this.update([jsonBody(body, groupShape)], reply, fields["ifAbsent"] === "true");
      case requests.createConsumerGroups:
        return this.update(jsonBody(body, listShape).groupConfigList, reply);
      default:
        return this.write(
          deleteGroupEntry({ name: groupName, cleansOffsets: cleanOffset === "true" }),
          reply,
        );
    }
  }

  private update(groups: readonly NamedGroup[], reply: Reply, ifAbsent = false): void {
    const { settings, free } = this.state.groups;
    if (groups.filter(({ name }) => !settings.has(name)).length <= free)
      return this.write(groupsEntry({ groups, ...(ifAbsent && { ifAbsent }) }), reply);
    const { groupsMax } = this.state.capacity;
    reply(
      refuse(
        responseCodes.forbidden,
        `this broker group stores at most ${groupsMax} consumer groups; delete unused ones`,
      ),
    );
  }

  private write(entry: Uint8Array, reply: Reply): void {
    this.complete();
    this.log.append([entry], (refusal) => reply(refusal ?? {}));
  }
}
