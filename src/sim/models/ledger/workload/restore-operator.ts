import { runTask, type Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { type Metadata, MetadataFault } from "../../../../core/io/metadata.ts";
import { newLedgerId } from "../../../../core/ledger/metadata/ledger-ids.ts";
import { RestoreRecords } from "../../../../core/ledger/metadata/restore.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";

const interval: Micros = 700 * millisecond;
/** Longer than a round of garbage collection, even if a restart interrupts the first. */
const keepFor: Micros = 15 * second;

/**
 * Does what `bkshell acceptrestore` does whenever a bookie cannot prove that the metadata is current. It keeps
 * or deletes the orphans, and releases kept ones later.
 */
export class RestoreOperator {
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  private readonly host: ClientHost;
  private metadata: Metadata | undefined;
  private releaseAt: Micros | undefined;

  constructor(cluster: LedgerCluster, registry: LedgerRegistry) {
    this.cluster = cluster;
    this.registry = registry;
    this.host = cluster.world.client();
    this.schedule();
  }

  private schedule(): void {
    const { clock } = this.host;
    clock.at(clock.monotonic() + interval, () =>
      runTask(this.act(), (error) => {
        if (error !== undefined && !(error instanceof MetadataFault)) throw error;
        this.schedule();
      }),
    );
  }

  private *act(): Task<void> {
    const { cluster } = this;
    const { root, world, bookieIds } = cluster;
    const isReported = bookieIds.some((id) =>
      cluster.ensemble.view(`${root}/underreplication/restore-reports/${id}`),
    );
    const isDue = this.releaseAt !== undefined && (cluster.areFaultsOver || world.now() > this.releaseAt);
    if (!isReported && !isDue) return;
    this.metadata ??= cluster.metadata(this.host);
    const records = new RestoreRecords(this.metadata, root);
    if (!isReported) {
      for (const id of bookieIds) cluster.watch(id).kept = [];
      for (const [id, decision] of yield* records.bookiesKeepingOrphans())
        yield* records.release(id, decision);
      this.releaseAt = undefined;
      return;
    }
    const { reports } = yield* records.census(new Map());
    if (reports.size === 0) return;
    const keeps = world.draw("restore.keeps", 0) % 5 !== 0;
    if (keeps) this.releaseAt = world.now() + keepFor;
    const models = new Map(bookieIds.map((id) => [id, cluster.watch(id).model]));
    yield* records.accept(reports, keeps ? "keep" : "delete");
    const next = yield* newLedgerId(this.metadata, root);
    for (const [id, { orphans, reused, highestLedgerId }] of reports) {
      const monitor = cluster.watch(id);
      const wrong = reused[0] ?? orphans.find((ledgerId) => this.registry.of(ledgerId) !== undefined);
      if (wrong !== undefined)
        monitor.fail("restore-report", `reports ledger ${wrong} as an orphan or as reused`, wrong);
      if (next <= highestLedgerId + 1_000n)
        monitor.fail("restore-report", `has ledger ${highestLedgerId}, but the next id is ${next}`);
      if (keeps && monitor.model === models.get(id)) monitor.kept = orphans;
    }
  }
}
