import type { Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import { pause } from "../../../../core/io/pause.ts";
import { noValidCookie } from "../../../../core/ledger/bookie/identity/metadata-verdict.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const pollInterval: Micros = 50 * millisecond;

export function* until(clock: Clock, condition: () => boolean): Task<void> {
  while (!condition()) yield* pause(clock, pollInterval);
}

/** Keeps a bookie from starting while an operator works on its disk or its cookie. */
export class OfflineBookies implements BookieObserver {
  readonly processes: Map<BookieId, BookieProcess> = new Map();
  private readonly cluster: LedgerCluster;
  /** The machine whose processes wait before they open any file. */
  private offline: string | undefined;
  private isWaiting = false;

  /** @param absent the machine that does not join the cluster before `release`. */
  constructor(cluster: LedgerCluster, absent: string | undefined) {
    this.cluster = cluster;
    this.offline = absent;
  }

  booted(bookie: BookieProcess): void {
    this.processes.set(bookie.id, bookie);
  }

  prepare({ machine, clock }: BookieProcess): Task<void> | undefined {
    if (machine !== this.offline) return undefined;
    this.isWaiting = true;
    return until(clock, () => machine !== this.offline);
  }

  refused({ monitor }: BookieProcess, error: Error): boolean {
    return monitor.isLeaving && error.message.includes(noValidCookie);
  }

  /** Cuts the bookie's power, so its disk has no unsynced data. It stays offline until `release`. */
  *stop(clock: Clock, id: BookieId): Task<void> {
    const { world } = this.cluster;
    while (!this.isWaiting) {
      world.at(world.now(), () => {
        const bookie = this.processes.get(id);
        if (bookie?.isRunning !== true) return;
        this.offline = bookie.machine;
        world.restart(bookie.machine, "power");
      });
      yield* pause(clock, pollInterval);
    }
  }

  release(): void {
    this.offline = undefined;
    this.isWaiting = false;
  }

  isServing(id: BookieId): boolean {
    const bookie = this.processes.get(id);
    return bookie?.isRunning === true && bookie.node.bookie !== undefined;
  }

  isWritable(id: BookieId): boolean {
    const { ensemble, root } = this.cluster;
    const isVerified = this.isServing(id) && this.processes.get(id)?.node.isMetadataVerified === true;
    return isVerified && ensemble.view(`${root}/available/${id}`) !== undefined;
  }
}
