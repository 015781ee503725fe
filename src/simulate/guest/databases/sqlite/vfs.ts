/**
 * SQLite's file layer. It writes and syncs as SQLite's own layer for Unix does, so the same commits survive a power
 * loss. Source: https://sqlite.org/c3ref/vfs.html and https://sqlite.org/c3ref/io_methods.html
 */
import { codes, openFlags, type Pointer } from "./c-api.ts";
import type { Engine } from "./engine.ts";
import { Locks, levels } from "./locks.ts";
import type { System, SystemFile } from "./system.ts";

/** A connection. */
export interface FileOwner {
  readonly name: string;
  readonly isInTransaction: boolean;
  /** The driver's own build defaults to `synchronous = NORMAL` in WAL mode. This build defaults to FULL. */
  readonly defaultsToNormalInWal: boolean;
  /** The holder of the last lock that it was denied. */
  blocker: FileOwner | undefined;
  /** The database whose `synchronous` setting it has just asked for. */
  inspected: OpenFile | undefined;
}

export interface OpenFile {
  readonly owner: FileOwner;
  readonly path: string;
  readonly nameAddress: Pointer;
  readonly handle: SystemFile;
  readonly isWritable: boolean;
  readonly inode: Inode;
  /** For a write-ahead log. */
  readonly database: OpenFile | undefined;
  needsDirectorySync: boolean;
  hasWal: boolean;
  hasExplicitSynchronous: boolean;
  /** A commit frame has been written since the last sync. */
  isCommitting: boolean;
  mapsIndex: boolean;
}

/** What all connections to a file share. */
interface Inode {
  readonly number: number;
  readonly locks: Locks<OpenFile>;
  /** The WAL index. SQLite never relies on its file after a crash, so that file stays empty. */
  readonly regions: Pointer[];
}

const pathBytesMax = 512;
const sectorBytes = 4_096;
const powersafeOverwrite = 0x1000;
const frameHeaderBytes = 24;
const unixEpochInJulianMs = 210_866_760_000_000n;
const fileControls = { pragma: 14, hasMoved: 20 } as const;
const logs = openFlags.journal | openFlags.superJournal | openFlags.wal;

/** Whether `synchronous` would be NORMAL with the real driver, although it is FULL here. */
export function emulatesNormal(database: OpenFile | undefined): boolean {
  return (
    database?.hasWal === true && database.owner.defaultsToNormalInWal && !database.hasExplicitSynchronous
  );
}

/** Turns the error of a system call into a result code. Any other error, such as the end of the process, propagates. */
function attempt(failure: number, call: () => unknown): number {
  try {
    return Number(call() ?? codes.ok);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined || code.startsWith("ERR_")) throw error;
    if (code === "ENOSPC" && failure === codes.writeFailed) return codes.full;
    return code === "ENOENT" && failure === codes.deleteFailed ? codes.nothingToDelete : failure;
  }
}

export class Vfs {
  readonly engine: Engine;
  readonly #system: System;
  /** By the address of their `sqlite3_file`. */
  readonly #files = new Map<Pointer, OpenFile>();
  readonly #fileMethods: Pointer;
  #caller: FileOwner | undefined;
  #temporaryFiles = 0;

  /** Registers itself as the default. */
  constructor(engine: Engine, system: System) {
    this.engine = engine;
    this.#system = system;
    this.#fileMethods = engine.struct(...Object.values(this.#ioMethods()));
    engine.api.vfs_register(engine.struct(...Object.values(this.#vfsMethods())), 1);
  }

  /** The databases that `call` opens or attaches belong to `owner`. */
  onBehalfOf<Result>(owner: FileOwner, call: () => Result): Result {
    const outer = this.#caller;
    this.#caller = owner;
    try {
      return call();
    } finally {
      this.#caller = outer;
    }
  }

  /** The fields of `sqlite3_vfs`, in order. */
  #vfsMethods(): Record<string, number> {
    const { engine } = this;
    const system = this.#system;
    return {
      iVersion: 2,
      szOsFile: 4,
      mxPathname: pathBytesMax,
      pNext: 0,
      zName: engine.copyIn("unix"),
      pAppData: 0,
      xOpen: engine.callback("i(iiiii)", (_, name, at, flags, grantedFlags) =>
        attempt(codes.cannotOpen, () => {
          engine.setWords(at, 0);
          this.#files.set(at, this.#open(name, flags));
          engine.setWords(at, this.#fileMethods);
          if (grantedFlags !== 0) engine.setWords(grantedFlags, flags);
        }),
      ),
      xDelete: engine.callback("i(iii)", (_, name, syncsDirectory) => {
        const code = attempt(codes.deleteFailed, () => system.unlink(engine.text(name)));
        if (code !== codes.ok || !syncsDirectory) return code;
        return attempt(codes.directorySyncFailed, () => system.syncParent(engine.text(name)));
      }),
      xAccess: engine.callback("i(iiii)", (_, name, _kind, exists) =>
        attempt(codes.statFailed, () =>
          engine.setWords(exists, system.stat(engine.text(name))?.size ? 1 : 0),
        ),
      ),
      xFullPathname: engine.callback("i(iiii)", (_, name, capacity, output) =>
        attempt(codes.cannotOpen, () => {
          const path = Buffer.from(`${system.resolve(engine.text(name))}\0`);
          return path.length > capacity ? codes.cannotOpen : engine.view(output, capacity).set(path);
        }),
      ),
      xDlOpen: 0,
      xDlError: 0,
      xDlSym: 0,
      xDlClose: 0,
      xRandomness: engine.callback("i(iii)", (_, length, at) => system.fillRandom(engine.view(at, length))),
      xSleep: engine.callback("i(ii)", (_, micros) => system.sleep(micros / 1_000)),
      xCurrentTime: 0,
      xGetLastError: 0,
      xCurrentTimeInt64: engine.callback("i(ii)", (_, at) => {
        engine.view(at, 8).writeBigInt64LE(BigInt(system.nowMs()) + unixEpochInJulianMs);
      }),
    };
  }

  /** The fields of `sqlite3_io_methods`, in order. */
  #ioMethods(): Record<string, number> {
    const { engine } = this;
    const method = (
      parameters: string,
      call: (file: OpenFile, ...args: number[]) => unknown,
      failure: number = codes.error,
    ): Pointer =>
      engine.callback(`i(i${parameters})`, (at, ...args) =>
        attempt(failure, () => call(this.#files.get(at) as OpenFile, ...args)),
      );
    const busyIf = (file: OpenFile, holder: OpenFile | undefined): number => {
      if (holder === undefined) return codes.ok;
      file.owner.blocker = holder.owner;
      return codes.busy;
    };
    return {
      iVersion: 2,
      xClose: engine.callback("i(i)", (at) => attempt(codes.closeFailed, () => this.#close(at))),
      xRead: method(
        "iij",
        (file, at, length, offset) =>
          file.handle.read(engine.view(at, length).fill(0), offset) < length ? codes.shortRead : codes.ok,
        // This is how SQLite reports EIO on Unix.
        codes.corruptFileSystem,
      ),
      xWrite: method(
        "iij",
        (file, at, length, offset) => {
          // In the header of a frame, the second field is zero unless the frame commits.
          if (length === frameHeaderBytes) file.isCommitting = engine.word(at, 1) !== 0;
          const { isCommitting } = file;
          file.isCommitting = false;
          file.handle.write(engine.view(at, length), offset);
          file.isCommitting = isCommitting;
        },
        codes.writeFailed,
      ),
      xTruncate: method("j", (file, length) => file.handle.truncate(length), codes.truncateFailed),
      xSync: method("i", (file) => this.#sync(file), codes.syncFailed),
      xFileSize: method(
        "i",
        (file, at) => void engine.view(at, 8).writeBigInt64LE(BigInt(file.handle.stat().size)),
        codes.statFailed,
      ),
      xLock: method("i", (file, level) => {
        const holder = file.inode.locks.lock(file, level);
        if (holder !== undefined || file.isWritable || level === levels.shared) return busyIf(file, holder);
        // POSIX grants a write lock only on a descriptor that is open for writing.
        file.inode.locks.unlock(file, levels.shared);
        return codes.lockFailed;
      }),
      xUnlock: method("i", (file, level) => file.inode.locks.unlock(file, level)),
      xCheckReservedLock: method("i", (file, at) => engine.setWords(at, Number(file.inode.locks.isReserved))),
      xFileControl: method(
        "ii",
        (file, operation, at) => this.#control(file, operation, at),
        codes.statFailed,
      ),
      xSectorSize: method("", () => sectorBytes),
      xDeviceCharacteristics: method("", () => powersafeOverwrite),
      xShmMap: method(
        "iiii",
        (file, region, bytes, extend, at) => {
          const { regions } = file.inode;
          if (!this.#isIndexMapped(file.inode))
            this.#system.open(`${file.path}-shm`, openFlags.readWrite | openFlags.create).close();
          file.mapsIndex = true;
          while (extend && regions.length <= region) regions.push(engine.allocate(bytes));
          engine.setWords(at, regions[region] ?? 0);
        },
        codes.sharedMemoryFailed,
      ),
      xShmLock: method("iii", (file, first, count, flags) =>
        busyIf(file, file.inode.locks.lockSlots(file, first, count, flags)),
      ),
      xShmBarrier: engine.callback("v(i)", () => undefined),
      xShmUnmap: method(
        "i",
        (file, deletes) => {
          file.mapsIndex = false;
          if (this.#isIndexMapped(file.inode)) return;
          for (const region of file.inode.regions.splice(0)) engine.api.free(region);
          if (deletes) this.#system.unlink(`${file.path}-shm`);
        },
        codes.ok,
      ),
    };
  }

  #open(nameAddress: Pointer, flags: number): OpenFile {
    const path = this.engine.textOrNull(nameAddress) ?? `/tmp/etilqs_${++this.#temporaryFiles}`;
    // A crash may have left a temporary file behind.
    const handle = this.#system.open(path, nameAddress === 0 ? flags & ~openFlags.exclusive : flags);
    if (flags & openFlags.deleteOnClose) attempt(codes.ok, () => this.#system.unlink(path));
    const number = handle.stat().ino;
    const others = [...this.#files.values()];
    // SQLite allocates the name of a log right after the name of its database.
    const [database] = others
      .filter((other) => `${other.path}-wal` === path && other.nameAddress < nameAddress)
      .sort((a, b) => b.nameAddress - a.nameAddress);
    if (database !== undefined) database.hasWal = true;
    return {
      owner: this.#caller as FileOwner,
      path,
      nameAddress,
      handle,
      isWritable: (flags & openFlags.readWrite) !== 0,
      inode: others.find(({ inode }) => inode.number === number)?.inode ?? {
        number,
        locks: new Locks(),
        regions: [],
      },
      database,
      needsDirectorySync: (flags & openFlags.create) !== 0 && (flags & logs) !== 0,
      hasWal: false,
      hasExplicitSynchronous: false,
      isCommitting: false,
      mapsIndex: false,
    };
  }

  #close(at: Pointer): void {
    const file = this.#files.get(at) as OpenFile;
    this.#files.delete(at);
    file.inode.locks.release(file);
    if (file.database !== undefined) file.database.hasWal = false;
    file.handle.close();
  }

  #sync(file: OpenFile): void {
    // In WAL mode, the sync after a commit frame is the only difference between FULL and NORMAL.
    const isSkipped = file.isCommitting && emulatesNormal(file.database);
    file.isCommitting = false;
    if (isSkipped) return;
    file.handle.sync();
    // SQLite ignores a failure of this sync.
    if (file.needsDirectorySync) attempt(codes.ok, () => this.#system.syncParent(file.path));
    file.needsDirectorySync = false;
  }

  #control(file: OpenFile, operation: number, argument: Pointer): number {
    const { engine } = this;
    if (operation === fileControls.hasMoved) {
      engine.setWords(argument, Number(this.#system.stat(file.path)?.ino !== file.inode.number));
      return codes.ok;
    }
    if (operation === fileControls.pragma && /^synchronous$/i.test(engine.text(engine.word(argument, 1)))) {
      if (engine.word(argument, 2) === 0) file.owner.inspected = file;
      else if (!file.owner.isInTransaction) file.hasExplicitSynchronous = true;
    }
    return codes.notFound;
  }

  #isIndexMapped(inode: Inode): boolean {
    return [...this.#files.values()].some((file) => file.inode === inode && file.mapsIndex);
  }
}
