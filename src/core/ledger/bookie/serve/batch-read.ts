import { mebibyte } from "../../../base/units.ts";
import { type BatchRead, batchEntryBytes, batchHeadBytes } from "../../protocol/frames-v2.ts";
import { type BookieRequest, lastEntry } from "../../protocol/request.ts";
import type { BookieResponse } from "../../protocol/response.ts";
import type { Status } from "../../protocol/status.ts";

/** The default frame limit of BookKeeper's clients. */
const batchBytesMax: number = 5 * mebibyte;

type Handle = (request: BookieRequest, answer: (response: BookieResponse) => void) => void;

/**
 * Reads consecutive entries until one is missing or the response is full. The first entry is returned
 * whatever its size. If it is missing, the response carries its status.
 */
export function readBatch(
  handle: Handle,
  { first, entriesMax, bytesMax }: BatchRead,
  done: (status: Status, entries: readonly Uint8Array[]) => void,
): void {
  const entries: Uint8Array[] = [];
  const responseBytesMax = Math.min(bytesMax, batchBytesMax);
  let bytes = batchHeadBytes;
  let isDone = false;
  /** @returns whether the batch continues. */
  const take = (answer: BookieResponse): boolean => {
    const body = answer.type === "read" && answer.status === "EOK" ? answer.body : undefined;
    const more = (body?.length ?? 0) + batchEntryBytes;
    const fits = body !== undefined && (entries.length === 0 || bytes + more <= responseBytesMax);
    if (fits) entries.push(body);
    bytes += more;
    // No entry follows the last one.
    isDone = !fits || entries.length === entriesMax || first.entryId === lastEntry;
    if (isDone) done(entries.length > 0 ? "EOK" : answer.status, entries);
    return !isDone;
  };
  const proceed = (): void => {
    // Entries in memory are returned synchronously. Loop instead of recursing, or a long run would overflow
    // the stack.
    for (let isAnswered = true; isAnswered && !isDone;) {
      isAnswered = false;
      let isInCall = true;
      handle({ ...first, entryId: first.entryId + entries.length }, (answer) => {
        isAnswered = true;
        if (take(answer) && !isInCall) proceed();
      });
      isInCall = false;
    }
  };
  proceed();
}
