import { ledgerName } from "../../../../core/ledger/events.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerPath } from "../../../../core/ledger/metadata/ledger-path.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import { auditorPath } from "../../../../core/ledger/repair/report.ts";
import { dataOf } from "../../metadata/outcomes.ts";
import type { LedgerCluster, RequestObserver } from "../ledger-cluster.ts";
import { bookiesOf, type LedgerRegistry } from "../model/ledger-registry.ts";
import { type MetadataRule, metadataRule } from "./metadata-rules.ts";

/**
 * The auditor's record lets its successors skip every ledger that was closed by a zxid, on every disk that had joined
 * by then. So an auditor must have listed each such ledger on each of those disks.
 */
export class AuditRules implements RequestObserver {
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  /** The bookies that have been the auditor, as `bookie cookieZxid`. */
  private readonly auditors = new Set<string>();
  /** As `ledgerId bookie cookieZxid`. */
  private readonly listings = new Set<string>();

  constructor(cluster: LedgerCluster, registry: LedgerRegistry) {
    this.cluster = cluster;
    this.registry = registry;
    cluster.requestObservers.push(this);
    cluster.metadataRules.push(
      metadataRule("set", /\/underreplication\/report$/, "audit-is-proved", ({ data }) =>
        this.checkReport(new TextDecoder().decode(data)),
      ),
      metadataRule("set", /\/underreplication\/audit$/, "audit-is-proved", ({ data }) =>
        this.checkRecord(Number(new TextDecoder().decode(data).split(" ")[2])),
      ),
    );
    cluster.ensemble.observe((path) => {
      if (path.endsWith(auditorPath) || path.includes("/cookies/")) this.noteAuditor();
    });
  }

  private noteAuditor(): void {
    const znode = this.cluster.ensemble.view(`${this.cluster.root}/${auditorPath}`);
    const bookie = znode && new TextDecoder().decode(dataOf(znode));
    if (bookie !== undefined) this.auditors.add(`${bookie} ${this.cookieZxid(bookie)}`);
  }

  private cookieZxid(bookie: BookieId): number {
    const { ensemble, root } = this.cluster;
    return ensemble.view(`${root}/cookies/${bookie}`)?.znode.czxid ?? Number.POSITIVE_INFINITY;
  }

  answered(client: string, bookie: BookieId, request: BookieRequest): void {
    // Until the ledger is closed, a recovery can move its last entries.
    if (request.type !== "list-entries" || this.registry.of(request.ledgerId)?.state !== "CLOSED") return;
    // An operator's command lists the bookie to which it moves entries. A bookie's own refill does not count.
    if (
      this.auditors.has(`${bookie} ${this.cookieZxid(bookie)}`) ||
      client !== this.cluster.machineOf(bookie)
    )
      this.listings.add(`${request.ledgerId} ${bookie} ${this.cookieZxid(bookie)}`);
  }

  /** A report counts every ledger that is not verified since the latest change of the cookies that it has seen. */
  private checkReport(report: string): ReturnType<MetadataRule["check"]> {
    const { ensemble, root } = this.cluster;
    const [, epoch = "", count] = report.split(" ");
    const { czxid = 0, pzxid = 0, created = 0 } = ensemble.view(`${root}/cookies`)?.znode ?? {};
    const childrenVersion = 2 * created - [...ensemble.tree.childrenOf(`${root}/cookies`)].length;
    return epoch.split("/").includes(`${czxid}.${childrenVersion}`)
      ? this.checkRecord(pzxid, Number(count))
      : undefined;
  }

  /** @param admitted how many ledgers the auditor reports as under-replicated. */
  private checkRecord(zxid: number, admitted = 0): ReturnType<MetadataRule["check"]> {
    const unverified = new Set<bigint>();
    const { cluster, registry } = this;
    if (cluster.hadWrongMetadata) return undefined;
    const cookies = new Map(cluster.bookieIds.map((bookie) => [bookie, this.cookieZxid(bookie)]));
    for (const ledgerId of registry.ids) {
      const metadata = registry.of(ledgerId);
      const { mzxid = 0 } =
        cluster.ensemble.view(`${cluster.root}/${ledgerPath("hierarchical", ledgerId)}`)?.znode ?? {};
      if (metadata?.state !== "CLOSED" || mzxid > zxid) continue;
      for (let entryId = 0; entryId <= metadata.lastEntryId; entryId++)
        for (const bookie of bookiesOf(metadata, entryId)) {
          const cookie = cookies.get(bookie) ?? Number.POSITIVE_INFINITY;
          const isListed = this.listings.has(`${ledgerId} ${bookie} ${cookie}`);
          if (cookie > zxid || (isListed && cluster.watch(bookie).has(ledgerId, entryId))) continue;
          if (unverified.add(ledgerId).size <= admitted) continue;
          return {
            expected: `a verified copy of entry ${entryId} of ledger ${ledgerId} on ${cluster.machineOf(bookie)}`,
            actual: isListed
              ? "it has never stored one"
              : "no auditor has listed the closed ledger on its current disk",
            about: ledgerName(ledgerId),
          };
        }
    }
    return undefined;
  }
}
