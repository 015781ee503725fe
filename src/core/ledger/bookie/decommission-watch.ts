import type { Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Metadata, ZnodeStat } from "../../io/metadata.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { decommissioningPath } from "../metadata/switches.ts";
import type { MetadataGuard } from "./metadata-guard.ts";

const retryDelay: Micros = second;

export interface DecommissionWatchOptions {
  readonly id: BookieId;
  readonly root: string;
  readonly metadata: Metadata;
  readonly clock: Clock;
  readonly guard: Pick<MetadataGuard, "confirm">;
  changed(isLeaving: boolean): void;
}

/** Follows whether an operator is decommissioning this bookie. It is read-only meanwhile, so that writers leave it. */
export class DecommissionWatch {
  isLeaving = false;
  private readonly options: DecommissionWatchOptions;
  private timer: Timer | undefined;
  private isWatching = false;
  private isBusy = false;
  private isStopped = false;

  constructor(options: DecommissionWatchOptions) {
    this.options = options;
  }

  /** Call before the bookie registers. */
  *start(): Task<void> {
    this.isBusy = true;
    yield* this.check();
    this.isBusy = false;
    if (!this.isWatching) this.schedule(0);
  }

  private *check(): Task<void> {
    const { id, root, metadata, guard, changed } = this.options;
    const fired = (): void => {
      this.isWatching = false;
      this.schedule(0);
    };
    this.isWatching = true;
    const path = `${root}/${decommissioningPath(id)}`;
    const isSet =
      (yield* wait<ZnodeStat | undefined>((done) => metadata.exists(path, done, fired))) !== undefined;
    if (isSet === this.isLeaving) return;
    // A completed decommission deletes the znode too, together with the cookie.
    while (!isSet && !this.isStopped && !(yield* wait<boolean>((done) => guard.confirm(done))))
      yield* wait<void>((done) => this.after(retryDelay, () => done(undefined, undefined)));
    if (this.isStopped) return;
    this.isLeaving = isSet;
    changed(isSet);
  }

  private schedule(delay: Micros): void {
    if (this.isBusy || this.isStopped) return;
    this.isBusy = true;
    this.after(delay, () =>
      runTask(this.check(), (error) => {
        this.isBusy = false;
        if (error !== undefined) this.schedule(retryDelay);
        else if (!this.isWatching) this.schedule(0);
      }),
    );
  }

  private after(delay: Micros, run: () => void): void {
    const { clock } = this.options;
    if (!this.isStopped) this.timer = clock.at(clock.monotonic() + delay, run);
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }
}
