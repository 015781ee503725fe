import { type Task, wait } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { asFault, isShutdown } from "../io/faults.ts";
import { pause } from "../io/pause.ts";
import type { Group } from "./group.ts";

const retryDelay: Micros = 50 * millisecond;

/** What a running node can say about its directory, to a backup that is about to read it. */
export type SourceProof =
  /** The entries up to `index` are on disk, and include all that were acknowledged before the request. */
  | { readonly kind: "current"; readonly index: number }
  | { readonly kind: "removed" | "unproven"; readonly why: string };

/** A node's own view proves nothing: a leader may have been deposed. So it confirms a read index with a majority. */
export function* proveCurrent(
  group: Pick<Group, "readIndex" | "status">,
  clock: Clock,
  timeout: Micros,
): Task<SourceProof> {
  const deadline = clock.monotonic() + timeout;
  let index: number | undefined;
  for (; ; yield* pause(clock, retryDelay)) {
    try {
      index ??= yield* readIndexBefore(group, clock, deadline);
    } catch (error) {
      if (isShutdown(asFault(error))) return { kind: "unproven", why: "it is starting or stopping" };
    }
    const { removed, outdated, durableIndex, leader, standing, reason } = group.status();
    if (removed) return { kind: "removed", why: notListed };
    // A follower may apply an entry before it has written it.
    if (index !== undefined && durableIndex >= index) return { kind: "current", index };
    if (clock.monotonic() < deadline) continue;
    // A leader sends nothing to a node that it has removed, perhaps not even the entry that removes it.
    if (outdated) return { kind: "removed", why: "the members have changed, and no leader contacts it" };
    if (standing === "failed") return { kind: "unproven", why: `it has failed: ${reason}` };
    const why = leader === "" ? "it has no leader" : "it is behind its leader, or cannot reach a majority";
    return { kind: "unproven", why };
  }
}

export const notListed = "its log does not list it as a member";

/** @returns undefined at the deadline. */
function readIndexBefore(
  group: Pick<Group, "readIndex">,
  clock: Clock,
  deadline: Micros,
): Task<number | undefined> {
  return wait((done) => {
    let isDone = false;
    const finish = (error: Error | undefined, index: number | undefined): void => {
      if (isDone) return;
      isDone = true;
      timer.cancel();
      clock.soon(() => done(error, index));
    };
    const timer = clock.at(Math.max(deadline, clock.monotonic()), () => finish(undefined, undefined));
    group.readIndex(finish);
  });
}
