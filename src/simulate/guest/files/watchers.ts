/** `fs.watch` with the events of Linux's inotify, and `fs.watchFile`. */
import { basename } from "node:path/posix";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Guest } from "../guest.ts";
import { type Binding, errno } from "../internals.ts";
import { attempt, Errno } from "./errors.ts";
import type { FileSystem } from "./file-system.ts";
import { type Encoding, encoded, numberArray, type PathArgument, pathText, statFields } from "./values.ts";
import type { Watch } from "./watches.ts";

const eventDelay: Micros = 20;
const statFieldCount = 18;
/** Reading a file is not a change. */
const accessTimeFields = [10, 11];

/** Keeps the process alive while it is started and referenced. */
class WatcherHandle {
  onchange: ((status: number, ...details: unknown[]) => void) | undefined;
  initialized = false;
  readonly #guest: Guest;
  #hasRef = true;

  constructor(guest: Guest) {
    this.#guest = guest;
  }

  ref(): void {
    this.setState(this.initialized, true);
  }

  unref(): void {
    this.setState(this.initialized, false);
  }

  close(): void {
    this.setState(false);
  }

  getAsyncId(): number {
    return 0;
  }

  protected setState(isStarted: boolean, hasRef = this.#hasRef): void {
    if (this.initialized && this.#hasRef) this.#guest.unref();
    [this.initialized, this.#hasRef] = [isStarted, hasRef];
    if (isStarted && hasRef) this.#guest.ref();
  }
}

export function fsEventBinding(guest: Guest, files: FileSystem): Binding {
  class FSEvent extends WatcherHandle {
    #watch: Watch | undefined;

    constructor() {
      super(guest);
    }

    start(path: PathArgument, isPersistent: boolean, _isRecursive: boolean, encoding: Encoding): number {
      const found = attempt(() => files.lookUp(pathText(path)));
      if (found instanceof Errno) return errno(found.code);
      const unread: { readonly event: string; readonly name: string }[] = [];
      const deliver = guest.scoped(() => {
        const { event, name } = unread.shift() as (typeof unread)[number];
        const type = event === "modify" || event === "attribute" ? "change" : "rename";
        if (this.initialized) this.onchange?.(0, type, encoded(guest, name, encoding));
      });
      const notify: Watch["notify"] = (event, name = basename(pathText(path))) => {
        // inotify merges an event with an identical one that has not been read.
        if (unread.at(-1)?.event === event && unread.at(-1)?.name === name) return;
        unread.push({ event, name });
        guest.later(eventDelay, deliver);
      };
      this.#watch = { inode: found.inode, notify };
      files.watches.all.add(this.#watch);
      this.setState(true, isPersistent);
      return 0;
    }

    override close(): void {
      files.watches.all.delete(this.#watch as Watch);
      super.close();
    }
  }
  return { FSEvent };
}

/** Polls, as libuv does. */
export function statWatcherClass(guest: Guest, files: FileSystem): unknown {
  return class StatWatcher extends WatcherHandle {
    readonly #isBigInt: boolean;

    constructor(isBigInt: boolean) {
      super(guest);
      this.#isBigInt = isBigInt;
    }

    start(path: PathArgument, intervalMs: number): number {
      const { clock } = guest;
      const absent = new Array<number>(statFieldCount).fill(0);
      let previous = absent;
      let previousVersion: string | undefined;
      const pollAfter = (delay: Micros): void =>
        void clock.at(clock.monotonic() + delay, () => guest.turn(poll));
      const poll = guest.scoped(() => {
        if (!this.initialized) return;
        pollAfter(Math.max(1, intervalMs) * millisecond);
        const inode = files.find(pathText(path));
        const current = inode === undefined ? absent : statFields(inode, files.linkCount(inode));
        const version = current.filter((_, field) => !accessTimeFields.includes(field)).join();
        const hasChanged = previousVersion === undefined ? inode === undefined : version !== previousVersion;
        const stats = numberArray([...current, ...previous], this.#isBigInt);
        previousVersion = version;
        if (inode !== undefined) previous = current;
        if (hasChanged) this.onchange?.(inode === undefined ? errno("ENOENT") : 0, stats);
      });
      pollAfter(eventDelay);
      this.setState(true);
      return 0;
    }
  };
}
