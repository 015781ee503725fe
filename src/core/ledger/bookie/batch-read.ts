import { mebibyte } from "../../base/units.ts";
import type { BatchRead } from "../protocol/frames-v2.ts";
import { batchEntryBytes, batchHeadBytes } from "../protocol/frames-v2.ts";
import type { BookieRequest } from "../protocol/request.ts";
import { lastEntry } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Status } from "../protocol/status.ts";

/** The default frame limit of BookKeeper's clients. */
const batchBytesMax: number = 5 * mebibyte;

type Handle = (request: BookieRequest, answer: (response: BookieResponse) => void) => void;

/**
 * Reads entry after entry until one is missing or the answer is full. The first one comes however large it is; where it is
 * missing, its status is the answer's.
 */
export function readBatch(
  handle: Handle,
  { first, entriesMax, bytesMax }: BatchRead,
  done: (status: Status, entries: readonly Uint8Array[]) => void,
): void {
  const entries: Uint8Array[] = [];
  const room = Math.min(bytesMax, batchBytesMax);
  let bytes = batchHeadBytes;
  let isOver = false;
  /** @returns whether the batch goes on. */
  const take = (answer: BookieResponse): boolean => {
    const body = answer.type === "read" && answer.status === "EOK" ? answer.body : undefined;
    const more = (body?.length ?? 0) + batchEntryBytes;
    const fits = body !== undefined && (entries.length === 0 || bytes + more <= room);
    if (fits) entries.push(body);
    bytes += more;
    // Behind the last entry there is none.
    isOver = !fits || entries.length === entriesMax || first.entryId === lastEntry;
    if (isOver) done(entries.length > 0 ? "EOK" : answer.status, entries);
    return !isOver;
  };
  const proceed = (): void => {
    // Entries in memory are answered inside the call: a loop, lest many of them fill the stack.
    for (let isAnswered = true; isAnswered && !isOver; ) {
      isAnswered = false;
      let isInside = true;
      handle({ ...first, entryId: first.entryId + entries.length }, (answer) => {
        isAnswered = true;
        if (take(answer) && !isInside) proceed();
      });
      isInside = false;
    }
  };
  proceed();
}
