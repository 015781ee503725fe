import { sameBytes } from "../../../../core/base/bytes.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { BookieLimits } from "../../../../core/ledger/bookie/limits.ts";
import type { AddRequest, BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import type { BatchLimits } from "../workload/protocol-v2.ts";
import {
  type Flaw,
  flawOfBatch,
  flawOfList,
  flawOfPoll,
  flawOfRead,
  flawOfReadLac,
  type Read,
} from "./bookie-reads.ts";
import {
  type Conditions,
  includesKey,
  isFence,
  isLongPoll,
  mayRefuse,
  reasonToRefuse,
  statusOfInvalid,
} from "./bookie-refusals.ts";
import { type Facts, headerOf, LedgerBounds, never, type Possible, type Version } from "./bookie-state.ts";

/** What every simulated bookie reports about its disk. */
export const diskCapacity = { total: 7_000_000_000_000, free: 3_000_000_000 } as const;

/** A request from its arrival to its response. */
export interface Exchange {
  readonly request: BookieRequest;
  readonly tick: number;
  readonly ledger: LedgerBounds;
  /** The bounds and the conditions at its arrival. */
  readonly known: Facts;
  readonly possible: Possible;
  readonly conditions: Conditions;
  readonly invalid: Status | undefined;
  /** When a long poll times out; the time of arrival for other requests. */
  readonly deadline: Micros;
  /** For an add: until when the bookie must report tailing readers. */
  readonly tailedUntil: Micros;
  version?: Version;
  lacBody?: number;
}

export interface Outcome {
  readonly response: BookieResponse;
  readonly batch?: BatchLimits & { readonly entries: readonly Uint8Array[] };
  readonly conditions: Conditions;
  readonly now: Micros;
  readonly isV2?: boolean;
}

/**
 * The reference model of one bookie with one disk. It receives every request and response, and checks each
 * response against the bounds on the bookie's state between the arrival of the request and the response.
 */
export class BookieModel {
  readonly ledgers: Map<bigint, LedgerBounds> = new Map();
  private ticks = 0;
  /** A bookie fences some ledgers without a request: after it lost its disk, and after a restore. */
  private readonly mayFenceItself: (ledgerId: bigint) => boolean;
  private readonly isDeleted: (ledgerId: bigint) => boolean;

  constructor(
    mayFenceItself: (ledgerId: bigint) => boolean,
    isDeleted: (ledgerId: bigint) => boolean = () => false,
  ) {
    this.isDeleted = isDeleted;
    this.mayFenceItself = mayFenceItself;
  }

  boundsOf(ledgerId: bigint): LedgerBounds {
    return this.ledgers.getOrInsertComputed(ledgerId, () => new LedgerBounds());
  }

  restarted(): void {
    for (const ledger of this.ledgers.values()) ledger.restarted();
  }

  corrupted(ledgerId: bigint, entryIds: readonly number[]): void {
    for (const entryId of entryIds) this.boundsOf(ledgerId).corrupt.set(entryId, ++this.ticks);
  }

  arrive(request: BookieRequest, conditions: Conditions, limits: BookieLimits, now: Micros): Exchange {
    const ledger = "ledgerId" in request ? this.boundsOf(request.ledgerId) : new LedgerBounds();
    const { known, possible } = ledger;
    const waitMs = isLongPoll(request) ? Math.min(request.timeoutMs ?? 0, limits.longPollMsMax) : 0;
    const invalid = statusOfInvalid(request, limits.entryBytesMax);
    const deadline = now + Math.max(0, waitMs) * millisecond;
    const { tailedUntil } = ledger;
    const tick = ++this.ticks;
    const exchange = { request, tick, ledger, known, possible, conditions, invalid, deadline, tailedUntil };
    ledger.wasPolled ||= waitMs > 0;
    if (invalid === undefined) admit(exchange);
    return exchange;
  }

  /** Call if the request was refused before any other arrived. It must have had no effect. */
  retract({ request, ledger, possible, version, lacBody }: Exchange): void {
    // A refused attempt to replace an entry may fence the ledger.
    const versions = request.type === "add" ? ledger.entries.get(request.entryId) : undefined;
    const isFenced = possible.isFenced || (versions?.length ?? 0) > 1;
    ledger.possible = { ...possible, isFenced };
    if (lacBody !== undefined) ledger.lacBodies.pop();
    if (version !== undefined) versions?.pop();
  }

  /** Whether a long poll has what it waits for. */
  isReady({ request, ledger, tick, possible }: Exchange): boolean {
    if (!isLongPoll(request) || ledger.isCollected) return false;
    const isFenced = !possible.isFenced && ledger.known.fencedAt < never && ledger.known.fencedAt > tick;
    return ledger.known.lac > request.previousLac || (isFenced && !this.mayFenceItself(request.ledgerId));
  }

  /** Checks a response, and raises the lower bounds by what it proves. */
  respond(exchange: Exchange, outcome: Outcome): Flaw | undefined {
    const { request, invalid, conditions } = exchange;
    const { response } = outcome;
    const { status } = response;
    if (response.type !== request.type && response.type !== "bare") return wrong(`it is a ${response.type}`);
    if ("ledgerId" in request && (!("ledgerId" in response) || response.ledgerId !== request.ledgerId))
      return wrong("it names another ledger");
    if (invalid !== undefined) return status === invalid ? undefined : wrong(`expected ${invalid}`);
    if (response.type === "read-lac" && status === "EIO" && response.lacBody !== undefined)
      return wrong("with an explicit LAC, readers take that for a ledger without entries");
    if (["EREADONLY", "EIO", "ETOOMANYREQUESTS", "EUNKNOWNLEDGERSTATE"].includes(status)) {
      const isJustified =
        mayRefuse(request, status, conditions) || mayRefuse(request, status, outcome.conditions);
      return isJustified ? undefined : ["bookie-refuses-with-cause", "nothing prevents it from serving"];
    }
    const isStoring = request.type === "write-lac" || request.type === "add";
    if (isStoring && status === "EFENCED" && this.isDeleted(request.ledgerId)) return undefined;
    if (isLongPoll(request) && status === "EOK")
      exchange.ledger.tailedUntil = Math.max(exchange.ledger.tailedUntil, exchange.deadline);
    return (
      flawOfTailed(exchange, outcome) ??
      this.flawOfAccess(exchange, status) ??
      (status === "EUA" ? undefined : this.flawOf(exchange, outcome))
    );
  }

  private flawOfAccess(
    { request, ledger, known, possible, conditions }: Exchange,
    status: Status,
  ): Flaw | undefined {
    const hasKey = request.type === "add" || request.type === "write-lac" || isFence(request);
    if (!("ledgerId" in request)) return undefined;
    const isUnknown = (): boolean => ledger.isCollected || this.mayFenceItself(request.ledgerId);
    const reason = reasonToRefuse(request, conditions, possible.keys.length === 0 && !isUnknown());
    if (reason !== undefined && status === "EOK") return ["bookie-refuses-with-cause", reason];
    if (!hasKey) return status === "EUA" ? wrong("the request needs no key") : undefined;
    const { masterKey = new Uint8Array(0) } = request;
    const isKeyless = isFence(request) && (masterKey.length === 0 || request.ledgerId < 0n);
    if (status === "EUA") {
      const mayDiffer =
        isKeyless ||
        (known.key ? [known.key] : ledger.possible.keys).some((key) => !sameBytes(key, masterKey));
      return mayDiffer || isUnknown() ? undefined : ["master-key", "the master key is the ledger's"];
    }
    const { key } = ledger.known;
    const differs = key !== undefined && !ledger.isCollected && !sameBytes(key, masterKey);
    return differs || isKeyless ? ["master-key", "the master key is not the ledger's"] : undefined;
  }

  private flawOf(exchange: Exchange, { response, batch, conditions, now }: Outcome): Flaw | undefined {
    const { request, ledger, known, tick } = exchange;
    const at = ++this.ticks;
    const isOpaque =
      "ledgerId" in request && ledger.possible.keys.length === 0 && this.mayFenceItself(request.ledgerId);
    const read: Read = { ledger, known, tick, at, isOpaque, mayFail: conditions.mayFailReads };
    if (request.type === "add") return this.flawOfAdd(exchange, request, response, at);
    if (request.type === "read" && response.type === "read") {
      // A batch waits in the queue of reads before its fence takes effect, so later adds may overtake it.
      if (isFence(request) && (response.status === "EOK" || response.status === "ENOENTRY"))
        ledger.learn({ key: request.masterKey?.slice(), fencedAt: batch === undefined ? tick : at }, true);
      const isEarly = now < exchange.deadline && !conditions.isStopping;
      return (
        (isLongPoll(request)
          ? flawOfPoll(read, request, response, isEarly)
          : flawOfRead(read, request, response)) ??
        (batch && flawOfBatch(read, request, batch))
      );
    }
    if (response.type === "read-lac") return flawOfReadLac(read, response);
    if (response.type === "list-entries") return flawOfList(read, response);
    if (response.status !== "EOK") return wrong("expected EOK");
    if (request.type === "write-lac")
      ledger.learn(
        { key: request.masterKey.slice(), lac: request.lac, lacBody: exchange.lacBody ?? -1 },
        true,
      );
    if (request.type === "force") {
      ledger.learn(known, true);
      for (const entryId of ledger.entries.keys()) {
        const version = ledger.versionAt(entryId, tick);
        if (version !== undefined) ledger.confirm(version, at, true);
      }
    }
    if (request.type === "bookie-info" && response.type === "bookie-info") {
      const { requested = 0 } = request;
      const total = requested & 1 ? diskCapacity.total : undefined;
      const free = requested & 2 ? diskCapacity.free : undefined;
      if (response.totalDiskCapacity !== total || response.freeDiskSpace !== free)
        return wrong(`expected a capacity of ${total} with ${free} free`);
    }
    const isPluginWrong = response.type === "auth" && response.authPluginName !== "AuthDisabledPlugin";
    return isPluginWrong ? wrong("it names another authentication plugin") : undefined;
  }

  private flawOfAdd(
    { ledger, tick }: Exchange,
    request: AddRequest,
    response: BookieResponse,
    at: number,
  ): Flaw | undefined {
    const { entryId, ledgerId, body, flag, writeFlags = 0 } = request;
    if (response.type !== "add" || response.entryId !== entryId) return wrong("it names another entry");
    if (response.status === "EFENCED") {
      const mayBeFenced = ledger.possible.isFenced || this.mayFenceItself(ledgerId);
      return mayBeFenced && flag === undefined
        ? undefined
        : ["bookie-refuses-with-cause", "no fence applies"];
    }
    if (response.status !== "EOK") return wrong("expected EOK");
    if (flag === undefined && ledger.known.fencedAt < tick)
      return ["fenced-rejects-adds", "the ledger is fenced"];
    if (flag === undefined && !ledger.isCollected) {
      if (ledger.denied.has(entryId) || entryId > ledger.deniedAbove)
        return ["fenced-rejects-adds", "it has reported to a recovery that it lacks this entry"];
    }
    const isDurable = (writeFlags & 1) === 0;
    const version = ledger.entries.get(entryId)?.findLast((version) => sameBytes(version.body, body));
    if (version !== undefined) ledger.confirm(version, at, isDurable);
    if (isDurable && tick > (ledger.corrupt.get(entryId) ?? never)) ledger.corrupt.delete(entryId);
    if (ledger.durable.key === undefined) ledger.learn({ key: request.masterKey.slice() }, isDurable);
    return undefined;
  }
}

/** Raises the upper bounds by what a valid request may store. */
function admit(exchange: Exchange): void {
  const { request, ledger } = exchange;
  if (request.type !== "add" && request.type !== "write-lac" && !isFence(request)) return;
  let { keys, lac, isFenced } = ledger.possible;
  const { masterKey } = request;
  if (masterKey !== undefined && !includesKey(keys, masterKey)) keys = [...keys, masterKey.slice()];
  if (request.type === "read") isFenced = true;
  else if (request.type === "write-lac") {
    lac = Math.max(lac, request.lac);
    exchange.lacBody = ledger.lacBodies.push(request.body.slice()) - 1;
  } else {
    ledger.addCount += 1;
    ledger.addedBytes += request.body.length;
    lac = Math.max(lac, headerOf(request.body).lac);
    const versions = ledger.entries.getOrInsertComputed(request.entryId, () => []);
    const last = versions.at(-1);
    if (last === undefined || !sameBytes(last.body, request.body)) {
      exchange.version = { body: request.body.slice(), knownAt: never, isDurable: false };
      versions.push(exchange.version);
      // While its metadata is unverified, a bookie fences a ledger whose writer replaces an entry.
      isFenced ||= last !== undefined;
    }
  }
  ledger.possible = { keys, lac, isFenced };
}

/** Writers rely on this report to wake readers, and to save the cost if there are none. */
function flawOfTailed({ ledger, tailedUntil }: Exchange, { response, now, isV2 }: Outcome): Flaw | undefined {
  if (response.type !== "add" || response.status !== "EOK" || isV2 === true) return undefined;
  if (response.tailed === true)
    return ledger.wasPolled ? undefined : wrong("no reader has polled the ledger");
  const isTailed = now < tailedUntil && !ledger.isCollected;
  return isTailed ? ["reader-is-woken", "it does not report its tailing readers"] : undefined;
}

function wrong(why: string): Flaw {
  return ["bookie-response", why];
}
