/** A server of one-append.ts. Arguments: pool|inline DIRECTORY ENTRY_BYTES PORT [FOLLOWER_PORT...] */
import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import * as path from "node:path";

/** The file is preallocated, and reused from its start when it is full. */
const fileBytes = 64 * 1_048_576;

async function connect(port: number): Promise<net.Socket> {
  const socket = net.connect({ port, host: "127.0.0.1", noDelay: true });
  await once(socket, "connect");
  return socket.on("error", () => undefined);
}

/** Acknowledges each entry with one byte, once a majority of this server and its followers has written it. */
async function serve(
  mode: string,
  directory: string,
  [entryBytes = 1, port = 0, ...followerPorts]: readonly number[],
): Promise<void> {
  process.once("disconnect", () => process.exit(0));
  const file = path.join(directory, `${port}`);
  fs.writeFileSync(file, Buffer.alloc(fileBytes), { flush: true });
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
    socket.on("data", (bytes: Buffer) => {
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
      position = (position + bytes.length) % fileBytes;
    });
  });
  server.listen(port, "127.0.0.1", () => process.send?.("listening"));
}

const [mode = "", directory = "", ...numbers] = process.argv.slice(2);
await serve(mode, directory, numbers.map(Number));
