import { sameBytes } from "../../base/bytes.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Events } from "../../io/events.ts";
import { critical } from "../../wire/containment.ts";
import { handOverEvent, ledgerEvent } from "../events.ts";
import { encodeAvailability } from "../protocol/availability.ts";
import { entryBytesMax } from "../protocol/entry.ts";
import {
  type AddRequest,
  addBatches,
  type BookieInfoRequest,
  type BookieRequest,
  bookieIdentity,
  deferredSync,
  freeDiskSpace,
  highPriority,
  type ListEntriesRequest,
  lastEntry,
  type ReadLacRequest,
  type ReadRequest,
  statusReport,
  totalDiskCapacity,
  type WriteLacRequest,
} from "../protocol/request.ts";
import type { BookieResponse, ReadResponse, StatedIdentity } from "../protocol/response.ts";
import type { Status } from "../protocol/status.ts";
import type { BookieLimits } from "./limits.ts";
import { AddAdmission } from "./serve/add-admission.ts";
import type { CollectedLedgers } from "./serve/collected-ledgers.ts";
import { LongPolls } from "./serve/long-polls.ts";
import { readImmediately, type ScheduleRead } from "./serve/read-queue.ts";
import type { RequestGate } from "./serve/request-gate.ts";
import { shapeFlawOf } from "./serve/request-shape.ts";
import type { EntryStore } from "./store/entry-store.ts";
import { hasLostKey, type LedgerState } from "./store/ledger-state.ts";

export interface BookieOptions {
  readonly clock: Clock;
  readonly store: EntryStore;
  readonly gate?: RequestGate;
  readonly collected?: CollectedLedgers;
  readonly identity: StatedIdentity;
  readonly limits: BookieLimits;
  readonly events?: Events | undefined;
  /** Size and free space of the ledger disk, in bytes. */
  capacity(): { readonly total: number; readonly free: number };
  readonly report?: (() => string) | undefined;
  /** A request was refused, or could not be served. */
  refused?(operation: string, status: Status, why?: string): void;
}

type Respond = (response: BookieResponse) => void;

/** The plugin name that a bookie without authentication returns for any auth request. */
const noAuthentication = "AuthDisabledPlugin";

/**
 * Handles a bookie's requests. Three rules keep ledgers safe:
 * - An add is acknowledged only after it is synced.
 * - A fence is durable before any response to it is sent, including "no such entry" and "no such ledger".
 * - A fenced ledger accepts only recovery adds.
 */
export class Bookie {
  /** Accept only recovery adds. */
  readOnly = false;
  /** Connections pass their adds through it, before `handle`. */
  readonly admission: AddAdmission;
  private readonly options: BookieOptions;
  private readonly store: EntryStore;
  private readonly polls: LongPolls;
  /** Until when a ledger counts as having tailing readers. */
  private readonly tailedUntil = new WeakMap<LedgerState, Micros>();

  constructor(options: BookieOptions) {
    this.options = options;
    this.store = options.store;
    this.polls = new LongPolls(options.clock);
    this.admission = new AddAdmission(options.clock, options.store, options.limits);
  }

  get clock(): Clock {
    return this.options.clock;
  }

  get identity(): StatedIdentity {
    return this.options.identity;
  }

  get waitingReaders(): number {
    return this.polls.count;
  }

  get collected(): CollectedLedgers | undefined {
    return this.options.collected;
  }

  stop(): void {
    this.polls.stop();
    this.admission.stop();
    this.options.collected?.stop();
  }

  /** Drops a ledger whose metadata was deleted. */
  forget(ledgerId: bigint): void {
    this.options.events?.emit(ledgerEvent("garbage-collects", ledgerId));
    this.store.forget(ledgerId);
    this.options.collected?.add(ledgerId);
    this.polls.confirmed(ledgerId, Number.POSITIVE_INFINITY);
  }

  /** @param respond is called exactly once. */
  handle(request: BookieRequest, respond: Respond, reads: ScheduleRead = readImmediately): void {
    const { collected, gate, limits } = this.options;
    if (request.version !== undefined && request.version !== 3)
      return this.refuse(request, "EBADVERSION", respond);
    const flaw = shapeFlawOf(request, limits.entryBytesMax);
    if (flaw !== undefined) return this.refuse(request, "EBADREQ", respond, flaw);
    const doubtful = collected?.doubtful(request);
    // If the gate refuses the request, the metadata may not be this bookie's.
    if (doubtful === undefined || gate?.refusalOf(request) !== undefined)
      return this.passGate(request, respond, reads);
    collected?.lookUp(doubtful, (copy, finding) => {
      if (typeof finding === "object") return this.refuse(copy, finding.status, respond, finding.why);
      if (finding === "needs-fence" && gate?.refusalOf(copy) === undefined)
        this.fenceLedger(copy.ledgerId, copy.masterKey);
      this.passGate(copy, respond, reads);
    });
  }

  private passGate(request: BookieRequest, respond: Respond, reads: ScheduleRead): void {
    const { gate } = this.options;
    if (gate === undefined || gate.isOpen) return this.serve(request, respond, reads);
    const answer = gate.mayHaveLost(request) ? withoutDenials(request, respond) : respond;
    gate.check(
      request,
      (checked) => this.serve(checked, answer, reads),
      (status) => this.refuse(request, status, respond),
    );
  }

  private serve(request: BookieRequest, respond: Respond, reads: ScheduleRead): void {
    const { txnId } = request;
    switch (request.type) {
      case "add":
        return this.add(request, respond);
      case "read":
        return this.read(request, respond, reads);
      case "write-lac":
        return this.writeLac(request, respond);
      case "read-lac":
        return reads((finished) => this.readLac(request, followedBy(respond, finished)));
      case "force": {
        const { ledgerId } = request;
        return this.whenDurable(this.store.journal.lastIndex, { request, respond }, () =>
          respond({ type: "force", txnId, status: "EOK", ledgerId }),
        );
      }
      case "list-entries":
        return reads((finished) => this.listEntries(request, followedBy(respond, finished)));
      case "bookie-info":
        return respond(this.info(request));
      case "auth": {
        const payload = new Uint8Array(0);
        return respond({ type: "auth", txnId, status: "EOK", authPluginName: noAuthentication, payload });
      }
      default:
        return this.refuse(request, "EBADREQ", respond, "the operation is not supported");
    }
  }

  private refuse(request: BookieRequest, status: Status, respond: Respond, why?: string): void {
    const ledger = "ledgerId" in request ? `ledger ${request.ledgerId}` : undefined;
    this.noteRefusal(request.type, status, ledger && why ? `${ledger}: ${why}` : (ledger ?? why));
    respond(refusal(request, status));
  }

  /** Continues once the journal is synced up to a record, or refuses the request if the disk fails. */
  private whenDurable(
    index: number,
    { request, respond }: { readonly request: BookieRequest; readonly respond: Respond },
    durable: () => void,
  ): void {
    this.store.journal.whenDurable(index, (error) =>
      error === undefined ? durable() : this.refuse(request, "EIO", respond, error.message),
    );
  }

  /** Counts and logs a refusal. A connection reports those that never reach `handle`. */
  noteRefusal(operation: string, status: Status, why?: string): void {
    this.options.refused?.(operation, status, why);
  }

  /** @returns undefined if the master key does not match. The first request for a ledger sets its key. */
  private ledgerFor(ledgerId: bigint, masterKey: Uint8Array): LedgerState | undefined {
    const ledger = this.store.ledgers.get(ledgerId);
    if (ledger === undefined || hasLostKey(ledger))
      return critical("journaling a ledger", () => this.store.create(ledgerId, masterKey));
    return sameBytes(ledger.masterKey, masterKey) ? ledger : undefined;
  }

  // ---- Writes

  private add(request: AddRequest, respond: Respond): void {
    const { txnId, ledgerId, entryId, masterKey, body, flag } = request;
    const isRecoveryAdd = flag === "RECOVERY_ADD";
    const flaw = this.refusalOf(request, isRecoveryAdd);
    if (flaw !== undefined) return this.refuse(request, flaw, respond);
    const ledger = this.ledgerFor(ledgerId, masterKey);
    if (ledger === undefined) return this.refuse(request, "EUA", respond);
    if (ledger.fenced && !isRecoveryAdd) return this.refuse(request, "EFENCED", respond);
    const index = critical("journaling an entry", () => this.store.add(ledger, body));
    const added = (): void => {
      const until = this.tailedUntil.get(ledger);
      const tailed = until !== undefined && until > this.options.clock.monotonic();
      respond({ type: "add", txnId, status: "EOK", ledgerId, entryId, tailed });
    };
    if (((request.writeFlags ?? 0) & deferredSync) !== 0) added();
    else this.whenDurable(index, { request, respond }, added);
    // The LAC that the entry carries covers only entries that an ack quorum has already synced.
    this.polls.confirmed(ledgerId, ledger.lac);
  }

  private refusalOf({ body, priority }: AddRequest, isRecoveryAdd: boolean): Status | undefined {
    const hasPriority = (priority ?? 0) >= highPriority;
    const urgent = isRecoveryAdd || hasPriority;
    if (this.readOnly && !urgent) return "EREADONLY";
    // A recovery has priority. Re-replication has none: its copies would use up the space for compaction.
    if (this.readOnly && !hasPriority && this.store.isOutOfSpace) return "EREADONLY";
    const { journal } = this.store;
    if (body.length > (urgent ? journal.recoveryAvailableBytes : journal.availableBytes)) return "EREADONLY";
    return this.admission.isOutOfMemory ? "ETOOMANYREQUESTS" : undefined;
  }

  private writeLac(request: WriteLacRequest, respond: Respond): void {
    const { txnId, ledgerId, masterKey, lac, body } = request;
    const ledger = this.ledgerFor(ledgerId, masterKey);
    if (ledger === undefined) return this.refuse(request, "EUA", respond);
    const index = critical("journaling a last add confirmed", () => this.store.writeLac(ledger, lac, body));
    this.whenDurable(index, { request, respond }, () =>
      respond({ type: "write-lac", txnId, status: "EOK", ledgerId }),
    );
    // An ack quorum has already synced the entries, so readers need not wait for this bookie to sync the LAC
    // record.
    this.polls.confirmed(ledgerId, ledger.lac);
  }

  // ---- Reads

  private read(request: ReadRequest, respond: Respond, reads: ScheduleRead): void {
    const find = (ledger: LedgerState, withLac: boolean): void =>
      reads((finished) => this.find(ledger, request, withLac, followedBy(respond, finished)));
    if (request.flag === "FENCE_LEDGER") return this.fence(request, respond, (ledger) => find(ledger, false));
    const { ledgerId, entryId, previousLac, timeoutMs = 0, flag } = request;
    const ledger = this.store.ledgers.get(ledgerId);
    if (ledger === undefined) return this.refuse(request, "ENOLEDGER", respond);
    if (entryId < lastEntry) return this.refuse(request, "EBADREQ", respond);
    if (previousLac === undefined) return find(ledger, true);
    const piggyback = flag === "ENTRY_PIGGYBACK";
    if (piggyback && entryId !== lastEntry) return this.refuse(request, "EBADREQ", respond);
    const arrived = (waited: boolean): void =>
      piggyback
        ? reads((finished) => this.answerLongPoll(ledger, request, waited, followedBy(respond, finished)))
        : find(ledger, true);
    if (timeoutMs <= 0) return arrived(false);
    const timeout = Math.min(timeoutMs, this.options.limits.longPollMsMax) * millisecond;
    // This outlasts the response, because the next entry may arrive before the reader's next poll.
    const deadline = this.options.clock.monotonic() + timeout;
    this.tailedUntil.set(ledger, Math.max(this.tailedUntil.get(ledger) ?? 0, deadline));
    if (ledger.lac > previousLac) return arrived(false);
    if (this.polls.count >= this.options.limits.longPollsMax)
      return this.refuse(request, "ETOOMANYREQUESTS", respond);
    this.polls.wait(ledgerId, previousLac, timeout, () => arrived(true));
  }

  /**
   * Responds to a long poll, with the entry after the reader's LAC if that entry is confirmed and stored
   * here.
   */
  private answerLongPoll(ledger: LedgerState, request: ReadRequest, waited: boolean, respond: Respond): void {
    const { txnId, ledgerId, previousLac = -1 } = request;
    const maxLac = ledger.lac;
    const lacOnly: ReadResponse = {
      type: "read",
      txnId,
      status: "EOK",
      ledgerId,
      entryId: lastEntry,
      maxLac,
    };
    if (maxLac <= previousLac) return respond(lacOnly);
    const entryId = previousLac + 1;
    const lacUpdateTimestamp = waited ? Math.floor(this.options.clock.wall() / millisecond) : undefined;
    this.store.read(ledgerId, entryId, (error, body) => {
      if (error !== undefined || body === undefined) return respond(lacOnly);
      respond({ ...lacOnly, entryId, body, lacUpdateTimestamp });
    });
  }

  private find(ledger: LedgerState, request: ReadRequest, withLac: boolean, respond: Respond): void {
    const { txnId, ledgerId } = request;
    const entryId = request.entryId === lastEntry ? ledger.lastEntryId : request.entryId;
    if (entryId < 0) return this.refuse(request, "ENOENTRY", respond);
    this.store.read(ledgerId, entryId, (error, body) => {
      if (error !== undefined) return this.refuse(request, "EIO", respond, error.message);
      if (body === undefined) return this.refuse(request, "ENOENTRY", respond);
      const maxLac = withLac ? ledger.lac : undefined;
      respond({ type: "read", txnId, status: "EOK", ledgerId, entryId: request.entryId, body, maxLac });
    });
  }

  private fence(request: ReadRequest, respond: Respond, fenced: (ledger: LedgerState) => void): void {
    const { ledgerId, masterKey } = request;
    if (masterKey === undefined || masterKey.length === 0 || ledgerId < 0n)
      return this.refuse(request, "EUA", respond);
    const ledger = this.fenceLedger(ledgerId, masterKey);
    if (ledger === undefined) return this.refuse(request, "EUA", respond);
    // The fence must be durable before any response is sent, because recovery relies on this bookie from then
    // on.
    this.whenDurable(ledger.fenceIndex ?? -1, { request, respond }, () => {
      fenced(ledger);
    });
  }

  /** The fence is not durable yet. @returns undefined if the master key does not match. */
  private fenceLedger(ledgerId: bigint, masterKey: Uint8Array): LedgerState | undefined {
    const ledger = this.ledgerFor(ledgerId, masterKey);
    if (ledger === undefined) return undefined;
    if (!ledger.fenced) {
      critical("journaling a fence", () => this.store.fence(ledger));
      this.options.events?.emit(handOverEvent("fences", ledgerId, { lastEntry: ledger.lastEntryId }));
      // Wake the long polls: a fenced writer adds no more entries.
      this.polls.confirmed(ledgerId, Number.POSITIVE_INFINITY);
    }
    return ledger;
  }

  private readLac(request: ReadLacRequest, respond: Respond): void {
    const { txnId, ledgerId } = request;
    const ledger = this.store.ledgers.get(ledgerId);
    const lacBody = ledger?.explicitLac;
    // Readers take EIO with an explicit LAC to mean that there is no entry, as it does with Apache's bookies.
    const notify = (status: Status, lastEntryBody: Uint8Array | undefined): void =>
      status === "EOK"
        ? respond({ type: "read-lac", txnId, status, ledgerId, lacBody, lastEntryBody })
        : this.refuse(request, status, respond);
    if (ledger === undefined || (ledger.lastEntryId < 0 && lacBody === undefined))
      return this.refuse(request, "ENOENTRY", respond);
    if (ledger.lastEntryId < 0) return notify("EOK", undefined);
    this.store.read(ledgerId, ledger.lastEntryId, (error, body) =>
      notify(error !== undefined ? "EIO" : (body ?? lacBody) === undefined ? "ENOENTRY" : "EOK", body),
    );
  }

  private listEntries(request: ListEntriesRequest, respond: Respond): void {
    const { txnId, ledgerId } = request;
    if (!this.store.ledgers.has(ledgerId)) return this.refuse(request, "ENOLEDGER", respond);
    this.store.entryIds(ledgerId, (error, ids) => {
      if (error !== undefined) return this.refuse(request, "EIO", respond, error.message);
      const availability = encodeAvailability(ids);
      if (availability.length > entryBytesMax)
        return this.refuse(request, "EIO", respond, "the list of entries does not fit in a frame");
      respond({ type: "list-entries", txnId, status: "EOK", ledgerId, availability });
    });
  }

  private info({ txnId, requested = 0 }: BookieInfoRequest): BookieResponse {
    const { total, free } = this.options.capacity();
    const { batchAddsMax } = this.options.limits;
    return {
      type: "bookie-info",
      txnId,
      status: "EOK",
      totalDiskCapacity: (requested & totalDiskCapacity) === 0 ? undefined : total,
      freeDiskSpace: (requested & freeDiskSpace) === 0 ? undefined : free,
      ...((requested & statusReport) !== 0 && { report: this.options.report?.() }),
      ...((requested & bookieIdentity) !== 0 && { identity: this.identity }),
      ...((requested & addBatches) !== 0 && batchAddsMax > 0 && { batchAddsMax }),
    };
  }
}

function withoutDenials(request: BookieRequest, respond: Respond): Respond {
  return (response) => {
    const isDenial = response.status === "ENOENTRY" || response.status === "ENOLEDGER";
    respond(isDenial ? refusal(request, "EUNKNOWNLEDGERSTATE") : response);
  };
}

function followedBy(respond: Respond, finished: () => void): Respond {
  return (response) => {
    respond(response);
    finished();
  };
}

/** A response of the request's type that carries only the status. */
export function refusal(request: BookieRequest, status: Status): BookieResponse {
  const { txnId } = request;
  switch (request.type) {
    case "add":
    case "read": {
      const { type, ledgerId, entryId } = request;
      return { type, txnId, status, ledgerId, entryId };
    }
    case "write-lac":
    case "read-lac":
    case "list-entries":
    case "force": {
      const { type, ledgerId } = request;
      return { type, txnId, status, ledgerId };
    }
    case "start-tls":
      return { type: "bare", txnId, status, operation: 9 };
    case "bookie-info":
      return { type: "bookie-info", txnId, status };
    case "auth":
      return { type: "bare", txnId, status, operation: 5 };
    case "unserved":
      return { type: "bare", txnId, status, operation: request.operation };
  }
}
