import type { CorruptData } from "../../../../core/ledger/bookie/store/findings.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { SimFile } from "../../../world/sim-file.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";
import { type Region, regionsOf } from "./entry-log-layout.ts";

const parts = ["record", "record", "record", "index"] as const;

/** Corruption that its bookie has not reported yet. */
interface Hidden {
  readonly bookie: BookieProcess;
  readonly path: string;
  readonly file: SimFile;
  readonly region: Region;
}

/**
 * Permanently corrupts records and indexes of entry logs, but never the last intact copy of an entry.
 * Each bookie must find its corruption, even if no client reads it.
 */
export class EntryCorruption implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  private readonly registry: LedgerRegistry;
  private readonly processes = new Map<string, BookieProcess>();
  private readonly affected = new Set<BookieId>();
  private hidden: Hidden[] = [];

  constructor(cluster: LedgerCluster, registry: LedgerRegistry) {
    this.cluster = cluster;
    this.registry = registry;
    this.fault = cluster.fault("corruptEntryLog");
    this.fault.repeat(({ choose, draw }) => {
      const bookie = this.processes.get(choose(this.processes.keys()) ?? "");
      if (bookie !== undefined) this.strike(bookie, draw);
    });
  }

  booted(bookie: BookieProcess): void {
    this.processes.set(bookie.machine, bookie);
  }

  hasCorrupted({ id }: BookieProcess): boolean {
    return this.affected.has(id);
  }

  corruptionFound({ id }: BookieProcess, data: CorruptData): void {
    const isFound = ({ bookie, path, region }: Hidden): boolean =>
      bookie.id === id &&
      path === data.path &&
      data.part === region.part &&
      (data.part === "footer" ||
        (data.ledgerId === region.ledgerId && data.firstEntryId === region.entryIds[0]));
    this.hidden = this.hidden.filter((corruption) => !isFound(corruption));
  }

  /** The corrupt copy of an entry may not have been its only one on that bookie. */
  status({ id, node, monitor }: BookieProcess): void {
    const { entries, bookie } = node;
    if (!this.cluster.areFaultsOver || entries === undefined || bookie === undefined) return;
    // The read cache would hide corruption that the bookie has not found.
    if (this.hidden.some((corruption) => corruption.bookie.id === id && this.exists(corruption))) return;
    for (const [ledgerId, { corrupt }] of monitor.model.ledgers)
      for (const entryId of entries.corrupt.all.has(ledgerId) ? [] : corrupt.keys())
        entries.read(ledgerId, entryId, (_, body) => {
          if (body !== undefined) corrupt.delete(entryId);
        });
  }

  private exists({ bookie, path, file, region }: Hidden): boolean {
    const { tree } = this.cluster.world.diskOf(bookie.machine);
    return tree.find(path) === file && this.registry.of(region.ledgerId) !== undefined;
  }

  waitingFor(): string | undefined {
    const left = this.hidden.find((corruption) => this.exists(corruption));
    return left && `bookie ${left.bookie.id} has not found the corrupt ${left.region.part} in ${left.path}`;
  }

  private strike(bookie: BookieProcess, draw: (name: string, below: number) => number): void {
    const { world } = this.cluster;
    const logs = bookie.node.entries?.entryLogs ?? [];
    const log = logs[draw("log", logs.length)];
    const path = log?.path ?? "";
    const file = path === "" ? undefined : world.diskOf(bookie.machine).tree.find(path);
    if (file === undefined) return;
    const part = parts[draw("part", parts.length)];
    const regions = regionsOf(file).filter(
      (region) => region.part === part && this.isSurvivable(bookie.id, region),
    );
    const region = regions[draw("region", regions.length)];
    if (region === undefined) return;
    const { from, to, ledgerId, entryIds } = region;
    // Compaction has copied a corrupt record here. The bookie knows of it, and does not report it twice.
    if (part === "record" && log?.findingOf(ledgerId, entryIds[0] ?? -1) !== undefined) return;
    const bytes = to - from;
    if (draw("how", 4) === 0) file.corrupt(from, new Uint8Array(bytes));
    // Headers are a small part of a record, so aim at them.
    else file.flip(8 * from + draw("bit", 8 * (draw("header", 2) === 0 ? Math.min(bytes, 24) : bytes)));
    bookie.monitor.corrupted(ledgerId, [...entryIds, ...this.entriesHiddenBy(bookie.id, region)]);
    this.affected.add(bookie.id);
    this.hidden.push({ bookie, path, file, region });
    this.fault.struck(bookie.machine, `${part} of ledger ${ledgerId} in ${path}`);
  }

  /** A corrupt index hides every entry between its first and its last, including copies in older logs. */
  private entriesHiddenBy(victim: BookieId, { ledgerId, entryIds }: Region): readonly number[] {
    const [first = 0, last = 0] = [entryIds[0], entryIds.at(-1)];
    const stored = this.cluster.watch(victim).model.ledgers.get(ledgerId)?.entries.keys() ?? [];
    return [...stored].filter((entryId) => entryId >= first && entryId <= last);
  }

  private isSurvivable(victim: BookieId, region: Region): boolean {
    const { cluster, registry } = this;
    const { ledgerId } = region;
    const hasOtherCopy = (entryId: number): boolean =>
      cluster.bookieIds.some(
        (id) =>
          id !== victim &&
          registry.isPlacedOn(id, { ledgerId, entryId }) &&
          cluster.watch(id).holdsIntact(ledgerId, entryId),
      );
    return registry.of(ledgerId) !== undefined && this.entriesHiddenBy(victim, region).every(hasOtherCopy);
  }
}
