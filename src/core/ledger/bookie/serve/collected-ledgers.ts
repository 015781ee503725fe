import { runTask, type Task } from "../../../base/task.ts";
import { mebibyte } from "../../../base/units.ts";
import { asFault, rethrowBug } from "../../../io/faults.ts";
import { counterIdMax, type IdBounds } from "../../metadata/ledger-ids.ts";
import type { LedgerStore } from "../../metadata/ledger-store.ts";
import type { AddRequest, BookieRequest, WriteLacRequest } from "../../protocol/request.ts";
import type { Status } from "../../protocol/status.ts";
import { needsFence } from "../identity/lost-fences.ts";
import type { MetadataGuard } from "../identity/metadata-guard.ts";
import type { LedgerState } from "../store/ledger-state.ts";

/** Older ids are folded into a bound. */
const rememberedMax = 65_536;
const waitingBytesMax: number = 64 * mebibyte;

type StoreRequest = AddRequest | WriteLacRequest;

export interface Refusal {
  readonly status: Status;
  readonly why: string;
}

/** What a lookup has found: the request is refused, served after the ledger has been fenced, or served as usual. */
export type Finding = Refusal | "needs-fence" | undefined;

/** The ledger exists, but an ACL hides whether it is open. */
interface Hidden extends Refusal {
  readonly isHidden: true;
}

type Lookup = Finding | Hidden;

/** A recovery add passes a fence, so it is safe to set one and serve it. A restore of a protected ledger needs that. */
function findingOf(request: StoreRequest, lookup: Lookup): Finding {
  const isRecovery = request.type === "add" && request.flag === "RECOVERY_ADD";
  return isRecovery && typeof lookup === "object" && "isHidden" in lookup ? "needs-fence" : lookup;
}

export interface CollectedLedgersOptions {
  readonly metadata: Pick<LedgerStore, "find">;
  readonly guard: Pick<MetadataGuard, "isVerified" | "areFencesChecked" | "mayHaveLostFences" | "enrolled">;
  readonly stored: ReadonlyMap<bigint, LedgerState>;
  /** The highest ids that the bookie may have stored before this start. */
  readonly highestIds: IdBounds;
}

/** Each range has its own bound, so that one chosen id does not cost every later ledger a lookup. */
function rangeOf(ledgerId: bigint): keyof IdBounds {
  return ledgerId <= counterIdMax ? "counted" : "chosen";
}

/**
 * Keeps a ledger fenced after garbage collection has dropped its fence. Otherwise:
 *
 * 1. A writer pauses. Its successor fences the ledger, and deletes it because it is empty.
 * 2. The bookies collect the ledger.
 * 3. The writer resumes. The bookies take the ledger for a new one, and acknowledge entries that no reader finds.
 *
 * So a writer may start a ledger that the bookie may have collected only if the metadata has that ledger. New ledgers
 * have higher ids, and need no lookup. The same holds for a recovery add: a late copy of re-replication would store the
 * ledger again without its fence, and after a restart nothing would show that it was collected.
 *
 * An erased disk drops fences too. A rejoin restores those of the ledgers that name the bookie, but a ledger may have
 * been deleted or moved to other bookies since it was fenced here. No id is a bound then, because users may choose ids
 * above the counter, so such a bookie looks up every ledger.
 */
export class CollectedLedgers {
  private readonly options: CollectedLedgersOptions;
  private readonly remembered = new Set<bigint>();
  /** Any ledger up to the bound of its range may have been collected. */
  private readonly bounds: Record<keyof IdBounds, bigint>;
  private readonly waiting = new Map<bigint, ((finding: Lookup) => void)[]>();
  private waitingBytes = 0;

  constructor(options: CollectedLedgersOptions) {
    this.options = options;
    this.bounds = { ...options.highestIds };
  }

  /** Ledgers whose writers are waiting for the metadata. */
  get lookupsInFlight(): number {
    return this.waiting.size;
  }

  add(ledgerId: bigint): void {
    this.remembered.add(ledgerId);
    for (const oldest of this.remembered) {
      if (this.remembered.size <= rememberedMax) return;
      this.remembered.delete(oldest);
      if (oldest > this.bounds[rangeOf(oldest)]) this.bounds[rangeOf(oldest)] = oldest;
    }
  }

  /** @returns the request if it must wait for `lookUp`. */
  doubtful(request: BookieRequest): StoreRequest | undefined {
    if (request.type !== "write-lac" && request.type !== "add") return undefined;
    const { ledgerId } = request;
    const isStored = this.isStored(ledgerId);
    if (request.type === "add" && request.flag === "RECOVERY_ADD" && isStored) return undefined;
    // A fence may have created the ledger during the lookup. Later requests must not overtake those that wait.
    return this.mayInclude(ledgerId) || this.waiting.has(ledgerId) ? request : undefined;
  }

  mayInclude(ledgerId: bigint): boolean {
    if (this.remembered.has(ledgerId)) return true;
    const { guard } = this.options;
    if (this.isStored(ledgerId)) return !guard.areFencesChecked;
    return ledgerId <= this.bounds[rangeOf(ledgerId)] || guard.mayHaveLostFences;
  }

  /**
   * A master key alone does not count. A fence journals the key of an unknown ledger first, and a power loss may keep
   * only that record.
   */
  private isStored(ledgerId: bigint): boolean {
    const ledger = this.options.stored.get(ledgerId);
    if (ledger === undefined) return false;
    return ledger.fenced || ledger.lastEntryId >= 0 || ledger.explicitLac !== undefined;
  }

  /** The requests of one ledger share a lookup, and keep their order. @param done receives a copy of the request. */
  lookUp(request: StoreRequest, done: (request: StoreRequest, finding: Finding) => void): void {
    const { ledgerId, body, masterKey } = request;
    if (this.waitingBytes >= waitingBytesMax)
      return done(request, {
        status: "ETOOMANYREQUESTS",
        why: "too many entries are waiting for the metadata",
      });
    const copy = { ...request, body: Uint8Array.from(body), masterKey: Uint8Array.from(masterKey) };
    const queue = this.waiting.get(ledgerId) ?? [];
    this.waitingBytes += copy.body.length;
    queue.push((finding) => {
      this.waitingBytes -= copy.body.length;
      done(copy, findingOf(copy, finding));
    });
    if (queue.length > 1) return;
    this.waiting.set(ledgerId, queue);
    runTask(this.findingFor(ledgerId), (error, finding) => {
      rethrowBug(error);
      if (finding === undefined) this.remembered.delete(ledgerId);
      this.release(ledgerId, finding);
    });
  }

  private *findingFor(ledgerId: bigint): Task<Lookup> {
    const { metadata, guard } = this.options;
    try {
      const found = yield* metadata.find(ledgerId);
      // A new connection may lead to other metadata. A fence is final, but after EIO the writer replaces the bookie.
      if (found === undefined && !guard.isVerified)
        return { status: "EIO", why: "cannot check that it exists: the metadata is not verified" };
      if (found === undefined) return { status: "EFENCED", why: "it has been deleted" };
      return needsFence(found, guard.enrolled) ? "needs-fence" : undefined;
    } catch (error) {
      const { code, message } = asFault(error);
      if (code !== "not-authorised") return { status: "EIO", why: `cannot check that it exists: ${message}` };
      // Only a znode that exists can deny access, so garbage collection has not dropped the fence.
      if (!guard.mayHaveLostFences) return undefined;
      return { status: "EIO", why: `cannot check that it is open: ${message}`, isHidden: true };
    }
  }

  private release(ledgerId: bigint, finding: Lookup): void {
    const queue = this.waiting.get(ledgerId) ?? [];
    this.waiting.delete(ledgerId);
    for (const done of queue) done(finding);
  }

  stop(): void {
    for (const ledgerId of this.waiting.keys())
      this.release(ledgerId, { status: "EIO", why: "the bookie is stopping" });
  }
}
