/**
 * The lower bound on the latency of one replicated append in Node.js. A client, a leader and two followers use plain
 * sockets and no protocol, and each server writes 1 KiB with O_DSYNC.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { quantile } from "../support/figures.ts";
import { freePorts } from "../support/free-ports.ts";

const usage = `Usage: node dist/bench/peers/one-append.js pool|inline [SECONDS]

With "pool", writes go through the thread pool. With "inline", they block the event loop.`;
const entryBytes = 1_024;
const warmUpMs = 1_000;

async function connect(port: number): Promise<net.Socket> {
  const socket = net.connect({ port, host: "127.0.0.1", noDelay: true });
  await once(socket, "connect");
  return socket.on("error", () => undefined);
}

async function measure(mode: string, seconds: number): Promise<void> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-"));
  process.once("exit", () => fs.rmSync(directory, { recursive: true, force: true }));
  process.once("SIGINT", () => process.exit(130));
  const [leader = 0, ...followers] = await freePorts(3);
  for (const ports of [...followers.map((port) => [port]), [leader, ...followers]])
    await once(
      fork(fileURLToPath(import.meta.url), ["server", mode, directory, ...ports.map(String)]),
      "message",
    );
  const socket = await connect(leader);
  const entry = Buffer.alloc(entryBytes, 1);
  const latencies: number[] = [];
  const from = performance.now() + warmUpMs;
  while (performance.now() < from + seconds * 1_000) {
    const start = performance.now();
    socket.write(entry);
    await once(socket, "data");
    if (start > from) latencies.push(performance.now() - start);
  }
  latencies.sort((a, b) => a - b);
  const perSecond = Math.round(latencies.length / seconds);
  process.stdout.write(`${mode}: ${perSecond}/s, p50 ${quantile(latencies, 0.5).toFixed(2)} ms\n`, () =>
    process.exit(0),
  );
}

/** Acknowledges each entry with one byte, once a majority of this server and its followers has written it. */
async function serve(
  mode: string,
  directory: string,
  [port = 0, ...followerPorts]: readonly number[],
): Promise<void> {
  process.once("disconnect", () => process.exit(0));
  const file = path.join(directory, `${port}`);
  fs.writeFileSync(file, Buffer.alloc(64 * 1_048_576), { flush: true });
  const fd = fs.openSync(file, fs.constants.O_WRONLY | fs.constants.O_DSYNC);
  const followers = await Promise.all(followerPorts.map(connect));
  const server = net.createServer({ noDelay: true }, (socket) => {
    const synced = [0, ...followers.map(() => 0)];
    let committed = 0;
    let position = 0;
    const advance = (replica: number, entries: number): void => {
      synced[replica] = (synced[replica] ?? 0) + entries;
      const majority = Math.floor(synced.toSorted((a, b) => a - b)[synced.length >> 1] ?? 0);
      if (majority > committed) socket.write(Buffer.alloc(majority - committed));
      committed = majority;
    };
    for (const [at, follower] of followers.entries())
      follower.on("data", (acks) => advance(at + 1, acks.length));
    socket.on("error", () => undefined);
    socket.on("data", (bytes) => {
      for (const follower of followers) follower.write(bytes);
      const written = (error: Error | null): void => {
        if (error !== null) throw error;
        advance(0, bytes.length / entryBytes);
      };
      if (mode === "pool") fs.write(fd, bytes, 0, bytes.length, position, written);
      else {
        fs.writeSync(fd, bytes, 0, bytes.length, position);
        written(null);
      }
      position += bytes.length;
    });
  });
  server.listen(port, "127.0.0.1", () => process.send?.("listening"));
}

const [first = "", second = "4", directory = "", ...ports] = process.argv.slice(2);
if (first === "server") await serve(second, directory, ports.map(Number));
else if (["pool", "inline"].includes(first) && Number(second) > 0) await measure(first, Number(second));
else {
  process.stderr.write(`${usage}\n`);
  process.exitCode = 64;
}
