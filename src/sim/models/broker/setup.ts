import { kibibyte, type Micros, mebibyte, millisecond, second } from "../../../core/base/units.ts";
import { type Capacity, defaultCapacity } from "../../../core/broker/capacity.ts";
import type { MessagingSettings } from "../../../core/broker/messaging-settings.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { NodeLimits } from "../../../core/node/config.ts";
import type { Dice } from "../../engine/dice.ts";
import type { WorkloadWorld } from "../../engine/scenario.ts";
import { defaultDelayLevels, shortDelayLevels } from "./model/delays.ts";
import { replyTopic } from "./workload/names.ts";

/** What the seed decides about a run of brokers. */
export interface Setup {
  /** How much faster the clocks of brokers and clients run than Raft's, so that locks expire and retries come due. */
  readonly speed: number;
  readonly capacity: Capacity;
  /** `messageDelayLevel`. */
  readonly delayLevels: string;
  /** `autoCreateSubscriptionGroup`. */
  readonly createsGroups: boolean;
  readonly delayMsMax: number;
  readonly messaging: MessagingSettings;
  /** The format of the commit log that the group imports, if any. */
  readonly legacy: "plain" | "dledger" | undefined;
  /** Until this time the group stays in format 4, as if a member ran the previous release. */
  readonly keepsBacklogsFrom: Micros;
  /** Whether `fileReservedTime` is set. */
  readonly expiresUnfinished: boolean;
  /** The retention time, on Raft's clock. Without it, only a legacy master's messages expire by age. */
  readonly retentionTime?: (hasFaults: boolean) => Micros;
  /** Leaves it to the clients to notice an unfinished message that expires. */
  readonly isRetentionUnmonitored?: true;
  /** By how much the brokers' wall clocks are wrong, for a moment every few seconds. */
  readonly clockError: Micros;
  /** Bytes of messages that are delayed beyond the end of the run. */
  readonly backlogBytes: number;
  /** `drainSeconds`. Without it, each stop picks a short time, or closes the broker as if every step had timed out. */
  readonly drainTime?: Micros;
  /** The limits of the brokers' log, if they are not the simulator's small ones. */
  readonly nodeLimits?: NodeLimits;
  /** Whether the brokers require signatures. */
  readonly hasAcl: boolean;
  /** `aclAdminUnrestricted`. */
  readonly areAdminsUnrestricted: boolean;
  /** From this time, every file system exceeds its limit for a second. */
  readonly diskLimitAt: Micros | undefined;
}

/** The parts of a setup that a scenario does not leave to the seed. */
export type FixedSetup = Partial<Omit<Setup, "capacity">> & { readonly capacity?: Partial<Capacity> };

/** @param fixedSpeed several intervals are scaled by the speed, so it cannot be replaced afterwards. */
export function drawSetup(dice: Dice, fixedSpeed?: number): Setup {
  const scaled = (name: keyof Capacity, oneIn: number, low: number, span: number): number =>
    dice.oneIn(oneIn) ? low + dice.below(span) : defaultCapacity[name];
  const speed = dice.pick(fixedSpeed === undefined ? [1, 4, 10, 30, 30] : [fixedSpeed]);
  return {
    speed,
    delayLevels: dice.pick([defaultDelayLevels, defaultDelayLevels, shortDelayLevels]),
    createsGroups: !dice.oneIn(5),
    capacity: {
      topicsMax: scaled("topicsMax", 5, 14, 8),
      topicTableBytesMax: scaled("topicTableBytesMax", 5, 1_600, 800),
      positionsMax: scaled("positionsMax", 3, 6, 20),
      groupsMax: scaled("groupsMax", 4, 5, 3),
      youngQueueMax: scaled("youngQueueMax", 2, 1, 60),
      transactionsMax: scaled("transactionsMax", 4, 2, 8),
      inFlightMax: scaled("inFlightMax", 2, 3, 20),
      skippedMax: scaled("skippedMax", 2, 1, 8),
      responseBytesMax: dice.pick([8, 16, 48]) * kibibyte,
      indexBufferRecords: dice.pick([8, 30, 200]),
      indexFlushBytes: dice.pick([2, 6, 30]) * kibibyte,
      indexPageBytes: dice.pick([256, 512, 2_048]),
      indexPagesPerWrite: defaultCapacity.indexPagesPerWrite,
      indexCachePages: dice.pick([4, 32, 1_024]),
      chunkMessages: 3 + dice.below(40),
      smallBacklogBytes: scaled("smallBacklogBytes", 3, 0, 64 * kibibyte),
    },
    delayMsMax: dice.pick([30_000, 600_000, 7_200_000]),
    legacy: dice.pick([undefined, undefined, "plain", "dledger"]),
    messaging: {
      cluster: "cluster",
      region: dice.pick(["DefaultRegion", "欧洲"]),
      isTraceOn: !dice.oneIn(4),
      systemTopics: dice.oneIn(2) ? [replyTopic] : [],
      isPropertyFilterEnabled: !dice.oneIn(8),
      rejectsTransactions: dice.oneIn(20),
      transactionTimeoutMs: dice.pick([0, 300, 1_000]) * speed,
      transactionCheckIntervalMs: dice.pick([400, 1_000]) * speed,
      transactionChecksMax: dice.pick([1, 3, 6]),
      // Some messages have exactly this size.
      bodyBytesMax: dice.oneIn(4) ? 17 * kibibyte - dice.below(2) : 4 * mebibyte,
    },
    backlogBytes: 0,
    hasAcl: dice.oneIn(3),
    diskLimitAt: dice.below(8_000) * millisecond,
    clockError: dice.pick([2, 2, -2]) * speed * second,
    areAdminsUnrestricted: dice.oneIn(2),
    keepsBacklogsFrom: dice.oneIn(4) ? (2_000 + dice.below(3_000)) * millisecond : 0,
    expiresUnfinished: dice.oneIn(3),
  };
}

/** A clock that runs `speed` times as fast. The wall clocks of different machines stay as close as they were. */
export function fastClock(clock: Clock, speed: number, world: Pick<WorkloadWorld, "now">): Clock {
  return {
    monotonic: () => clock.monotonic() * speed,
    wall: () => clock.wall() + (speed - 1) * world.now(),
    at: (deadline, fire) => clock.at(Math.ceil(deadline / speed), fire),
    soon: (fire) => clock.soon(fire),
  };
}
