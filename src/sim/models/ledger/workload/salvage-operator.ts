import { viewOf } from "../../../../core/base/bytes.ts";
import type { Task } from "../../../../core/base/task.ts";
import {
  type SalvageOptions,
  type SalvagePorts,
  salvage,
} from "../../../../core/ledger/bookie/salvage/salvage.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { DiskWorld } from "../../../world/disk.ts";
import type { SimFile } from "../../../world/sim-file.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import { regionsOf } from "../faults/entry-log-layout.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const accidents = [
  "corrupt-journal",
  "lost-journal",
  "corrupt-checkpoint",
  "corrupt-footer",
  "lost-entry-log",
] as const;

interface Accident {
  readonly kind: (typeof accidents)[number];
  readonly machine: string;
  readonly draw: (name: string, below: number) => number;
  hasHappened: boolean;
  /** Counts the attempts, so that the crashes end. */
  salvages: number;
}

/**
 * Destroys a part of one bookie's files at a time, and runs a salvage, which crashes interrupt. The bookie must then
 * start, and still have every entry that the accident has not touched.
 */
export class SalvageOperator implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  /** Whether every entry has its copies, so that one bookie may lose data. */
  private readonly isWhole: () => boolean;
  private readonly processes = new Map<string, BookieProcess>();
  /** The entry logs that each bookie's checkpoint listed when it last ran. */
  private readonly logs = new Map<string, readonly string[]>();
  private current: Accident | undefined;

  constructor(cluster: LedgerCluster, isWhole: () => boolean) {
    this.cluster = cluster;
    this.isWhole = isWhole;
    this.fault = cluster.fault("salvage");
    this.fault.repeat(({ choose, draw }) => {
      if (this.current !== undefined) return;
      const bookie = this.processes.get(choose(this.processes.keys()) ?? "");
      if (bookie?.isRunning !== true || bookie.node.notReady.length > 0 || !this.isWhole()) return;
      const what = accidents[draw("what", accidents.length)] ?? "lost-journal";
      this.current = { kind: what, machine: bookie.machine, draw, hasHappened: false, salvages: 0 };
      cluster.world.restart(bookie.machine, "power");
    });
  }

  booted(bookie: BookieProcess): void {
    const { machine, id } = bookie;
    const { entries } = this.processes.get(machine)?.node ?? {};
    if (entries !== undefined)
      this.logs.set(
        machine,
        entries.entryLogs.map(({ path }) => path),
      );
    this.processes.set(machine, bookie);
    const accident = this.current;
    if (accident?.machine !== machine || accident.hasHappened) return;
    const { world } = this.cluster;
    const survives = this.isWhole() ? this.strike(accident, world.diskOf(machine)) : undefined;
    accident.hasHappened = true;
    if (survives === undefined) {
      this.current = undefined;
      return;
    }
    this.cluster.onLostDisk(id);
    bookie.monitor.salvaged(survives);
    this.fault.struck(machine, accident.kind);
  }

  prepare(
    bookie: BookieProcess,
    ports: SalvagePorts,
    options: Omit<SalvageOptions, "force">,
  ): Task<void> | undefined {
    const accident = this.current;
    return accident?.machine === bookie.machine ? this.run(bookie, accident, ports, options) : undefined;
  }

  private *run(
    bookie: BookieProcess,
    accident: Accident,
    ports: SalvagePorts,
    options: Omit<SalvageOptions, "force">,
  ): Task<void> {
    const { world } = this.cluster;
    const disk = world.diskOf(bookie.machine);
    const attempt = accident.salvages++;
    let stepsLeft = attempt < 2 ? accident.draw(`crash.${attempt}`, 30) : -1;
    const step = (): void => {
      if (stepsLeft-- !== 0) return;
      world.at(world.now(), () => {
        if (bookie.isRunning) world.restart(bookie.machine, "power");
      });
    };
    Object.assign(disk, { onRename: step, onRemoval: step });
    yield* salvage(ports, { ...options, force: true });
    stepsLeft = -1;
    if (disk.tree.find("ledgers/returning")?.length !== 0)
      bookie.monitor.fail(
        "refuses-wrong-files",
        `is not marked to rejoin after the accident ${accident.kind}`,
      );
    this.current = undefined;
  }

  waitingFor(): string | undefined {
    return (
      this.current && `${this.current.machine} has not been salvaged after the accident ${this.current.kind}`
    );
  }

  /** @returns which entries a salvage must save; undefined if the accident is not possible now. */
  private strike(
    { kind: what, machine, draw }: Accident,
    disk: DiskWorld,
  ): ((ledgerId: bigint, entryId: number) => boolean) | undefined {
    const { tree } = disk;
    const paths = this.logs.get(machine) ?? [];
    const path = paths[draw("log", paths.length)];
    const [log, checkpoint] = [
      path === undefined ? undefined : tree.find(path),
      tree.find("ledgers/checkpoint"),
    ];
    const footer = log && regionsOf(log).at(-1);
    if (path === undefined || log === undefined || footer === undefined || checkpoint === undefined)
      return undefined;
    // After a crash during a checkpoint, a log may no longer be listed, and its loss would not matter.
    if (!isListed(checkpoint, path)) return undefined;
    const entriesIn = (some: readonly string[]): ((ledgerId: bigint, entryId: number) => boolean) => {
      const regions = some.flatMap((path) => tree.find(path) ?? []).flatMap(regionsOf);
      const keys = new Set(
        regions.flatMap(({ ledgerId, entryIds }) => entryIds.map((id) => `${ledgerId} ${id}`)),
      );
      return (ledgerId, entryId) => keys.has(`${ledgerId} ${entryId}`);
    };
    const remove = (file: string): void => {
      tree.remove(file).stamp = disk.completionCount;
      tree.synced(tree.directory(file.split("/")[0] ?? ""), disk.completionCount);
    };
    const journal = tree.list("journal").map((name) => `journal/${name}`);
    switch (what) {
      case "corrupt-footer":
        log.flip(8 * footer.from + draw("bit", 8 * (footer.to - footer.from)));
        return () => true;
      case "corrupt-checkpoint":
        checkpoint.flip(draw("bit", 8 * checkpoint.length));
        return () => true;
      case "lost-entry-log": {
        const isLost = entriesIn([path]);
        remove(path);
        return (ledgerId, entryId) => !isLost(ledgerId, entryId);
      }
      case "lost-journal":
        for (const file of journal) remove(file);
        return entriesIn(paths);
      case "corrupt-journal":
        // This includes the file `identity`, so the accident is noticed even if it hits no live record.
        for (const file of journal.flatMap((path) => (path.endsWith("/meta") ? [] : (tree.find(path) ?? []))))
          if (file.end > 0 && file.length > 0) file.flip(draw("bit", 8 * Math.min(file.length, file.end)));
        return entriesIn(paths);
    }
  }
}

/** The numbers of the logs follow a checkpoint's magic number, version, mark and their count. */
function isListed(checkpoint: SimFile, path: string): boolean {
  const view = viewOf(checkpoint.read(0, checkpoint.length));
  const numbers = Array.from({ length: view.getUint32(16) }, (_, at) =>
    Number(view.getBigUint64(20 + 8 * at)),
  );
  return numbers.includes(Number(path.slice(-10)));
}
