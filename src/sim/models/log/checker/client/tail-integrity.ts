import type { Micros } from "../../../../../core/base/units.ts";
import type { Flaw } from "../../../../engine/checker.ts";
import { type History, internalKey, type KeyedLog, type TailOperation } from "../../../../engine/history.ts";
import { payloadName } from "../../workload/payload.ts";

/** The error of a tail that requested deleted entries. */
const deletedCode = "index-below-start";

/**
 * A tail delivers every client entry exactly once, in log order, without gaps and without internal entries.
 * Each response begins where the previous one ended, and holds exactly the client entries of its range. A
 * tail continues until its client closes it, whatever happens to the nodes that serve it.
 */
export function tailFlaw(
  history: History,
  log: KeyedLog,
  firstAt: (at: Micros) => number = () => 0,
): Flaw | undefined {
  const ended = history.tailsEnded?.find(({ at, code, next }) => code !== deletedCode || next >= firstAt(at));
  if (ended !== undefined) {
    const { client, tail, at, code } = ended;
    return {
      message: `tail ${tail} of client ${client} on ${history.group} ended unexpectedly: ${code}`,
      explanation: `At ${at} us; a tail must survive node failures.`,
    };
  }
  const nexts = new Map<number, number>();
  for (const operation of history.operations) {
    if (operation.kind !== "tail" || operation.outcome !== "ok") continue;
    const expected = nexts.get(operation.tail);
    if (expected !== undefined && expected !== operation.from) {
      return flawOf(
        history,
        operation,
        `began at ${operation.from}, but the previous one ended at ${expected}`,
      );
    }
    if (operation.next < operation.from) {
      return flawOf(history, operation, `moved back from ${operation.from} to ${operation.next}`);
    }
    nexts.set(operation.tail, operation.next);
    // A tail from the first retained entry begins at the log's first index.
    const first = operation.fromFirst === true ? firstAt(operation.returnedAt) : 0;
    const from = Math.max(operation.from, Math.min(first, operation.indexes[0] ?? first));
    const what = contentFlaw({ ...operation, from }, log);
    if (what !== undefined) return flawOf(history, operation, what);
  }
  return undefined;
}

function contentFlaw(operation: TailOperation, log: KeyedLog): string | undefined {
  let at = 0;
  for (let index = operation.from; index < operation.next; index++) {
    const key = log[index];
    if (key === internalKey) continue;
    if (key === undefined) return `passed the end of the final log at ${log.length - 1}`;
    if (operation.indexes[at] !== index)
      return operation.indexes[at] === undefined || (operation.indexes[at] as number) > index
        ? `skipped index ${index}, ${payloadName(key)}`
        : `delivered index ${operation.indexes[at]} out of order, twice or out of range`;
    if (operation.keys[at] !== key)
      return `delivered ${payloadName(operation.keys[at] as number)} at index ${index}, which holds ${payloadName(key)}`;
    at += 1;
  }
  return at === operation.indexes.length
    ? undefined
    : `delivered index ${operation.indexes[at]} out of order, twice, out of range or for an internal entry`;
}

function flawOf(history: History, operation: TailOperation, what: string): Flaw {
  return {
    message: `a response to tail ${operation.tail} of client ${operation.client} on ${history.group} ${what}`,
    explanation: `The response arrived at ${operation.returnedAt} us and covered [${operation.from}, ${operation.next}) with the indexes ${operation.indexes.slice(0, 16).join(", ")}${operation.indexes.length > 16 ? ", ..." : ""}.`,
  };
}
