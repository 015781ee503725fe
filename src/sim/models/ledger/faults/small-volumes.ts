import { kibibyte, type Micros, second } from "../../../../core/base/units.ts";
import type { EntryStore } from "../../../../core/ledger/bookie/store/entry-store.ts";
import type { Opportunity, ServiceFault } from "../../../engine/service-fault.ts";
import type { SimVolume } from "../../../world/disk.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import type { ClientFaults } from "./client-faults.ts";

const spanMax: Micros = 8 * second;
/** With the default threshold of 0.95, a volume is full when a twentieth of it is free. */
const totalPerReserve = 20;
/** Covers the checkpoint and the other small files. */
const slackBytes = 4 * kibibyte;

/**
 * Shrinks the volumes of ledger directories, so that bookies reach their thresholds with their own entries.
 *
 * - While one of its directories has space, a bookie has no cause to become read-only.
 * - At the end, each bookie with enough garbage gets a volume that is full until that garbage is compacted. It must
 *   become writable again although nothing else frees any space.
 */
export class SmallVolumes implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly cluster: LedgerCluster;
  private readonly clientFaults: ClientFaults;
  private readonly processes = new Map<string, BookieProcess>();
  private lastTest: Map<BookieProcess, SimVolume> | undefined;

  constructor(cluster: LedgerCluster, clientFaults: ClientFaults) {
    this.cluster = cluster;
    this.clientFaults = clientFaults;
    this.fault = cluster.fault("smallVolume");
    this.fault.repeat((opportunity) => this.shrink(opportunity));
  }

  booted(bookie: BookieProcess): void {
    this.processes.set(bookie.machine, bookie);
  }

  status(bookie: BookieProcess): void {
    if (!this.cluster.areFaultsOver) return;
    const volume = this.lastTest?.get(bookie);
    const { space } = bookie.node.entries ?? {};
    const isRecovered =
      space?.volumeOf("ledgers").total === volume?.total && bookie.node.notReady.length === 0;
    if (volume !== undefined && !isRecovered) return;
    this.lastTest?.delete(bookie);
    this.mount(bookie, []);
  }

  /** Call once nothing else is left to wait for. */
  waitingFor(): string | undefined {
    if (this.lastTest === undefined) {
      this.lastTest = new Map();
      for (const bookie of this.processes.values()) {
        const volume = bookie.node.entries && this.volumeFullOfGarbage(bookie, bookie.node.entries);
        if (volume === undefined) continue;
        this.lastTest.set(bookie, volume);
        this.mount(bookie, [volume]);
        this.fault.struck();
      }
    }
    const [bookie] = this.lastTest.keys();
    return bookie && `bookie ${bookie.id} stays read-only, although compaction would free enough space`;
  }

  private volumeFullOfGarbage({ machine }: BookieProcess, store: EntryStore): SimVolume | undefined {
    const { directories, logBytesMax } = store.space;
    // Small amounts of garbage are not worth a compaction.
    const logs = store.entryLogs.filter(({ bytes, liveBytes }) => bytes - liveBytes > 100 + bytes / 10);
    const garbageBytes = logs.reduce((sum, { bytes, liveBytes }) => sum + bytes - liveBytes, 0);
    if (garbageBytes < logBytesMax / 2 + 2 * store.memoryBytes + slackBytes) return undefined;
    const free = 3 * logBytesMax + Math.max(...logs.map(({ liveBytes }) => liveBytes));
    const used = this.cluster.world.diskOf(machine).usedIn(directories);
    return { directories, total: totalPerReserve * (free + 100), available: used + free };
  }

  private mount({ machine }: BookieProcess, volumes: readonly SimVolume[]): void {
    const history = this.clientFaults.diskOf(machine);
    this.cluster.world.diskOf(machine).volumes = volumes;
    // The main directory must have space for a checkpoint, so a limit on it is a cause too.
    history.isSmall = volumes.some(({ directories }) => directories.includes("ledgers"));
    history.wasFull ||= history.isSmall;
  }

  private shrink({ choose, draw }: Opportunity): void {
    const { world } = this.cluster;
    const bookie = this.processes.get(choose(this.processes.keys()) ?? "");
    const space = bookie?.node.entries?.space;
    if (bookie === undefined || space === undefined) return;
    const disk = world.diskOf(bookie.machine);
    const shrunk = space.directories.slice(draw("first", space.directories.length));
    const volumes = shrunk.map((directory) => {
      const available = disk.usedIn([directory]) + draw(`free.${directory}`, 6 * space.logBytesMax);
      return { directories: [directory], total: available + 1, available };
    });
    this.mount(bookie, volumes);
    this.fault.struck(bookie.machine, shrunk.join(" "));
    world.at(world.now() + draw("span", spanMax), () => {
      if (disk.volumes === volumes) this.mount(bookie, []);
    });
  }
}
