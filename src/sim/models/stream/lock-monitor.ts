import { type Micros, second } from "../../../core/base/units.ts";
import { observe } from "../../engine/hook.ts";
import type { StreamModel } from "./stream-model.ts";
import type { StreamProcess } from "./stream-process.ts";
import { namespace } from "./stream-settings.ts";

/** A proxy that has responded to all writes of a lost stream waits for nothing before it deletes the lock. */
const releaseWithin: Micros = second;
const apacheLock = /^\/(.+)\/<default>\/lock\/member_.*_s\d+_\d+$/;

interface CreatedLock {
  readonly path: string;
  isSessionExpired: boolean;
}

/** Follows the locks that one proxy knows it has created, and has not tried to delete. */
export class LockMonitor {
  private readonly process: StreamProcess;
  /** By path. A stream that was deleted and created again repeats the paths of its former locks. */
  private readonly locks = new Map<string, CreatedLock>();

  constructor(process: StreamProcess) {
    this.process = process;
    const { metadata } = process;
    observe(metadata, "create", (call, path, _data, _kind, done) =>
      call.before(done, (error, created) => {
        if (error === undefined && path.includes("/<default>/lock/"))
          this.locks.set(created, { path: created, isSessionExpired: false });
      }),
    );
    observe(metadata, "remove", (_call, path) => this.locks.delete(path));
    observe(metadata, "multi", (_call, operations) => {
      for (const { path } of operations) {
        const [, stream = ""] = apacheLock.exec(path.slice(namespace.length)) ?? [];
        process.run.models.streams
          .get(stream)
          ?.fail("owner-holds-the-lock", `${process.name} deletes the lock of an Apache writer`);
      }
    });
    metadata.onSession((state) => {
      if (state === "expired") for (const lock of this.locks.values()) lock.isSessionExpired = true;
    });
  }

  private locksOf({ name }: StreamModel): readonly CreatedLock[] {
    const parent = `${this.process.store.pathOf(name)}/lock/`;
    return [...this.locks.values()].filter(({ path }) => path.startsWith(parent));
  }

  /** The proxy has lost the stream, has failed to open it, or has named another owner. */
  expectRelease(model: StreamModel, result: string): void {
    const { clock, run, name } = this.process;
    for (const lock of this.locksOf(model))
      clock.at(clock.monotonic() + releaseWithin, () => {
        const isKept = this.locks.get(lock.path) === lock && !lock.isSessionExpired;
        if (isKept && run.cluster.ensemble.view(lock.path) !== undefined)
          model.fail(
            "stream-resources-are-released",
            `${name} keeps its lock after responding with ${result}`,
          );
      });
  }
}
