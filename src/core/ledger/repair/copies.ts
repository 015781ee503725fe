import { pageBytes, pageSize } from "../../base/page-size.ts";
import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, mebibyte, millisecond } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { rethrowBug } from "../../io/faults.ts";
import { pause } from "../../io/pause.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { bookiesFor } from "../client/entry-read.ts";
import { ReadWindow } from "../client/read-window.ts";
import { positionInWriteSet } from "../client/schedule.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, Fragment, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { decodeAvailability } from "../protocol/availability.ts";
import { decodeEntry } from "../protocol/entry.ts";
import { freeDiskSpace, highPriority, lastEntry } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";

/** Limits on the copies of one ledger that are in flight. Small entries need many, because each waits for a sync. */
const copiesMax = 128;
const copyBytesMax: number = mebibyte;
/** A share is abandoned for this round once this many of its entries have no copy left. */
const lostEntriesMax = 1_000;
const checksPerTurnMax = 16_384;
const busyDelay: Micros = 100 * millisecond;
const attemptsMax = 50;

/** The entries of a ledger that one position of an ensemble stores. */
export interface Share {
  readonly first: number;
  readonly last: number;
  /** The position in the ensemble. */
  readonly index: number;
}

/** A ledger whose entries up to some id are known to be final. */
export interface SettledLedger {
  readonly keys: LedgerKeys;
  readonly metadata: LedgerMetadata;
  /** Whether a bookie whose disk is full takes the copies too. */
  readonly isUrgent?: boolean;
  /** Called after each entry that is copied. */
  readonly onCopy?: (() => void) | undefined;
  readonly onReadBack?: (() => void) | undefined;
  /** Called if no other bookie has returned an intact copy of an entry, with those that have not answered. */
  readonly onNoCopy?: (silent: readonly BookieId[]) => void;
  /** Bookies that the metadata no longer names, but that may still have the entries. */
  readonly formerBookies?: readonly BookieId[];
}

/** The entries up to `lastEntryId` that position `index` of fragment `at` stores. */
export function shareOf(
  { fragments }: LedgerMetadata,
  at: number,
  index: number,
  lastEntryId: number,
): Share {
  const end = fragments[at + 1]?.firstEntryId ?? Number.POSITIVE_INFINITY;
  return { first: (fragments[at] as Fragment).firstEntryId, last: Math.min(lastEntryId, end - 1), index };
}

export type Has = (entryId: number) => boolean;

/** @returns undefined if the bookie has the entire share. */
export function* firstMissing(
  clock: Clock,
  metadata: LedgerMetadata,
  { first, last, index }: Share,
  has: Has,
): Task<number | undefined> {
  for (let entryId = first; entryId <= last; entryId++) {
    if (positionInWriteSet(metadata, entryId, index) >= 0 && !has(entryId)) return entryId;
    if ((entryId + 1) % pageSize(checksPerTurnMax) === 0)
      yield* wait<void>((done) => clock.soon(() => done(undefined, undefined)));
  }
  return undefined;
}

/**
 * Copies a share's missing entries to a bookie, byte for byte. @returns how many were copied.
 * @throws LedgerFault unless the bookie has the entire share afterwards. An entry without any copy does not
 * stop the others.
 */
export function copyShare(
  context: ClientContext,
  ledger: SettledLedger,
  share: Share,
  to: BookieId,
  has: Has,
): Task<number> {
  return forEachEntry(context, ledger.metadata, share, has, (entryId) =>
    copyEntry(context, ledger, entryId, to),
  );
}

/**
 * Visits the entries of a share, many at a time. It stops at a fault other than `no-such-entry`.
 * @param visit returns the size of the entry.
 * @returns how many it visited.
 */
export function forEachEntry(
  context: ClientContext,
  metadata: LedgerMetadata,
  share: Share,
  isSkipped: Has,
  visit: (entryId: number) => Task<number>,
): Task<number> {
  return wait<number>((done) => {
    const entriesMax = Math.min(copiesMax, context.limits.readAheadEntriesMax);
    const window = new ReadWindow({ entriesMax, bytesMax: pageBytes(copyBytesMax) });
    let next = share.first;
    let inFlight = 0;
    let visited = 0;
    let lost = 0;
    let firstError: Error | undefined;
    let isDone = false;
    const finished = (error: Error | undefined, bytes = 0): void => {
      rethrowBug(error);
      inFlight -= 1;
      if (isDone) return;
      firstError ??= error;
      const isLost = error instanceof LedgerFault && error.code === "no-such-entry";
      if (error === undefined) visited += 1;
      else if (!isLost || ++lost > lostEntriesMax) next = Number.POSITIVE_INFINITY;
      window.received(bytes);
      advance();
    };
    const advance = (): void => {
      for (let checks = 0; !isDone && inFlight < window.size && next <= share.last; checks++) {
        if (checks === pageSize(checksPerTurnMax)) return context.clock.soon(advance);
        const entryId = next++;
        if (positionInWriteSet(metadata, entryId, share.index) < 0 || isSkipped(entryId)) continue;
        inFlight += 1;
        runTask(visit(entryId), (error, bytes) => context.clock.soon(() => finished(error, bytes)));
      }
      if (isDone || inFlight > 0) return;
      isDone = true;
      done(firstError, visited);
    };
    context.clock.soon(advance);
  });
}

/** @returns the size of the entry. */
export function* copyEntry(
  context: ClientContext,
  ledger: SettledLedger,
  entryId: number,
  to: BookieId,
): Task<number> {
  const { keys } = ledger;
  const body = yield* readIntactCopy(context, ledger, entryId, to);
  const response = yield* callPatiently(context, to, {
    type: "add",
    ledgerId: keys.ledgerId,
    entryId,
    masterKey: keys.masterKey,
    body,
    flag: "RECOVERY_ADD",
    ...(ledger.isUrgent === true ? { priority: highPriority } : {}),
  });
  if (response?.status !== "EOK")
    throw new LedgerFault(
      "bookies-unavailable",
      `${to} did not store entry ${entryId} of ledger ${keys.ledgerId}: ${response?.status ?? "no response"}`,
    );
  ledger.onCopy?.();
  return body.length;
}

/** Repeats a request while the bookie is overloaded. */
export function* callPatiently(
  context: ClientContext,
  bookie: BookieId,
  request: BookieCall,
): Task<BookieResponse | undefined> {
  for (let attempt = 1; ; attempt++) {
    const response = yield* callBookie(context, bookie, request);
    if (response?.status !== "ETOOMANYREQUESTS" || attempt === attemptsMax) return response;
    yield* pause(context.clock, busyDelay);
  }
}

/** Reads an intact copy from any bookie except `excluded`. */
function* readIntactCopy(
  context: ClientContext,
  { keys, metadata, formerBookies = [], onNoCopy }: SettledLedger,
  entryId: number,
  excluded: BookieId,
): Task<Uint8Array> {
  const { ledgerId } = keys;
  const refusals: string[] = [];
  const silent: BookieId[] = [];
  for (const bookie of [...bookiesFor(context.bookies, metadata, entryId), ...formerBookies]) {
    if (bookie === excluded) continue;
    const response = yield* callBookie(context, bookie, { type: "read", ledgerId, entryId });
    if (response === undefined || response.status === "ETOOMANYREQUESTS") silent.push(bookie);
    const body = intactBody(keys, entryId, response);
    if (body !== undefined) return body;
    refusals.push(
      `${bookie}: ${response?.status === "EOK" ? "corrupt" : (response?.status ?? "no response")}`,
    );
  }
  const text = `no copy of entry ${entryId} of ledger ${ledgerId} can be read (${refusals.join("; ")})`;
  onNoCopy?.(silent);
  if (silent.length > 0) throw new LedgerFault("bookies-unavailable", text);
  const remedy = `if it is permanently lost, delete the ledger with \`bkshell deleteledger -l ${ledgerId}\``;
  throw new LedgerFault("no-such-entry", `${text}; ${remedy}`);
}

/** The entry in the response to a read, if it has one whose ids and digest are right. */
export function intactBody(
  { ledgerId, digest }: LedgerKeys,
  entryId: number,
  response: BookieResponse | undefined,
): Uint8Array | undefined {
  if (response?.type !== "read" || response.status !== "EOK" || response.body === undefined) return undefined;
  try {
    decodeEntry(digest, response.body, { ledgerId, entryId });
    return response.body;
  } catch (error) {
    rethrowBug(error);
    return undefined;
  }
}

type BookieCall = Parameters<ClientContext["bookies"]["sendRequest"]>[1];

export function callBookie(
  context: ClientContext,
  bookie: BookieId,
  request: BookieCall,
): Task<BookieResponse | undefined> {
  const { bookies, limits } = context;
  return wait<BookieResponse | undefined>((done: Done<BookieResponse | undefined>) =>
    bookies.sendRequest(bookie, request, limits.readTimeout, (response) => done(undefined, response)),
  );
}

/** A registration outlives a crashed bookie until its session expires. */
export function* isResponsive(context: ClientContext, bookie: BookieId): Task<boolean> {
  return (
    (yield* callBookie(context, bookie, { type: "bookie-info", requested: freeDiskSpace })) !== undefined
  );
}

/** Fences a ledger on a bookie that may have lost its fence, so that an old writer cannot add to it. */
export function* fenceAt(
  context: ClientContext,
  { ledgerId, masterKey }: LedgerKeys,
  bookie: BookieId,
): Task<void> {
  const response = yield* callBookie(context, bookie, {
    type: "read",
    ledgerId,
    entryId: lastEntry,
    masterKey,
    flag: "FENCE_LEDGER",
  });
  if (!["EOK", "ENOENTRY", "EUNKNOWNLEDGERSTATE"].includes(response?.status ?? ""))
    throw new LedgerFault(
      "bookies-unavailable",
      `${bookie} did not fence ledger ${ledgerId}: ${response?.status ?? "no response"}`,
    );
}

/** Which entries of a ledger a bookie has. */
export function* entriesAt(context: ClientContext, ledgerId: bigint, bookie: BookieId): Task<Has> {
  const response = yield* callBookie(context, bookie, { type: "list-entries", ledgerId });
  if (response?.status === "ENOLEDGER") return () => false;
  if (response?.type !== "list-entries" || response.availability === undefined)
    throw new LedgerFault(
      "bookies-unavailable",
      `${bookie} did not list its entries of ledger ${ledgerId}: ${response?.status ?? "no response"}`,
    );
  return decodeAvailability(response.availability);
}
