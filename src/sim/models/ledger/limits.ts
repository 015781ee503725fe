import { kibibyte, millisecond, second } from "../../../core/base/units.ts";
import { type BookieLimits, defaultBookieLimits } from "../../../core/ledger/bookie/limits.ts";
import type { LedgerClientLimits } from "../../../core/ledger/client/limits.ts";
import type { ServiceWorld } from "../../engine/service.ts";

// The limits of a run. They are small, so that the workload reaches them, and vary by seed.

function pick(world: ServiceWorld, name: string, choices: readonly number[]): number {
  return choices[world.draw(`limits.${name}`, 0) % choices.length] ?? 0;
}

export function drawBookieLimits(world: ServiceWorld): BookieLimits {
  return {
    entryBytesMax: pick(world, "entry", [
      ...[2, 4, 8].map((n) => n * kibibyte),
      defaultBookieLimits.entryBytesMax,
    ]),
    memtableBytesMax: pick(world, "memtable", [8, 16, 16, 96]) * kibibyte,
    unsyncedBytesMax: pick(world, "unsynced", [8, 64, 1_024]) * kibibyte,
    memoryWaitMax: pick(world, "memoryWait", [0, 0, 100]) * millisecond,
    connectionRequestsMax: pick(world, "requests", [24, 100, 10_000]),
    batchAddsMax: pick(world, "batch", [3, 16, 256]),
    connectionReadsMax: pick(world, "reads", [1, 4, 16]),
    longPollsMax: pick(world, "polls", [4, 1_000, 1_000]),
    longPollMsMax: 3_500,
    readCacheBytesMax: pick(world, "cache", [1, 16, 1_024]) * kibibyte,
  };
}

export function drawClientLimits(world: ServiceWorld): LedgerClientLimits {
  const timeout = pick(world, "timeout", [600, 1_000, 1_500]) * millisecond;
  return {
    pendingAddsMax: pick(world, "adds", [8, 32, 1_000]),
    pendingBytesMax: pick(world, "addBytes", [4, 1_024]) * kibibyte,
    extraAddsMax: pick(world, "extraAdds", [0, 0, 16]),
    extraBytesMax: pick(world, "extraBytes", [0, 4]) * kibibyte,
    addTimeout: timeout,
    readTimeout: timeout,
    speculativeReadDelay: pick(world, "speculation", [10, 300]) * millisecond,
    longPollTimeout: 500 * millisecond,
    explicitLacDelay: pick(world, "lac", [10, 10, 150]) * millisecond,
    suspicionTime: 2 * second,
    linkIdleMax: pick(world, "idle", [1, 300]) * second,
    readAheadEntriesMax: pick(world, "ahead", [2, 8, 16]),
    readAheadBytesMax: pick(world, "aheadBytes", [256, 4 * kibibyte, 1_024 * kibibyte]),
  };
}
