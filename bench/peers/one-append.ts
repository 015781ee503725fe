import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import * as net from "node:net";
import { fileURLToPath } from "node:url";
import { freePorts } from "#harness/free-ports";
import { spawnOwned, stopOwned } from "#harness/processes";
import { drive } from "../compare/drive.ts";
import type { System } from "../compare/system.ts";

const server = fileURLToPath(new URL("one-append-server.js", import.meta.url));
const entryBytes = 1_024;

/**
 * The lower bound on the latency of one replicated append in Node.js. A client, a leader and two followers use plain
 * sockets and no protocol, and each server writes the entry with O_DSYNC.
 * @param mode whether writes go through the thread pool or block the event loop.
 */
export function floor(mode: "pool" | "inline"): System {
  const start: System["start"] = async (directory) => {
    const children: ChildProcess[] = [];
    const [leader = 0, ...followers] = await freePorts(3);
    for (const ports of [...followers.map((port) => [port]), [leader, ...followers]]) {
      const args = [server, mode, directory, ...[entryBytes, ...ports].map(String)];
      const child = spawnOwned(process.execPath, args, ["ignore", "ignore", "inherit", "ipc"]);
      children.unshift(child);
      await once(child, "message", { signal: AbortSignal.timeout(60_000) });
    }
    const socket = net.connect({ port: leader, host: "127.0.0.1", noDelay: true });
    let waiting: { resolve(value: unknown): void; reject(error: Error): void } | undefined;
    socket.on("data", (bytes) => waiting?.resolve(bytes));
    socket.on("error", () => undefined);
    socket.on("close", () => waiting?.reject(new Error("the connection closed")));
    const send = (entry: Uint8Array): Promise<unknown> =>
      new Promise((resolve, reject) => {
        if (socket.destroyed) throw new Error("the connection closed");
        waiting = { resolve, reject };
        socket.write(entry);
      });
    const pids = children.map(({ pid = 0 }) => pid);
    return {
      version: process.versions.node,
      drive: (load, seconds) => drive({ pids, send }, load, seconds),
      stop: async () => {
        socket.destroy();
        await Promise.all(children.map(stopOwned));
      },
    };
  };
  return {
    name: mode === "pool" ? "plain Node.js" : "plain Node.js, blocking writes",
    note: "after a majority has synced it; sockets and files without a protocol",
    supports: ({ bytes, inFlight }) => bytes === entryBytes && inFlight === 1,
    start,
  };
}
