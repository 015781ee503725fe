/** SQLite inside a simulated process. This is ordinary guest code, so `node:fs` is the simulated disk. */
import * as fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { openFlags } from "./c-api.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { Engine } from "./engine.ts";
import type { SqliteServices } from "./services.ts";
import type { System, SystemFile } from "./system.ts";
import { Vfs } from "./vfs.ts";

export const simulator: SqliteServices = Reflect.get(globalThis, Symbol.for("quorumlog.sqlite"));

function openFile(path: string, flags: number): SystemFile {
  const { O_RDWR, O_CREAT, O_EXCL } = fs.constants;
  const { readWrite, create, exclusive } = openFlags;
  const fd = fs.openSync(
    path,
    (flags & readWrite && O_RDWR) | (flags & create && O_CREAT) | (flags & exclusive && O_EXCL),
    0o644,
  );
  if (flags & openFlags.database) simulator.opened(path);
  return {
    stat: () => fs.fstatSync(fd),
    read: (into, offset) => fs.readSync(fd, into, 0, into.length, offset),
    write(bytes, offset) {
      for (let done = 0; done < bytes.length; )
        done += fs.writeSync(fd, bytes, done, bytes.length - done, offset + done);
    },
    truncate: (length) => fs.ftruncateSync(fd, length),
    sync: () => fs.fsyncSync(fd),
    close: () => fs.closeSync(fd),
  };
}

const system: System = {
  resolve: (path) =>
    fs.existsSync(path) ? fs.realpathSync(path) : join(fs.realpathSync(dirname(path)), basename(path)),
  stat: (path) => fs.statSync(path, { throwIfNoEntry: false }),
  open: openFile,
  unlink: (path) => fs.unlinkSync(path),
  syncParent(path) {
    const directory = openFile(dirname(path), openFlags.readOnly);
    try {
      directory.sync();
    } finally {
      directory.close();
    }
  },
  nowMs: Date.now,
  sleep: (ms) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  fillRandom: (bytes) => bytes.set(bytes.map(() => Math.random() * 256)),
};

let vfs: Vfs | undefined;

export function connect(options: Omit<ConnectionOptions, "name" | "record">): Connection {
  vfs ??= new Vfs(new Engine(simulator.module()), system);
  const connection = new Connection(vfs, { ...options, ...simulator.createLog(options.path) });
  simulator.connected(connection);
  return connection;
}
