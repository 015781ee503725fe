import type { GroupSettings, NamedGroup } from "../consume/group-settings.ts";
import type { ConsumerOffset } from "./entries.ts";
import type { StateTables, Table } from "./state-tables.ts";

export interface GroupUpdate {
  readonly groups: readonly NamedGroup[];
  /** A group that exists keeps its settings. */
  readonly ifAbsent?: true;
  /** With these, the table has all groups from before format 2. */
  readonly completes?: true;
}

export interface GroupDeletion {
  readonly name: string;
  readonly cleansOffsets: boolean;
}

export interface OffsetReset {
  readonly offsets: readonly ConsumerOffset[];
  /** Whether the group's pull consumers are sent to the new offsets. */
  readonly redirects: boolean;
}

type Position = Omit<ConsumerOffset, "offset">;
const keyOf = ({ group, topic, queue }: Position): string => `${group}@${topic}@${queue}`;

/** The replicated settings of consumer groups, and their offset resets. All are empty in format 1. */
export class GroupState {
  readonly settings: Table<Partial<GroupSettings>>;
  /** The resets that no consumer has followed yet. Each has a consumer offset, or had one in a deleted topic. */
  private readonly resets: Table<number>;
  private readonly flags: Table<true>;
  private readonly groupsMax: number;

  constructor(tables: StateTables, groupsMax: number) {
    this.settings = tables.define("groups");
    this.resets = tables.define("resets");
    this.flags = tables.define("group-flags");
    this.groupsMax = groupsMax;
  }

  get isComplete(): boolean {
    return this.flags.has("complete");
  }

  /** How many more groups the table takes. */
  get free(): number {
    return Math.max(0, this.groupsMax - this.settings.size);
  }

  update({ groups, ifAbsent, completes }: GroupUpdate): void {
    for (const { name, settings } of groups)
      if (!ifAbsent || (this.free > 0 && !this.settings.has(name))) this.settings.set(name, settings);
    if (completes) this.flags.set("complete", true);
  }

  pendingReset(position: Position): number | undefined {
    return this.resets.size === 0 ? undefined : this.resets.get(keyOf(position));
  }

  setPendingReset(position: Position, offset: number | undefined): void {
    if (offset === undefined) this.resets.delete(keyOf(position));
    else this.resets.set(keyOf(position), offset);
  }

  dropResets(isDropped: (position: Omit<Position, "queue">) => boolean): void {
    for (const key of this.resets.keys()) {
      const [, topic = "", ...group] = key.split("@").reverse();
      if (isDropped({ group: group.reverse().join("@"), topic })) this.resets.delete(key);
    }
  }

  /** A pop consumer follows a reset without a notification. */
  completeResets({ group, topic }: Omit<Position, "queue">, queues: number): void {
    for (let queue = 0; queue < queues && this.resets.size > 0; queue++)
      this.resets.delete(keyOf({ group, topic, queue }));
  }

  /**
   * A running consumer keeps committing its old offset until it learns of a reset, so only a commit of the new
   * offset counts. That commit completes the reset.
   */
  acceptCommit(commit: ConsumerOffset): boolean {
    const reset = this.pendingReset(commit);
    if (reset === commit.offset) this.setPendingReset(commit, undefined);
    return reset === undefined || reset === commit.offset;
  }
}
