import type { NodeId } from "../../../../core/base/brand.ts";
import { ByteReader } from "../../../../core/base/bytes.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import type { Opportunity, ServiceFault } from "../../../engine/service-fault.ts";
import type { DiskWorld } from "../../../world/disk.ts";
import { SimDirectory } from "../../../world/sim-directory.ts";
import { SimFile } from "../../../world/sim-file.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import { regionsOf } from "./entry-log-layout.ts";

const accidents = [
  "corrupt-entry-log",
  "corrupt-entry-log",
  "corrupt-file",
  "lost-file",
  "lost-file",
  "lost-checkpoint",
  "lost-watermark",
  "lost-watermark",
  "wrong-directories",
] as const;
/** A backup serves for all of these, one after another. */
const rollbacks = [
  "old-journal",
  "old-disk",
  "old-disk-with-watermark",
  "old-journal-without-watermark",
] as const;
type Kind = (typeof accidents)[number] | (typeof rollbacks)[number];
/** How long corruption that a bookie can run with lasts. */
const corruptFor: Micros = 4 * second;

interface Accident {
  readonly kind: Kind;
  readonly machine: NodeId;
  readonly drawn: number;
  /** Set once the accident has happened. */
  undo?: () => void;
  /** A bookie that starts would serve wrong data. */
  mustRefuse?: boolean;
  isRefused?: boolean;
}

/** A copy of both directories, taken while the bookie was down. */
interface Backup {
  readonly journal: SimDirectory;
  readonly ledgers: SimDirectory;
  journalIndex?: number;
  /** The version of the cookie when the journal had outgrown the copy. */
  cookieVersion?: number;
}

/**
 * Corrupts, loses and mixes up the files of one bookie at a time. The bookie must either refuse to start, or
 * keep every promise of its model. After a refusal the operator restores the files, and then nothing may be
 * missing: a refused start changes nothing.
 */
export class DiskAccidents implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  /** An old copy of a disk cannot be told from the current one by metadata that is old too. */
  private readonly hasWrongMetadata: boolean;
  private readonly processes = new Map<string, BookieProcess>();
  private readonly corrupted = new WeakSet<BookieProcess>();
  private readonly backups = new Map<string, Backup>();
  private current: Accident | undefined;

  constructor(cluster: LedgerCluster, hasWrongMetadata: boolean) {
    this.cluster = cluster;
    this.hasWrongMetadata = hasWrongMetadata;
    this.fault = cluster.fault("diskAccident");
    this.fault.repeat((opportunity) => this.begin(opportunity));
  }

  private begin({ decide, draw }: Opportunity): void {
    if (this.current !== undefined) return;
    const decided = decide(() => {
      const ready = [...this.processes.values()].filter(isReady);
      const outgrown = ready.find((bookie) => this.outgrownBackupOf(bookie) !== undefined);
      if (outgrown !== undefined && draw("rollback", 2) === 0) return `${outgrown.machine} ${rollbacks[0]}`;
      const bookie = ready[draw("who", ready.length)];
      return bookie && `${bookie.machine} ${accidents[draw("what", accidents.length)]}`;
    });
    const [machine = "", name] = decided?.split(" ") ?? [];
    const [bookie, accident] = [
      this.processes.get(machine),
      [...accidents, ...rollbacks].find((accident) => accident === name),
    ];
    if (bookie === undefined || accident === undefined || !isReady(bookie)) return;
    this.current = { kind: accident, machine: bookie.machine, drawn: draw("where", 2 ** 32) };
    if (accident === "corrupt-entry-log") this.strike(bookie, this.current);
    else this.cluster.world.restart(bookie.machine);
  }

  booted(bookie: BookieProcess): void {
    const { machine, monitor } = bookie;
    const previous = this.processes.get(machine);
    this.processes.set(machine, bookie);
    const accident = this.current?.machine === machine ? this.current : undefined;
    if (monitor.isLost) this.backups.delete(machine);
    if (accident === undefined) {
      const disk = this.cluster.world.diskOf(machine);
      const isUsable = previous?.node.bookie !== undefined && !monitor.isLost && !monitor.mayBeRestored;
      if (
        isUsable &&
        !this.hasWrongMetadata &&
        !this.backups.has(machine) &&
        disk.tree.find("ledgers/watermark")
      )
        this.backups.set(machine, { journal: copyOf(disk, "journal"), ledgers: copyOf(disk, "ledgers") });
    } else if (monitor.isLost) this.current = undefined;
    else if (accident.undo === undefined) this.strike(bookie, accident);
    else if (accident.isRefused === true || accident.kind.startsWith("corrupt")) {
      accident.undo();
      const next = rollbacks.find((_, at) => rollbacks[at - 1] === accident.kind);
      this.current = next && { kind: next, machine, drawn: accident.drawn };
      if (this.current !== undefined) this.strike(bookie, this.current);
    }
  }

  serving(bookie: BookieProcess): void {
    const accident = this.current;
    const backup = this.backups.get(bookie.machine);
    if (backup !== undefined) backup.journalIndex ??= bookie.node.entries?.journal.lastIndex ?? 0;
    if (accident?.machine !== bookie.machine) return;
    if (accident.mustRefuse === true)
      bookie.monitor.fail("refuses-wrong-files", `starts after the accident ${accident.kind}`);
    if (accident.kind === "lost-watermark" && accident.undo !== undefined)
      bookie.monitor.servesWithoutWatermark();
    // The bookie does without the lost file, so restoring it would be another accident.
    if (!accident.kind.startsWith("corrupt")) this.current = undefined;
  }

  status({ machine, id, node }: BookieProcess): void {
    const backup = this.backups.get(machine);
    if (backup?.journalIndex === undefined || node.bookie === undefined) return;
    if ((node.entries?.journal.durable ?? 0) > backup.journalIndex + 20)
      backup.cookieVersion ??= this.cookieVersion(id);
  }

  refused({ machine }: BookieProcess, error: Error): boolean {
    const accident = this.current;
    if (accident?.machine !== machine || !(error instanceof LogError)) return false;
    if (error.code === "wrong-cluster" && accident.mustRefuse !== true) return false;
    accident.isRefused = true;
    return true;
  }

  hasCorrupted(bookie: BookieProcess): boolean {
    return this.corrupted.has(bookie);
  }

  /** Describes an accident whose effects have not ended. */
  waitingFor(): string | undefined {
    return this.current && `${this.current.machine} has not recovered from the accident ${this.current.kind}`;
  }

  private cookieVersion(id: string): number {
    return this.cluster.ensemble.view(`${this.cluster.root}/cookies/${id}`)?.znode.version ?? -1;
  }

  /** The watermark is saved between any two writes of the cookie, so by now it proves that the copy is old. */
  private outgrownBackupOf({ machine, id }: BookieProcess): Backup | undefined {
    const backup = this.backups.get(machine);
    const isProven =
      backup?.cookieVersion !== undefined && this.cookieVersion(id) >= backup.cookieVersion + 3;
    return isProven ? backup : undefined;
  }

  private strike(bookie: BookieProcess, accident: Accident): void {
    const { world } = this.cluster;
    const what = this.apply(bookie, accident, world.diskOf(bookie.machine));
    if (what === undefined) {
      this.current = undefined;
      return;
    }
    this.fault.struck(bookie.machine, `${accident.kind} ${what}`);
    if (what === "watermark") {
      bookie.monitor.mayBeRestored = true;
      this.backups.delete(bookie.machine);
    }
    if (!accident.kind.startsWith("corrupt")) return;
    this.corrupted.add(bookie);
    // The next start repairs the file, and empties the caches.
    world.at(world.now() + corruptFor, () => {
      if (this.current === accident) world.restart(bookie.machine);
    });
  }

  /** @returns what was affected; undefined if the accident is not possible now. */
  private apply(bookie: BookieProcess, accident: Accident, disk: DiskWorld): string | undefined {
    const { tree } = disk;
    const { drawn } = accident;
    const [root, journal, ledgers] = [
      tree.directory(""),
      tree.directory("journal"),
      tree.directory("ledgers"),
    ];
    const mount = (journalDirectory: SimDirectory, ledgerDirectory: SimDirectory): string => {
      root.entries.set("journal", journalDirectory).set("ledgers", ledgerDirectory);
      accident.mustRefuse = true;
      accident.undo = () => void root.entries.set("journal", journal).set("ledgers", ledgers);
      return "directories";
    };
    const pick = (names: readonly string[]): string => names[drawn % names.length] ?? "";
    const logs = tree.list("ledgers").filter((name) => name.startsWith("entries-"));
    switch (accident.kind) {
      case "corrupt-entry-log":
        return flip(accident, ledgers, pick(logs));
      case "corrupt-file":
        return flip(accident, ledgers, pick(["checkpoint", "watermark", ...logs.slice(0, 1)]));
      case "lost-checkpoint":
        return lose(accident, disk, ledgers, "checkpoint");
      case "lost-watermark":
        return lose(accident, disk, ledgers, "watermark");
      case "lost-file": {
        if (drawn % 3 !== 0)
          return lose(
            accident,
            disk,
            ledgers,
            pick([...logs.slice(0, 2), "VERSION", "born", "journal-id", "refilled"]),
          );
        return lose(
          accident,
          disk,
          journal,
          tree.list("journal").filter((name) => !/\d/.test(name))[(drawn >>> 4) % 2] ?? "",
        );
      }
      case "wrong-directories":
        return [
          () => mount(ledgers, journal),
          () => mount(new SimDirectory(), ledgers),
          () => mount(journal, new SimDirectory()),
        ][drawn % 3]?.();
      default: {
        const backup = this.outgrownBackupOf(bookie);
        if (accident.kind === rollbacks.at(-1)) this.backups.delete(bookie.machine);
        const directory = backup && ledgerDirectoryFor(accident.kind, backup, disk);
        return backup && directory && mount(backup.journal, directory);
      }
    }
  }
}

/** The ledger directory that goes with the old journal; undefined if nothing in it would reveal the rollback. */
function ledgerDirectoryFor(accident: Kind, backup: Backup, disk: DiskWorld): SimDirectory | undefined {
  if (accident === "old-journal") return disk.tree.directory("ledgers");
  if (accident === "old-disk") return backup.ledgers;
  const copy = copyOf(disk, "ledgers");
  const [watermark, checkpoint] = [copy.entries.get("watermark"), copy.entries.get("checkpoint")];
  if (!(watermark instanceof SimFile)) return undefined;
  if (accident === "old-disk-with-watermark") {
    backup.ledgers.entries.set("watermark", watermark);
    backup.ledgers.durable.set("watermark", watermark);
    return backup.ledgers;
  }
  if (!(checkpoint instanceof SimFile)) return undefined;
  // The number of journal records that the checkpoint covers follows its magic number and version.
  const mark = new ByteReader(checkpoint.read(8, 8)).u64() - 1;
  copy.entries.delete("watermark");
  copy.durable.delete("watermark");
  return mark > (backup.journalIndex ?? mark) ? copy : undefined;
}

function isReady({ isRunning, node }: BookieProcess): boolean {
  return isRunning && node.notReady.length === 0;
}

function flip(accident: Accident, directory: SimDirectory, name: string): string | undefined {
  const file = directory.entries.get(name);
  if (!(file instanceof SimFile) || file.length === 0 || !file.isClean(0, file.length)) return undefined;
  // Compaction would copy a corrupt entry beyond the reach of `undo`, so those are left to `EntryCorruption`.
  const from = name.startsWith("entries-") ? regionsOf(file).at(-1)?.from : 0;
  if (from === undefined) return undefined;
  const bit = 8 * from + ((accident.drawn >>> 4) % (8 * (file.length - from)));
  file.flip(bit);
  accident.undo = () => {
    // A corrupt watermark is replaced when the operator accepts the metadata.
    if (name !== "watermark" && file.corruptPositions().length > 0) file.flip(bit);
  };
  return name;
}

function lose(
  accident: Accident,
  disk: DiskWorld,
  directory: SimDirectory,
  name: string,
): string | undefined {
  const file = directory.entries.get(name);
  if (!(file instanceof SimFile)) return undefined;
  disk.tree.synced(directory, disk.completionCount);
  directory.entries.delete(name);
  directory.durable.delete(name);
  accident.undo = () => {
    directory.entries.set(name, file);
    directory.durable.set(name, file);
  };
  return name;
}

/** A durable copy of the directory's files. */
export function copyOf(disk: DiskWorld, path: string): SimDirectory {
  const copy = new SimDirectory();
  for (const [name, file] of disk.tree.directory(path).entries) {
    if (!(file instanceof SimFile)) continue;
    const twin = disk.newFile();
    twin.write(0, [file.read(0, file.length)], 0);
    twin.completed(0, file.length, 0, 0);
    twin.onSyncStarted();
    twin.syncDone(0, true);
    copy.entries.set(name, twin);
    copy.durable.set(name, twin);
  }
  return copy;
}
