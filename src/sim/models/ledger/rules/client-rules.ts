import { ledgerName } from "../../../../core/ledger/events.ts";
import {
  type BookieId,
  type LedgerMetadata,
  lastFragment,
} from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import { brokenPrecondition, listOrNone, type Mismatch } from "../../../engine/precondition.ts";
import type { LedgerCluster, RequestObserver } from "../ledger-cluster.ts";
import { isFence } from "../model/bookie-refusals.ts";
import { headerOf } from "../model/bookie-state.ts";
import { bookiesOf, type LedgerRegistry } from "../model/ledger-registry.ts";
import { type MetadataRule, metadataRule } from "./metadata-rules.ts";

/** A write of a ledger's metadata that takes effect, unless another overtakes it. */
interface Update {
  readonly client: string;
  readonly ledgerId: bigint;
  readonly before: LedgerMetadata;
  readonly after: LedgerMetadata;
}

export const ledgerPaths: RegExp = /\/L\d+$/;
/** These are rewritten whole, or in a transaction that checks another znode. Any other update must be conditional. */
const unversionedPaths = /\/(cookies|underreplication)\/|\/allocation$/;

/**
 * What a ledger client must have established before it sends a request to a bookie, or updates a ledger's metadata.
 * Source: BookKeeper protocol, "Writing to a ledger", "Closing a ledger as a reader" and "Fencing".
 */
export class ClientRules implements RequestObserver {
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  /** The responses to fencing reads, as `client ledgerId bookie`, and with the entry id for a denial. */
  private readonly evidence = new Set<string>();
  /** As `client ledgerId bookie`. A bookie in limbo is fenced too, but its response proves nothing to a recovery. */
  private readonly fenced = new Set<string>();
  private readonly checkedLacs = new Map<bigint, number>();

  constructor(cluster: LedgerCluster, registry: LedgerRegistry) {
    this.cluster = cluster;
    this.registry = registry;
    cluster.requestObservers.push(this);
    cluster.metadataRules.push(
      metadataRule("set", /./, "conditional-update", ({ path, version }) => {
        if (version >= 0 || unversionedPaths.test(path)) return undefined;
        return {
          expected: "the version that it has read",
          actual: "it overwrites any version",
          about: ledgerPaths.test(path) ? ledgerName(cluster.ledgerAt(path)) : `znode ${path}`,
        };
      }),
      this.updateRule("recovery-is-proved", (update) => this.checkClose(update)),
      this.updateRule("replacement-is-fenced", (update) => this.checkReplacement(update)),
    );
  }

  private updateRule(checker: string, check: (update: Update) => Mismatch | undefined): MetadataRule {
    return metadataRule("set", ledgerPaths, checker, ({ path, data, version }, { name }) => {
      const ledgerId = this.cluster.ledgerAt(path);
      const before = this.registry.of(ledgerId);
      if (
        before === undefined ||
        before.state === "OPEN" ||
        this.cluster.ensemble.view(path)?.znode.version !== version
      )
        return undefined;
      const mismatch = check({ client: name, ledgerId, before, after: decodeLedgerMetadata(data) });
      return mismatch && { ...mismatch, about: ledgerName(ledgerId) };
    });
  }

  arrived(client: string, bookie: BookieId, request: BookieRequest): void {
    if (request.type !== "add" && request.type !== "write-lac" && !isFence(request)) return;
    const { ledgerId } = request;
    const metadata = this.registry.of(ledgerId);
    if (metadata === undefined) return;
    const fail = (checker: string, what: string, mismatch: Mismatch): void => {
      const action = `${client} sends ${what} of ledger ${ledgerId} to ${this.names([bookie])}`;
      this.cluster.world.fail(brokenPrecondition(checker, action, mismatch, [ledgerName(ledgerId)]));
    };
    if (request.type === "read") {
      if (metadata.state === "OPEN")
        fail("recovery-is-proved", "the fence", {
          expected: "a ledger that is marked as in recovery",
          actual: "it is open",
        });
      return;
    }
    if (request.type === "add" && request.flag !== undefined) return;
    if (!this.registry.hasEverNamed(ledgerId, bookie))
      fail("writer-follows-metadata", "a write", {
        expected: "a bookie that the metadata names",
        actual: `the ensemble is ${this.names(lastFragment(metadata).bookies)}`,
      });
    const { lac } = request.type === "add" ? headerOf(request.body) : request;
    if (lac <= (this.checkedLacs.get(ledgerId) ?? -1)) return;
    this.checkedLacs.set(ledgerId, lac);
    const storing = this.cluster.bookieIds.filter((id) => this.cluster.watch(id).has(ledgerId, lac));
    if (storing.length < metadata.ackQuorumSize)
      fail("stored-on-ack-quorum", `the last add confirmed ${lac}`, {
        expected: `${metadata.ackQuorumSize} synced copies`,
        actual: `only these have confirmed one: ${this.names(storing)}`,
      });
  }

  answered(client: string, bookie: BookieId, request: BookieRequest, status: Status): void {
    if (!isFence(request)) return;
    const key = `${client} ${request.ledgerId} ${bookie}`;
    const isDenial = status === "ENOENTRY" || status === "ENOLEDGER";
    if (isDenial) this.evidence.add(`${key} ${request.entryId}`);
    if (isDenial || status === "EOK") this.evidence.add(key);
    if (isDenial || status === "EOK" || status === "EUNKNOWNLEDGERSTATE") this.fenced.add(key);
  }

  /** No write set has an ack quorum that is not fenced, and no ack quorum can have the entry after the last. */
  private checkClose({ client, ledgerId, before, after }: Update): Mismatch | undefined {
    if (before.state !== "IN_RECOVERY" || after.state !== "CLOSED") return undefined;
    const needed = before.writeQuorumSize - before.ackQuorumSize + 1;
    const next = after.lastEntryId + 1;
    const checkWriteSet = (entryId: number, what: string, suffix: string): Mismatch | undefined => {
      const writeSet = bookiesOf(before, entryId);
      const witnesses = writeSet.filter((bookie) =>
        this.evidence.has(`${client} ${ledgerId} ${bookie}${suffix}`),
      );
      if (witnesses.length >= needed) return undefined;
      return {
        expected: `${needed} of ${this.names(writeSet)} to ${what} before it closes the ledger`,
        actual: `only these have: ${this.names(witnesses)}`,
      };
    };
    let mismatch = checkWriteSet(next, `deny entry ${next} in a fencing read`, ` ${next}`);
    for (let n = 1; n < before.ensembleSize; n++)
      mismatch ??= checkWriteSet(next + n, "confirm the fence", "");
    return mismatch;
  }

  /** Otherwise a paused writer could still get an acknowledgement from it. */
  private checkReplacement({ client, ledgerId, before, after }: Update): Mismatch | undefined {
    if (before.state !== "CLOSED") return undefined;
    const added = after.fragments.flatMap(({ bookies }, at) =>
      bookies.filter((bookie) => before.fragments[at]?.bookies.includes(bookie) !== true),
    );
    const unfenced = added.filter((bookie) => !this.fenced.has(`${client} ${ledgerId} ${bookie}`));
    if (unfenced.length === 0) return undefined;
    return {
      expected: `a fence on ${this.names(unfenced)}, which joins the closed ledger`,
      actual: "that bookie has confirmed none",
    };
  }

  private names(bookies: readonly BookieId[]): string {
    return listOrNone(bookies.map((bookie) => this.cluster.machineOf(bookie)));
  }
}
