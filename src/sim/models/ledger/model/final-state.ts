import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { LedgerModel } from "./ledger-model.ts";
import type { LedgerRegistry } from "./ledger-registry.ts";

/** More than the record header, index row and table row of an entry that is alone in its entry log. */
const entryOverheadBytesMax = 80;

/**
 * The state that every bookie must reach after the faults have ended: it is ready and registered, knows that
 * no ledger is under-replicated, and holds nothing of deleted ledgers or ended requests.
 */
export class FinalState implements BookieObserver {
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  private readonly models: readonly LedgerModel[];
  private readonly processes = new Map<string, BookieProcess>();
  private readonly audited = new WeakSet<BookieProcess>();

  constructor(cluster: LedgerCluster, registry: LedgerRegistry, models: readonly LedgerModel[]) {
    this.models = models;
    this.cluster = cluster;
    this.registry = registry;
  }

  booted(bookie: BookieProcess): void {
    this.processes.set(bookie.id, bookie);
  }

  /** Reads all entries back once, on the bookie's own turn. */
  status(bookie: BookieProcess): void {
    const { entries, bookie: serving } = bookie.node;
    if (
      !this.cluster.areFaultsOver ||
      serving === undefined ||
      entries === undefined ||
      this.audited.has(bookie)
    )
      return;
    this.audited.add(bookie);
    bookie.monitor.checkEntries(entries);
  }

  waitingFor(): string | undefined {
    for (const bookie of this.processes.values()) {
      const problem = this.statusProblem(bookie) ?? this.leak(bookie);
      if (problem !== undefined) return `bookie ${bookie.id} ${problem}`;
    }
    return undefined;
  }

  private statusProblem({ id, node, isRunning, isReadOnly, tasks }: BookieProcess): string | undefined {
    const { ensemble, root } = this.cluster;
    const [reason] = isRunning ? node.notReady : ["it is not running"];
    if (reason !== undefined) return `is not ready: ${reason}`;
    const isRegistered = (below: string): boolean =>
      ensemble.view(`${root}/available/${below}${id}`) !== undefined;
    if (isRegistered("") === isReadOnly || isRegistered("readonly/") !== isReadOnly)
      return `is not registered as ${isReadOnly ? "read-only" : "writable"} alone`;
    // `ProtectedLedgers` outlasts the other faults.
    const failing = tasks.failing.find(({ code }) => code !== "not-authorised");
    if (failing !== undefined) return `keeps failing in ${failing.task}: ${failing.message}`;
    const count = node.underReplicatedLedgers;
    return count === 0 ? undefined : `reports ${count ?? "an unknown number of"} under-replicated ledgers`;
  }

  private leak({ node, machine, monitor, openConnections }: BookieProcess): string | undefined {
    const { entries, bookie } = node;
    if (entries === undefined || bookie === undefined) return "does not serve";
    if (node.connectionCount !== openConnections)
      return `counts ${node.connectionCount} of ${openConnections} connections`;
    // A ledger whose deletion failed is not recovered at the end, so a reader may still be following it.
    const isAnyOpen = (): boolean =>
      this.models.some(({ metadata }) => metadata !== undefined && metadata.state !== "CLOSED");
    if (bookie.waitingReaders !== 0 && !isAnyOpen()) return `counts ${bookie.waitingReaders} long polls`;
    if (entries.journal.unsyncedBytes !== 0) return `counts ${entries.journal.unsyncedBytes} unsynced bytes`;
    let bytesMax = 0;
    for (const ledgerId of entries.ledgers.keys()) {
      if (this.registry.of(ledgerId) === undefined) return `has not garbage-collected ledger ${ledgerId}`;
      const { addCount, addedBytes } = monitor.model.boundsOf(ledgerId);
      bytesMax += addedBytes + addCount * entryOverheadBytesMax;
    }
    const { bytes, liveBytes } = entries.logBytes;
    if (liveBytes > bytesMax) return `counts ${liveBytes} live bytes, but has received only ${bytesMax}`;
    const { tree } = this.cluster.world.diskOf(machine);
    const paths = entries.space.directories.flatMap((directory) =>
      tree.list(directory).map((name) => `${directory}/${name}`),
    );
    const logs = paths.filter((path) => path.includes("/entries-"));
    const onDisk = logs.reduce((sum, path) => sum + (tree.find(path)?.length ?? 0), 0);
    return onDisk === bytes ? undefined : `has ${onDisk} bytes of entry logs on its disk, but uses ${bytes}`;
  }
}
