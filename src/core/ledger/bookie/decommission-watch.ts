import { type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Metadata, ZnodeStat } from "../../io/metadata.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { decommissioningPath } from "../metadata/switches.ts";
import type { MetadataGuard } from "./identity/metadata-guard.ts";

const retryDelay: Micros = second;

export interface DecommissionWatchOptions extends TaskPorts {
  readonly id: BookieId;
  readonly root: string;
  readonly metadata: Metadata;
  readonly guard: Pick<MetadataGuard, "confirm">;
  changed(isLeaving: boolean): void;
}

/** Follows whether an operator is decommissioning this bookie. It is read-only meanwhile, so that writers leave it. */
export class DecommissionWatch {
  isLeaving = false;
  private readonly options: DecommissionWatchOptions;
  private readonly task: PeriodicTask;
  private isWatching = false;
  private isStarted = false;

  constructor(options: DecommissionWatchOptions) {
    this.options = options;
    this.task = new PeriodicTask(options, {
      name: "decommission-check",
      round: () => this.check(),
      next: ({ fault }) => fault && retryDelay,
    });
  }

  /** Call before the bookie registers. */
  *start(): Task<void> {
    yield* this.check();
    this.isStarted = true;
    if (!this.isWatching) this.task.runWithin(0);
  }

  private *check(): Task<void> {
    const { id, root, metadata, guard, changed } = this.options;
    const fired = (): void => {
      this.isWatching = false;
      if (this.isStarted) this.task.runWithin(0);
    };
    this.isWatching = true;
    const path = `${root}/${decommissioningPath(id)}`;
    const isSet =
      (yield* wait<ZnodeStat | undefined>((done) => metadata.exists(path, done, fired))) !== undefined;
    if (isSet === this.isLeaving) return;
    // A completed decommission deletes the znode too, together with the cookie.
    while (!isSet && !this.task.isStopped && !(yield* wait<boolean>((done) => guard.confirm(done))))
      yield* this.task.sleep(retryDelay);
    if (this.task.isStopped) return;
    this.isLeaving = isSet;
    changed(isSet);
  }

  stop(): void {
    this.task.stop();
  }
}
