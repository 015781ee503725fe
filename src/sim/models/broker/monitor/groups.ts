import type { GroupSettings } from "../../../../core/broker/consume/group-settings.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { codes } from "../model/codes.ts";
import type { Command } from "../model/commands.ts";
import { type Frame, parse } from "../model/frames.ts";
import { customized, existingGroups, withDefaults } from "../model/groups.ts";
import { forbidden } from "../model/responses.ts";
import { afterWrite, type MonitorContext } from "./context.ts";
import type { Expectation } from "./link.ts";
import type { Write } from "./log-tap.ts";

type Config = Partial<GroupSettings> & { readonly groupName: string };

export const groupsOf = (context: MonitorContext): ReturnType<typeof existingGroups> =>
  existingGroups(context.state(), context.history.groupConfig);
export const settingsOf = (context: MonitorContext, group: string): GroupSettings =>
  withDefaults(groupsOf(context).get(group));

/** The model of how a leader creates, describes and deletes consumer groups. */
export class ConsumerGroupModel {
  private readonly context: MonitorContext;
  /** The latest entries that create each group, and that complete the table. */
  private readonly creations = new Map<string, Write>();
  private completion: Write | undefined;

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private get free(): number {
    return Math.max(0, this.context.history.capacity.groupsMax - this.context.state().groups.settings.size);
  }

  private write(command: Command): Write {
    const write = { commands: () => [command] };
    this.context.log.immediate.push(write);
    return write;
  }

  admits(group: string): boolean {
    const { context } = this;
    return (
      context.history.groupConfig.createsGroups || group === "TOOLS_CONSUMER" || groupsOf(context).has(group)
    );
  }

  /** Expects the entries that follow when a request names these groups. */
  use(names: readonly string[]): void {
    const { context, free } = this;
    const [state, existing] = [context.state(), groupsOf(context)];
    const isInFlight = (write: Write | undefined) => write !== undefined && write.result === undefined;
    if (!state.groups.isComplete && !isInFlight(this.completion)) {
      const earlier = [...existing.keys()].filter((name) => !state.groups.settings.has(name)).sort();
      const groups = earlier.slice(0, free).map((name) => ({ name, settings: existing.get(name) ?? {} }));
      this.completion = this.write({ kind: "groups", update: { groups, ifAbsent: true, completes: true } });
    }
    const groups = names
      .filter(
        (name) => name !== "TOOLS_CONSUMER" && !existing.has(name) && !isInFlight(this.creations.get(name)),
      )
      .slice(0, context.history.groupConfig.createsGroups ? free : 0)
      .map((name) => ({ name, settings: {} }));
    if (groups.length === 0) return;
    const write = this.write({ kind: "groups", update: { groups, ifAbsent: true } });
    for (const { name } of groups) this.creations.set(name, write);
  }

  expect({ code, fields, body }: Frame): Expectation {
    const { context } = this;
    const configOf = (groupName: string) => ({ groupName, ...settingsOf(context, groupName) });
    const { group = "", groupName: name = "", cleanOffset } = fields;
    if (code === requests.getConsumerGroup)
      return this.admits(group) ? { code: codes.success, json: configOf(group) } : { code: codes.noGroup };
    if (code === requests.getAllConsumerGroups) {
      const rows = [...groupsOf(context).keys()].map((one) => [one, configOf(one)]);
      return {
        code: codes.success,
        json: { subscriptionGroupTable: Object.fromEntries(rows), forbiddenTable: {} },
      };
    }
    if (code === requests.deleteConsumerGroup)
      return this.change({ kind: "deleteGroup", group: { name, cleansOffsets: cleanOffset === "true" } });
    const given = parse<Config & { readonly groupConfigList?: readonly Config[] }>(body);
    const groups = (given.groupConfigList ?? [given]).map((one) => ({
      name: one.groupName,
      settings: customized(one),
    }));
    const added = groups.filter((one) => !context.state().groups.settings.has(one.name));
    const update = { groups, ...(fields["ifAbsent"] === "true" && { ifAbsent: true as const }) };
    return added.length > this.free ? forbidden : this.change({ kind: "groups", update });
  }

  private change(command: Command): Expectation {
    this.use([]);
    return afterWrite(this.write(command));
  }
}
