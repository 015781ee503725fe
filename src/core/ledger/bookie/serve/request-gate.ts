import { sameBytes } from "../../../base/bytes.ts";
import type { AddRequest, BookieRequest } from "../../protocol/request.ts";
import type { Status } from "../../protocol/status.ts";
import type { Limbo } from "../identity/limbo.ts";
import type { MetadataGuard } from "../identity/metadata-guard.ts";
import type { EntryStore } from "../store/entry-store.ts";
import type { LedgerState } from "../store/ledger-state.ts";

type Guard = Pick<MetadataGuard, "isVerified" | "verdict" | "survey">;

/**
 * Decides which requests a bookie serves while its disk has failed, its metadata is not verified, or a ledger is in limbo.
 *
 * | state                | writes and fences                              | reads                        |
 * |----------------------|------------------------------------------------|------------------------------|
 * | disk failed          | none                                           | all                          |
 * | foreign metadata     | none                                           | all                          |
 * | restored metadata    | only to ledgers that both it and the disk know | except where an id is reused |
 * | metadata unreachable | all                                            | all                          |
 * | ledger in limbo      | not its writer's, if a fence may be lost       | only of stored entries       |
 *
 * Unreachable metadata may be in the course of a restore, and a client may reach it first and be issued an id again. So until
 * the metadata is verified, a writer cannot replace a stored entry with a different one.
 */
export class RequestGate {
  private readonly guard: Guard;
  private readonly store: EntryStore;
  private readonly limbo: Pick<Limbo, "all">;

  constructor(guard: Guard, store: EntryStore, limbo: Pick<Limbo, "all">) {
    this.limbo = limbo;
    this.guard = guard;
    this.store = store;
  }

  /** Whether all requests are allowed. */
  get isOpen(): boolean {
    return this.guard.isVerified && !this.store.hasFailed && this.limbo.all.size === 0;
  }

  /** Whether the response must not report that an entry or the ledger does not exist. */
  mayHaveLost(request: BookieRequest): boolean {
    return request.type === "read" && this.limbo.all.has(request.ledgerId);
  }

  /** Calls either `serve` or `refuse`, possibly synchronously. */
  check(
    request: BookieRequest,
    serve: (request: BookieRequest) => void,
    refuse: (status: Status) => void,
  ): void {
    const decide = (checked: BookieRequest): void => {
      const status = this.refusalOf(checked);
      if (status === undefined) serve(checked);
      else refuse(status);
    };
    if (request.type !== "add" || request.flag === "RECOVERY_ADD" || this.guard.isVerified)
      return decide(request);
    const ledger = this.store.ledgers.get(request.ledgerId);
    const mayReplace = ledger !== undefined && !ledger.fenced && request.entryId <= ledger.lastEntryId;
    if (!mayReplace || !sameBytes(ledger.masterKey, request.masterKey)) return decide(request);
    if (this.refusalOf(request) !== undefined) return decide(request);
    const copy = { ...request, body: Uint8Array.from(request.body), masterKey: ledger.masterKey };
    this.compare(copy, ledger, (status) => (status === undefined ? decide(copy) : refuse(status)));
  }

  private compare(
    request: AddRequest,
    ledger: LedgerState,
    done: (status: Status | undefined) => void,
  ): void {
    const { store } = this;
    store.read(request.ledgerId, request.entryId, (error, stored) => {
      if (error !== undefined || store.hasFailed) return done("EIO");
      if (stored === undefined || sameBytes(stored, request.body)) return done(undefined);
      // Two ledgers have this id. The fence stops the second one's writer immediately.
      const index = ledger.fenced ? store.journal.lastIndex : store.fence(ledger);
      store.journal.whenDurable(index, (failure) => done(failure === undefined ? "EFENCED" : "EIO"));
    });
  }

  refusalOf(request: BookieRequest): Status | undefined {
    if (!("ledgerId" in request)) return undefined;
    const { verdict, survey } = this.guard;
    const { ledgerId, type } = request;
    const isRestored = verdict.state === "restored";
    const isReused = isRestored && survey?.reused.has(ledgerId) === true;
    const isWrite = type === "add" || type === "write-lac" || type === "force";
    const isFence = request.type === "read" && request.flag === "FENCE_LEDGER";
    const loss = this.limbo.all.get(ledgerId);
    // The last entry that is stored here may not be the last that this bookie acknowledged.
    if (type === "read-lac" && loss !== undefined) return "EUNKNOWNLEDGERSTATE";
    if (!isWrite && !isFence) return isReused ? "EIO" : undefined;
    if (this.store.hasFailed) return "EIO";
    // A ledger with unreadable metadata has no fence in the journal, because its master key is unknown.
    const isUnfenced = loss === "fence" && this.store.ledgers.get(ledgerId)?.fenced !== true;
    if (isUnfenced && request.type === "add" && request.flag !== "RECOVERY_ADD") return "EFENCED";
    if (verdict.state === "verified") return undefined;
    const isKnown = this.store.ledgers.has(ledgerId) && survey?.orphans.has(ledgerId) !== true;
    // A recovery of a reused id would adopt the entries of the earlier ledger, so it waits for the survey.
    if (isRestored && isKnown && !isReused && !(isFence && survey === undefined)) return undefined;
    return type === "add" ? "EREADONLY" : "EIO";
  }
}
