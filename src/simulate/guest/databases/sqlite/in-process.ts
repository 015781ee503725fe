/** SQLite inside a simulated process. This is ordinary guest code, so `node:fs` is the simulated disk. */
import * as fs from "node:fs";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { Engine } from "./engine.ts";
import { fileSystem } from "./file-system.ts";
import type { SqliteServices } from "./services.ts";
import type { System } from "./system.ts";
import { Vfs } from "./vfs.ts";

export const simulator: SqliteServices = Reflect.get(globalThis, Symbol.for("quorumlog.sqlite"));

const system: System = {
  ...fileSystem(fs, simulator.opened),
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
