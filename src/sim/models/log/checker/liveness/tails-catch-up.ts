import { type Micros, second } from "../../../../../core/base/units.ts";
import type { TraceKind } from "../../../../../core/io/trace.ts";
import type { History } from "../../../../engine/history.ts";
import { PropertyChecker } from "../base.ts";

/** The time limit for a tail to catch up with the final read. */
export const tailsWithin: Micros = 10 * second;

/** The position of a tail that has not reached the end. */
interface Laggard {
  readonly history: History;
  readonly client: number;
  readonly tail: number;
  /** The first index that it has not received. */
  readonly next: number;
  /** When it received its last response, if any. */
  readonly at: Micros | undefined;
}

/**
 * Every tail reaches the end of the log as long as the group works, even if its node has failed and is not
 * restarted. Each watched tail receives everything that the final read returned, within `tailsWithin` of that
 * read. The runner polls `isBehind` after the final read, and calls `overdue` at the deadline.
 */
export class TailsCatchUp extends PropertyChecker {
  readonly name = "tails-catch-up";
  readonly kinds: readonly TraceKind[] = [];

  onEvent(): void {}

  isBehind(histories: readonly History[]): boolean {
    return histories.some((history) => laggard(history) !== undefined);
  }

  overdue(at: Micros, histories: readonly History[]): void {
    for (const history of histories) {
      const found = laggard(history);
      if (found === undefined) continue;
      const last =
        found.at === undefined ? "It received no response" : `Its last response arrived at ${found.at} us`;
      this.failLiveness(
        `tail ${found.tail} of client ${found.client} on ${history.group} is stuck at index ${found.next}, but the log extends to ${history.end}`,
        `${last}; at ${at} us, ${tailsWithin / second} s after the final read, it has made no further progress.`,
      );
    }
  }
}

function laggard(history: History): Laggard | undefined {
  const { end, watches = [], operations } = history;
  if (end === undefined || watches.length === 0) return undefined;
  const positions = new Map(
    watches.map(({ tail }) => [tail, { next: 0, at: undefined as Micros | undefined }]),
  );
  for (const operation of operations) {
    const position = operation.kind === "tail" ? positions.get(operation.tail) : undefined;
    if (position === undefined || operation.kind !== "tail") continue;
    position.next = operation.next;
    position.at = operation.returnedAt;
  }
  for (const { client, tail } of watches) {
    const position = positions.get(tail);
    if (position !== undefined && position.next <= end) return { history, client, tail, ...position };
  }
  return undefined;
}
