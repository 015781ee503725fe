import { sharedCall } from "../base/shared-call.ts";
import { type Call, type Task, wait } from "../base/task.ts";
import type { Metadata, ZnodeStat } from "./metadata.ts";
import { withRetries } from "./metadata-retries.ts";

/** A sync goes through the metadata servers' log, so the concurrent callers of a port share one. */
const barriers = new WeakMap<Metadata, Call<void>>();

/**
 * Reads metadata that reflects every change committed before this call, although the server may be a lagging follower.
 * Any conclusion that something is absent or unchanged needs it. It is the only caller of `Metadata.sync`.
 * @param read is repeated with the sync after a lost response, because a new session may see an older state.
 */
export function readCurrent<T>(metadata: Metadata, read: () => Task<T>): Task<T> {
  const barrier = barriers.getOrInsertComputed(metadata, () =>
    sharedCall<void>((done) => metadata.sync("/", done)),
  );
  return withRetries(metadata, function* () {
    yield* wait(barrier);
    return yield* read();
  });
}

/** @returns undefined if the znode does not exist. */
export function currentStat(metadata: Metadata, path: string): Task<ZnodeStat | undefined> {
  return readCurrent(metadata, () => wait<ZnodeStat | undefined>((done) => metadata.exists(path, done)));
}

export function* isAbsent(metadata: Metadata, path: string): Task<boolean> {
  return (yield* currentStat(metadata, path)) === undefined;
}
