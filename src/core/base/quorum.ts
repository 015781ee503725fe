import { assert } from "./assert.ts";

/**
 * The smallest quorum size for which any two quorums intersect: floor(n / 2) + 1.
 * Source: Raft §5.2, "votes from a majority of the servers".
 */
export function majority(voters: number): number {
  assert(voters >= 1, "a group has at least one voter");
  return Math.floor(voters / 2) + 1;
}

/**
 * The highest value that a majority has reached.
 * @param reached one value per voter, in any order. It is sorted in place.
 */
export function quorumValue(reached: number[]): number {
  sortDescending(reached);
  const value = reached[majority(reached.length) - 1];
  assert(value !== undefined, "a quorum value exists for every group");
  return value;
}

/**
 * Insertion sort: for so few values, the built-in sort's overhead is many times the cost of the comparisons.
 */
function sortDescending(values: number[]): void {
  for (let i = 1; i < values.length; i++) {
    const value = values[i] as number;
    let at = i;
    for (; at > 0 && (values[at - 1] as number) < value; at--) values[at] = values[at - 1] as number;
    values[at] = value;
  }
}

/** How many voters can fail while a majority remains. */
export function failuresTolerated(voters: number): number {
  return voters - majority(voters);
}
