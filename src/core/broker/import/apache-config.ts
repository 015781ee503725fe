import { groupShape, type NamedGroup } from "../consume/group-settings.ts";
import { defaultTopic } from "../protocol/codes.ts";
import { InvalidRequest } from "../protocol/shapes.ts";
import type { ConsumerOffset, Topic } from "../state/entries.ts";
import { discardTopic } from "../state/origins.ts";

/** The names of the files in the `config` folder. */
export const legacyConfigNames = ["topics", "subscriptionGroup", "consumerOffset", "delayOffset"] as const;
export type LegacyConfigName = (typeof legacyConfigNames)[number];
/** The parsed content of each file; undefined if it is missing or corrupt. */
export type LegacyTables = { readonly [name in LegacyConfigName]: unknown };

/** The content of a legacy master's `config` folder. */
export interface LegacyConfig {
  /** Undefined if that file is missing. The topics are then derived from the messages. */
  readonly topics: { readonly table: ReadonlyMap<string, Topic>; readonly changedAt: number } | undefined;
  readonly groups: readonly string[];
  /** The groups with valid settings. */
  readonly groupSettings: readonly NamedGroup[];
  readonly offsets: readonly ConsumerOffset[];
  /** False if their file is missing or corrupt. */
  readonly hasOffsets: boolean;
  /** For each delay level, the offset of the first undelivered message. */
  readonly delayed: ReadonlyMap<number, number>;
}

interface LegacyTopic {
  readonly readQueueNums?: number;
  readonly writeQueueNums?: number;
  readonly perm?: number;
}

const systemTopics = /^(RMQ_SYS_|rmq_sys_|%SYS%)|^(SCHEDULE_TOPIC_XXXX|SELF_TEST_TOPIC|OFFSET_MOVED_EVENT)$/;
const systemGroups =
  /^(CID_ONS|CID_RMQ_SYS_|CID_SYS_)|^(SELF_TEST_[CP]_GROUP|(TOOLS|FILTERSRV|SCHEDULE|DEFAULT)_CONSUMER)$/;

/** Whether a topic is one of RocketMQ's system topics. */
export const isSystemTopic = (name: string): boolean =>
  name === defaultTopic || name === discardTopic || systemTopics.test(name);

/** The entries of the table in an object's `name` property. */
function entriesOf<T>(from: unknown, name: string): readonly (readonly [string, T])[] {
  const table = (from as { readonly [key: string]: unknown } | null | undefined)?.[name];
  return typeof table === "object" && table !== null ? Object.entries(table) : [];
}

const count = (value: unknown, fallback: number): number =>
  Number.isInteger(value) && Number(value) > 0 && Number(value) <= 1_024 ? Number(value) : fallback;

function validGroup(config: object): NamedGroup | undefined {
  try {
    return groupShape(config, "group");
  } catch (error) {
    if (error instanceof InvalidRequest) return undefined;
    throw error;
  }
}

export function legacyConfigOf(tables: LegacyTables): LegacyConfig {
  const topics = entriesOf<LegacyTopic>(tables.topics, "topicConfigTable");
  const version = (tables.topics as { readonly dataVersion?: { readonly timestamp?: number } } | undefined)
    ?.dataVersion;
  const groups = entriesOf<object>(tables.subscriptionGroup, "subscriptionGroupTable").filter(
    ([name]) => !systemGroups.test(name),
  );
  const table = new Map(
    topics
      .filter(([name]) => !isSystemTopic(name))
      .map(([name, { readQueueNums, writeQueueNums, perm = 6 }]) => [
        name,
        {
          name,
          readQueues: count(readQueueNums, 1),
          writeQueues: count(writeQueueNums, 1),
          permission: perm & 7,
        },
      ]),
  );
  return {
    topics: topics.length === 0 ? undefined : { table, changedAt: Number(version?.timestamp) || 0 },
    groups: groups.map(([name]) => name),
    groupSettings: groups.flatMap(([groupName, config]) => validGroup({ ...config, groupName }) ?? []),
    offsets: entriesOf<object>(tables.consumerOffset, "offsetTable").flatMap(([key, queues]) => {
      const at = key.indexOf("@");
      const [topic, group] = [key.slice(0, at), key.slice(at + 1)];
      return Object.entries(queues).flatMap(([queue, offset]) =>
        Number.isSafeInteger(offset) && offset >= 0 ? [{ group, topic, queue: Number(queue), offset }] : [],
      );
    }),
    hasOffsets: tables.consumerOffset !== undefined,
    delayed: new Map(
      entriesOf<number>(tables.delayOffset, "offsetTable").map(([level, offset]) => [Number(level), offset]),
    ),
  };
}
