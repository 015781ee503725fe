/** Runs system calls in Node's three styles, with the disk's latency, injected errors and crash points. */
import { posix } from "node:path";
import type { Micros } from "../../../core/base/units.ts";
import type { DiskOperation } from "../../../sim/world/disk-operation.ts";
import { type Guest, terminated } from "../guest.ts";
import { realBinding } from "../internals.ts";
import type { Descriptor } from "./descriptors.ts";
import { attempt, type CallName, Errno, fail, systemError } from "./errors.ts";
import type { FileSystem } from "./file-system.ts";
import type { Inode } from "./volume.ts";

const { kUsePromises } = realBinding<{ kUsePromises: symbol }>("fs");
/** The latency of an asynchronous call that does not involve the disk. */
const threadPoolDelay: Micros = 20;

export const usePromises: symbol = kUsePromises;

/** An `FSReqCallback`, the symbol that requests a promise, or undefined for a synchronous call. */
export type Request = { oncomplete(error: Error | null, value?: unknown): void } | symbol | undefined;

export interface Call<Value = unknown> extends CallName {
  /** Undefined if the call does not involve the disk. */
  readonly work: DiskOperation | undefined;
  /** Its subject, if that is not `path`. */
  readonly descriptor?: Descriptor;
  readonly bytes?: number;
  /** The result is undefined instead of one of these errors. */
  readonly tolerates?: readonly string[];
  /**
   * Performs the call when it completes. After an injected error it is not called, except for a sync: a failed
   * sync has effects.
   */
  run(fails: boolean): Value;
}

export class Requests {
  private readonly guest: Guest;
  private readonly files: FileSystem;

  constructor(guest: Guest, files: FileSystem) {
    this.guest = guest;
    this.files = files;
  }

  /** @param start called only if the process is alive, when the call is submitted. */
  perform(request: Request, start: () => Call): unknown {
    if (request === undefined) return this.now(start);
    const { realm } = this.guest;
    if (typeof request === "symbol") {
      // Invalid arguments must throw, not reject.
      const call = this.guest.alive ? start() : undefined;
      return new realm.Promise((resolve, reject) => {
        if (call !== undefined) this.submit(call, (error, value) => (error ? reject(error) : resolve(value)));
      });
    }
    if (!this.guest.alive) return undefined;
    return this.submit(start(), (error, value) =>
      value === undefined ? request.oncomplete(error) : request.oncomplete(error, value),
    );
  }

  now<Value>(start: () => Call<Value>): Value {
    const { guest } = this;
    if (!guest.alive) throw terminated;
    const call = start();
    const { work, path, neverFails } = this.subjectOf(call);
    if (work !== undefined && work !== "read") this.crashPoint("before", call, path);
    const result = this.run(call, work !== undefined && !neverFails && guest.host.disk.failsNow(work, path));
    if (!(result instanceof Errno)) return result;
    const error = systemError(guest, result.code, call);
    // The frames of the simulator would use up the stack trace limit.
    guest.realm.Error.captureStackTrace(error, this.now);
    throw error;
  }

  private submit(call: Call, complete: (error: Error | null, value?: unknown) => void): void {
    const { guest } = this;
    const { work, path, neverFails } = this.subjectOf(call);
    const deliver = (result: unknown): void => {
      if (!(result instanceof Errno)) return complete(null, result);
      const error = systemError(guest, result.code, call);
      error.stack = `Error: ${error.message}`;
      complete(error);
    };
    if (work === undefined) {
      const result = this.run(call, false);
      guest.later(threadPoolDelay, () => deliver(result));
      return;
    }
    const scoped = guest.scoped(deliver);
    let result: unknown;
    const done = (): void =>
      guest.turn(() => {
        guest.unref();
        // A process may die after a change took effect, and before it learns of that.
        if (work !== "read") this.crashPoint("after", call, path);
        scoped(result);
      });
    guest.ref();
    guest.host.disk.submit(work, { path, bytes: call.bytes ?? 0, neverFails }, done, (failed) => {
      if (guest.alive) result = this.run(call, failed !== undefined);
    });
  }

  private crashPoint(when: "before" | "after", { syscall }: Call, path: string): void {
    const { guest } = this;
    const { alive: wasAlive, host } = guest;
    try {
      guest.crashPoint();
    } catch (error) {
      if (wasAlive) host.timeline.note(host.name, `stopped just ${when} the call ${syscall}(${path})`);
      throw error;
    }
  }

  private run<Value>(call: Call<Value>, fails: boolean): Value | Errno {
    const result = attempt(() => (fails && call.work !== "sync" ? fail("EIO") : call.run(fails)));
    if (!(result instanceof Errno)) return result;
    if (result.code === "ENOENT") this.reportMissing(call);
    return call.tolerates?.includes(result.code) ? (undefined as Value) : result;
  }

  private reportMissing({ syscall, path, dest }: Call): void {
    const { guest, files } = this;
    const missing =
      path !== undefined && syscall !== "symlink" && files.find(path) === undefined ? path : dest;
    if (missing === undefined) return;
    const { timeline, name } = guest.host;
    const absolute = posix.resolve(guest.cwd, missing);
    if (files.isForeign(missing)) timeline.missing(name, absolute);
    else if (absolute.startsWith(`${guest.cwd}/`))
      timeline.missingRelative(name, posix.relative(guest.cwd, absolute));
  }

  private subjectOf(call: Call): { work: DiskOperation | undefined; path: string; neverFails: boolean } {
    if (call.work === undefined) return { work: undefined, path: "", neverFails: true };
    const named = call.dest ?? call.path ?? "";
    const inode = call.descriptor?.inode ?? this.files.find(named);
    const work = inode?.kind === "device" && call.dest === undefined ? undefined : call.work;
    const path = call.descriptor?.path ?? posix.resolve(this.guest.cwd, named);
    return { work, path, neverFails: work === "read" && !isOnDisk(inode) };
  }
}

function isOnDisk(inode: Inode | undefined): boolean {
  if (inode?.kind === "directory") return inode.isReliable !== true;
  return inode?.kind === "file" && inode.original === undefined;
}
