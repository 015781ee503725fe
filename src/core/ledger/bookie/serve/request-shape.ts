import { entryHeadBytes, entryHeadOf, getBigint, lacHeadBytes } from "../../protocol/entry.ts";
import type { AddRequest, BookieRequest, WriteLacRequest } from "../../protocol/request.ts";
import { controlFieldBytesMax } from "../store/ledger-state.ts";

/** The journal and the checkpoint store an entry id plus one. */
const entryIdMax = Number.MAX_SAFE_INTEGER - 1;
const lacBytesMax = 256;

/**
 * Checks everything that a request would have the bookie store. What passes can be journaled, checkpointed and read back.
 * @returns why the request is invalid, for the log; undefined when it is valid.
 */
export function shapeFlawOf(request: BookieRequest, entryBytesMax: number): string | undefined {
  switch (request.type) {
    case "add":
      return writeFlawOf(request) ?? entryFlawOf(request, entryBytesMax);
    case "write-lac":
      return writeFlawOf(request) ?? lacFlawOf(request);
    case "read":
      return keyFlawOf(request.masterKey);
    default:
      return undefined;
  }
}

function keyFlawOf(masterKey: Uint8Array | undefined): string | undefined {
  const bytes = masterKey?.length ?? 0;
  return bytes > controlFieldBytesMax
    ? `the master key has ${bytes} bytes; the limit is ${controlFieldBytesMax}`
    : undefined;
}

function writeFlawOf({ ledgerId, masterKey }: AddRequest | WriteLacRequest): string | undefined {
  return ledgerId < 0n ? "the ledger id is negative" : keyFlawOf(masterKey);
}

function entryFlawOf({ ledgerId, entryId, body }: AddRequest, bytesMax: number): string | undefined {
  if (body.length > bytesMax) return `the entry has ${body.length} bytes; the limit is ${bytesMax}`;
  if (body.length < entryHeadBytes) return `the entry has ${body.length} bytes, fewer than its header`;
  const head = entryHeadOf(body);
  if (head === undefined || entryId < 0 || Math.max(entryId, head.lastAddConfirmed) > entryIdMax)
    return "the entry id, last add confirmed or length is out of range";
  // If the ids in the body differed from the request's, the entry would be stored where no reader looks for
  // it.
  if (head.ledgerId !== ledgerId || head.entryId !== entryId)
    return `the request is for entry ${entryId}, but carries entry ${head.entryId} of ledger ${head.ledgerId}`;
  return undefined;
}

function lacFlawOf({ ledgerId, lac, body }: WriteLacRequest): string | undefined {
  if (lac < -1 || lac > entryIdMax) return "the last add confirmed is out of range";
  if (body.length < lacHeadBytes || body.length > lacBytesMax)
    return `the body has ${body.length} bytes; allowed: ${lacHeadBytes} to ${lacBytesMax}`;
  const named = getBigint(body, 0);
  return named === ledgerId ? undefined : `the body belongs to ledger ${named}`;
}
