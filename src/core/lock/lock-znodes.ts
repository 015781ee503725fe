import { isPath } from "../io/znode-path.ts";
import { LockFault } from "./fault.ts";

/**
 * The layout is that of Curator's `InterProcessMutex`. A lock is a znode, each contender has an ephemeral child whose
 * name ends in `lock-` and a sequence number, and the lowest number holds the lock.
 */
const contenderName = /lock-\d{10}$/;
const sequenceDigits = 10;
/** Apache ZooKeeper's counter has 32 bits. The numbers after this one are not in order. */
const sequenceMax = 2 ** 31 - 2;
const pathLengthMax = 1_024;

/** @throws LockFault bad-arguments. */
export function lockPath(name: string): string {
  const path = name.startsWith("/") ? name : `/locks/${name}`;
  const parts = path.split("/");
  const isReserved =
    path === "/" || parts[1] === "zookeeper" || parts.some((part) => contenderName.test(part));
  if (path.length <= pathLengthMax && isPath(path) && !isReserved) return path;
  const allowed = `a name such as "billing", or a znode path outside /zookeeper, of up to ${pathLengthMax} characters, without control characters or emoji. No part may be empty, "." or "..", or end in "lock-" and ten digits`;
  const shown = JSON.stringify(name.slice(0, 80));
  throw new LockFault("bad-arguments", `the lock's name is ${shown}; allowed: ${allowed}`);
}

/** The name of a contender's znode, without its sequence number. */
export const contenderPrefix = (id: string): string => `_c_${id}-lock-`;

export interface QueueMember {
  readonly name: string;
  readonly sequence: number;
}

/** The contenders of a lock, in order. */
export type Queue = readonly QueueMember[];

const sequenceOf = (name: string): number => Number(name.slice(-sequenceDigits));

/** Other children, such as nested locks, are ignored. */
export function queueOf(children: readonly string[]): QueueMember[] {
  return children
    .filter((name) => contenderName.test(name))
    .map((name) => ({ name, sequence: sequenceOf(name) }))
    .sort((a, b) => a.sequence - b.sequence);
}

/**
 * The number of contenders before `own`.
 * @throws LockFault unavailable if the sequence numbers are exhausted.
 */
export function positionIn(queue: Queue, own: string): number {
  if (!contenderName.test(own) || sequenceOf(own) > sequenceMax)
    throw new LockFault(
      "unavailable",
      "the lock has no sequence numbers left; delete its znode once it is empty",
    );
  return countBefore(queue, own);
}

export function countBefore(queue: Queue, name: string): number {
  const sequence = sequenceOf(name);
  let [low, high] = [0, queue.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((queue[middle] as QueueMember).sequence < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}
