/** A connection to a SQLite database of the service, whose statements are not recorded. */
import { openFlags } from "../../databases/sqlite/c-api.ts";
import { Connection } from "../../databases/sqlite/connection.ts";
import { Engine } from "../../databases/sqlite/engine.ts";
import { fileSystem } from "../../databases/sqlite/file-system.ts";
import { sqliteFiles } from "../../databases/sqlite/query.ts";
import { Vfs } from "../../databases/sqlite/vfs.ts";
import type { Guest } from "../../guest.ts";
import { StoreError } from "./store.ts";

/**
 * SQLite runs inside the service's process. A file gets a connection of its own in that instance of SQLite, because
 * only then do the service's connections notice that their caches are out of date.
 */
export class SqliteAccess {
  /** Null for a database in memory. */
  private readonly path: string | null;
  private readonly currentProcess: () => Guest | undefined;
  /** The latest process that has opened the database, and the connection for the search in it. */
  private opened: { readonly guest: Guest; readonly connection: Connection; own?: Connection } | undefined;
  /** For a process that has not opened it yet. */
  private spare: { readonly guest: Guest; readonly vfs: Vfs } | undefined;

  /** @param currentProcess that of the database's host. */
  constructor(path: string | null, currentProcess: () => Guest | undefined) {
    this.path = path;
    this.currentProcess = currentProcess;
  }

  get isInMemory(): boolean {
    return this.path === null;
  }

  connected(guest: Guest, connection: Connection): void {
    if (this.opened?.guest !== guest || this.isInMemory) this.opened = { guest, connection };
  }

  /** @throws StoreError if `act` throws, or the database is out of reach. */
  use(act: (connection: Connection) => void): void {
    const { opened, path } = this;
    const guest = this.currentProcess();
    const name = path ?? "a SQLite database in memory";
    if (guest?.alive !== true) throw new StoreError(`${name} belongs to a process that is not running`);
    let failure: unknown;
    guest.turn(() => {
      try {
        if (opened?.guest === guest) {
          opened.own ??= path === null ? opened.connection : opened.connection.openAnother(path);
          if (opened.own.isOpen) act(opened.own);
        } else if (path !== null) this.useSpare(guest, path, act);
        else throw new Error("it was lost when the service restarted");
      } catch (error) {
        failure = error;
      }
    });
    if (failure !== undefined) throw new StoreError(`${name}: ${(failure as Error).message}`);
  }

  /** Two instances of SQLite do not see each other's locks, so this connection is closed before the service runs. */
  private useSpare(guest: Guest, path: string, act: (connection: Connection) => void): void {
    if (this.spare?.guest !== guest) this.spare = { guest, vfs: createVfs(guest) };
    const connection = new Connection(this.spare.vfs, {
      name: "search",
      path,
      flags: openFlags.readWrite,
      busyTimeoutMs: 0,
      defaultsToNormalInWal: false,
      createError: (message) => new Error(message),
    });
    try {
      act(connection);
    } finally {
      connection.close();
    }
  }
}

function createVfs(guest: Guest): Vfs {
  return new Vfs(new Engine(sqliteFiles.get(guest.host.name)?.module as object), {
    ...fileSystem(guest.builtin("fs"), () => undefined),
    nowMs: () => guest.wallMs(),
    sleep: () => undefined,
    fillRandom: (bytes) => bytes.set(bytes.map(() => guest.draw())),
  });
}
