import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const kind = "checkpoint-crash";
const flushKind = "flush-error";
const pauseMax: Micros = 8 * second;
const delayMax: Micros = 4 * millisecond;

/**
 * Crashes a bookie just after it has replaced its checkpoint or deleted an entry log. The order of these steps
 * matters for a few milliseconds only, which random crashes rarely hit. Sometimes a write of a new entry log fails.
 */
export class CheckpointCrashes implements BookieObserver {
  private readonly cluster: LedgerCluster;
  private count = 0;
  private flushes = 0;
  private dueAt: Micros = 2 * second;

  constructor(cluster: LedgerCluster) {
    this.cluster = cluster;
  }

  serving(bookie: BookieProcess): void {
    const disk = this.cluster.world.diskOf(bookie.machine);
    disk.onNewFile = (path) => {
      if (path.startsWith("ledgers/entries-") && this.failsFlush()) disk.failNext = "write";
    };
    disk.onRemoval = (path) => {
      if (path.startsWith("ledgers/entries-")) this.strike(bookie);
    };
    disk.onRename = (path) => {
      // Checkpoints are far more frequent than deletions, so they wait longer for their turn.
      if (path === "ledgers/checkpoint" && this.cluster.world.now() > this.dueAt + 2 * second)
        this.strike(bookie);
    };
  }

  private failsFlush(): boolean {
    const { world, areFaultsOver } = this.cluster;
    if (areFaultsOver) return false;
    const n = this.flushes++;
    const decided = world.world.decisions.decide({ kind: flushKind, key: `${flushKind}#${n}` }, () =>
      world.draw(flushKind, n) % 60 === 0 ? "write" : undefined,
    );
    return decided !== undefined;
  }

  private strike(bookie: BookieProcess): void {
    const { world, areFaultsOver } = this.cluster;
    if (areFaultsOver || world.now() < this.dueAt) return;
    const n = this.count++;
    this.dueAt = world.now() + (world.draw(`${kind}.pause`, n) % pauseMax);
    const how = world.world.decisions.decide({ kind, key: `${kind}#${n}` }, () =>
      world.draw(kind, n) % 2 === 0 ? "kill" : "power",
    );
    if (how === undefined) return;
    world.at(world.now() + (world.draw(`${kind}.delay`, n) % delayMax), () => {
      if (bookie.isRunning) world.restart(bookie.machine, how === "kill" ? "kill" : "power");
    });
  }
}
