import { sameBytes, viewOf } from "../../../../core/base/bytes.ts";
import type { ReadRequest } from "../../../../core/ledger/protocol/request.ts";
import type {
  ListEntriesResponse,
  ReadLacResponse,
  ReadResponse,
} from "../../../../core/ledger/protocol/response.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import type { BatchLimits } from "../workload/protocol-v2.ts";
import { protocolLimits } from "./bookie-refusals.ts";
import { type Facts, headerOf, type LedgerBounds } from "./bookie-state.ts";

/** The property that a response violates, and how. */
export type Flaw = readonly [checker: string, why: string];

/** What the response to a read is compared with. */
export interface Read {
  readonly ledger: LedgerBounds;
  /** The lower bounds when the request arrived. */
  readonly known: Facts;
  /** The ticks of the request and of the response. */
  readonly tick: number;
  readonly at: number;
  /** The bookie may know the ledger although it has received no write for it. */
  readonly isOpaque: boolean;
  readonly mayFail: boolean;
}

const wrong = (why: string): Flaw => ["bookie-response", why];
const lost = (what: string): Flaw => ["stored-entry-stays", `it has acknowledged or served ${what}`];

function mustHave({ ledger, tick }: Read, entryId: number): boolean {
  return !ledger.isCollected && !ledger.dropped.has(entryId) && ledger.versionAt(entryId, tick) !== undefined;
}

/** @param entryId -1 for the last entry. */
function flawOfEntry(read: Read, entryId: number, body: Uint8Array | undefined): Flaw | undefined {
  const { ledger, known } = read;
  const last = ledger.isCollected || ledger.dropped.size > 0 ? -1 : known.lastEntryId;
  if (body === undefined) {
    if (entryId < 0) return last < 0 ? undefined : lost(`entry ${last}`);
    return mustHave(read, entryId) ? lost(`entry ${entryId}`) : undefined;
  }
  const found = entryId >= 0 || body.length < 32 ? entryId : headerOf(body).entryId;
  const version = ledger.match(found, body, read.tick);
  if (version === undefined) return ["entry-as-written", `that is not the latest content of entry ${found}`];
  if (entryId < 0 && found < last) return lost(`entry ${last}, which follows entry ${found}`);
  ledger.confirm(version, read.at, true);
  return undefined;
}

function flawOfExistence({ ledger, known, isOpaque }: Read, status: Status): Flaw | undefined {
  if (status === "ENOLEDGER")
    return known.key === undefined || ledger.isCollected ? undefined : lost("the ledger");
  return ledger.possible.keys.length > 0 || isOpaque ? undefined : wrong("expected ENOLEDGER");
}

function flawOfLac({ ledger, known }: Read, maxLac: number | undefined): Flaw | undefined {
  const [min, max] = [ledger.isCollected ? -1 : known.lac, ledger.possible.lac];
  if (maxLac !== undefined && maxLac >= min && maxLac <= max) return undefined;
  return ["bookie-lac", `the last add confirmed is ${maxLac}; expected ${min} to ${max}`];
}

/** Version 2 responses carry no last add confirmed; their transaction id is 0. */
export function flawOfRead(read: Read, request: ReadRequest, response: ReadResponse): Flaw | undefined {
  const { entryId } = request;
  const { status, body } = response;
  const isFence = request.flag === "FENCE_LEDGER";
  if (response.entryId !== entryId) return wrong("it names another entry");
  const flaw = flawOfExistence(read, status);
  if (flaw !== undefined || status === "ENOLEDGER")
    return isFence ? wrong("a fence creates the ledger") : flaw;
  if (entryId < -1)
    return status === (isFence ? "ENOENTRY" : "EBADREQ") ? undefined : wrong("the id is invalid");
  if (status !== (body === undefined ? "ENOENTRY" : "EOK"))
    return wrong("the status does not match the body");
  if (isFence) noteDenial(read.ledger, entryId, body);
  const hasLac = status === "EOK" && !isFence && request.txnId !== 0n;
  return flawOfEntry(read, entryId, body) ?? (hasLac ? flawOfLac(read, response.maxLac) : undefined);
}

function noteDenial(ledger: LedgerBounds, entryId: number, body: Uint8Array | undefined): void {
  if (entryId < 0) ledger.deniedAbove = Math.min(ledger.deniedAbove, body ? headerOf(body).entryId : -1);
  else if (body === undefined) ledger.denied.add(entryId);
}

/** @param isEarly the poll has not timed out. */
export function flawOfPoll(
  read: Read,
  request: ReadRequest & { readonly previousLac: number },
  response: ReadResponse,
  isEarly: boolean,
): Flaw | undefined {
  const { ledger } = read;
  const { previousLac, entryId } = request;
  const { status, maxLac = ledger.possible.lac, body } = response;
  const piggybacks = request.flag === "ENTRY_PIGGYBACK";
  if (status === "ENOLEDGER" || entryId < -1) return flawOfRead(read, request, response);
  if (piggybacks && entryId !== -1) return status === "EBADREQ" ? undefined : wrong("expected EBADREQ");
  if (isEarly && maxLac <= previousLac && !ledger.possible.isFenced && !ledger.isCollected && !read.isOpaque)
    return ["long-poll-waits", `the last add confirmed is still ${maxLac}, and the poll has not timed out`];
  if (!piggybacks) return flawOfRead(read, request, response);
  const next = previousLac + 1;
  if (status !== "EOK" || response.entryId !== (body === undefined ? -1 : next))
    return wrong(`expected EOK with entry ${next} or with none`);
  const flaw = flawOfExistence(read, status) ?? flawOfLac(read, response.maxLac);
  if (maxLac < next) return body === undefined ? flaw : ["bookie-lac", `entry ${next} is not confirmed`];
  return flaw ?? (body === undefined && read.mayFail ? undefined : flawOfEntry(read, next, body));
}

/** Checks the entries after the first, and that the batch is as long as its limits allow. */
export function flawOfBatch(
  read: Read,
  { entryId: first }: ReadRequest,
  { entries, entriesMax, ...requested }: BatchLimits & { readonly entries: readonly Uint8Array[] },
): Flaw | undefined {
  const bytesMax = Math.min(requested.bytesMax, protocolLimits.batchBytesMax);
  const count = entries.length;
  if (count === 0) return undefined;
  const countMax = first < 0 ? 1 : entriesMax > 0 ? entriesMax : Number.POSITIVE_INFINITY;
  const bytes = entries.reduce((sum, { length }) => sum + 4 + length, 36);
  if (count > countMax || (count > 1 && bytes > bytesMax))
    return [
      "batch-read",
      `${count} entries in ${bytes} bytes exceed ${countMax} entries or ${bytesMax} bytes`,
    ];
  for (let at = 1; at < count; at++) {
    const flaw = flawOfEntry(read, first + at, entries[at]);
    if (flaw !== undefined) return flaw;
  }
  if (count === countMax || read.mayFail || !mustHave(read, first + count)) return undefined;
  const fits = read.ledger.entries
    .get(first + count)
    ?.every(({ body }) => bytes + 4 + body.length <= bytesMax);
  return fits === true ? ["batch-read", `entry ${first + count} is stored and fits`] : undefined;
}

export function flawOfReadLac(
  read: Read,
  { status, lacBody, lastEntryBody }: ReadLacResponse,
): Flaw | undefined {
  const { ledger, known } = read;
  if (status !== ((lacBody ?? lastEntryBody) === undefined ? "ENOENTRY" : "EOK"))
    return wrong("the status does not match the body");
  const found =
    lacBody === undefined ? -1 : ledger.lacBodies.findLastIndex((body) => sameBytes(body, lacBody));
  if ((lacBody !== undefined && found < 0) || (found < known.lacBody && !ledger.isCollected))
    return ["bookie-lac", "that is not the latest explicit LAC that it acknowledged"];
  return flawOfEntry(read, -1, lastEntryBody);
}

export function flawOfList(read: Read, { status, availability }: ListEntriesResponse): Flaw | undefined {
  const { ledger } = read;
  const flaw = flawOfExistence(read, status);
  if (flaw !== undefined || status === "ENOLEDGER") return flaw;
  if (status !== "EOK" || availability === undefined) return wrong("expected a list");
  const listed = listedIn(availability, ledger.entries.size);
  for (const entryId of ledger.entries.keys())
    if (!listed.has(entryId) && !ledger.reported.has(entryId) && mustHave(read, entryId))
      return lost(`entry ${entryId}`);
  for (const entryId of listed) {
    const version = ledger.entries.get(entryId)?.[0];
    if (version === undefined) return wrong(`it lists entry ${entryId}, which it never accepted`);
    if (ledger.entries.get(entryId)?.length === 1) ledger.confirm(version, read.at, true);
  }
  return undefined;
}

/** Expands the groups of a list of entries, until there are more than `countMax`. */
export function listedIn(availability: Uint8Array, countMax: number): ReadonlySet<number> {
  const view = viewOf(availability);
  const ids = new Set<number>();
  for (let group = 0; group < view.getUint32(4); group++) {
    const at = 64 + 24 * group;
    const [first, last] = [Number(view.getBigInt64(at)), Number(view.getBigInt64(at + 8))];
    const [size, period] = [view.getUint32(at + 16), view.getUint32(at + 20)];
    for (let start = first; start <= last && ids.size <= countMax; start += Math.max(1, period))
      for (let n = 0; n < size && ids.size <= countMax; n++) ids.add(start + n);
  }
  return ids;
}
