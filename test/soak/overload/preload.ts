/**
 * Loaded into a server before its own code. A server behind a slow link listens on 127.0.0.2 instead of its configured
 * address, as behind a container's published port. A slow disk delays the writes below a path while a file exists.
 */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";

type Call = (...args: unknown[]) => unknown;

function wrap(owner: object, name: string, make: (real: Call) => Call): void {
  Reflect.set(owner, name, make(Reflect.get(owner, name)));
}

function relayPort(port: number): void {
  wrap(
    net.Server.prototype,
    "listen",
    (listen) =>
      function (this: unknown, first, ...rest) {
        const options = first as { readonly port?: number } | undefined;
        if (options?.port === port) return listen.call(this, { ...options, host: "127.0.0.2" }, ...rest);
        return listen.apply(this, first === port ? [port, "127.0.0.2", ...rest.slice(1)] : [first, ...rest]);
      },
  );
}

function slowDownDisk(directory: string, switchFile: string, bytesPerSecond: number): void {
  const slowFiles = new Set<unknown>();
  const zeros = Buffer.alloc(2 ** 20);
  const isPreallocation = (data: unknown): boolean =>
    ([data].flat() as Uint8Array[]).every((one) => zeros.subarray(0, one.length).equals(one));
  let busyUntil = 0;
  wrap(fs, "open", (open) => (...args) => {
    const done = args.pop() as Call;
    open(...args, (error: Error | null, fd: number) => {
      if (error === null && fs.readlinkSync(`/proc/self/fd/${fd}`).startsWith(directory)) slowFiles.add(fd);
      done(error, fd);
    });
  });
  wrap(fs, "close", (close) => (fd, done) => {
    slowFiles.delete(fd);
    close(fd, done);
  });
  for (const name of ["write", "writev"])
    wrap(fs, name, (write) => (fd, data, ...args) => {
      if (!slowFiles.has(fd) || !fs.existsSync(switchFile) || isPreallocation(data))
        return write(fd, data, ...args);
      const done = args.pop() as Call;
      const startedAt = performance.now();
      return write(fd, data, ...args, (error: Error | null, bytes = 0, ...rest: unknown[]) => {
        busyUntil = Math.max(busyUntil, startedAt) + (1_000 * bytes) / bytesPerSecond;
        setTimeout(done, Math.max(0, busyUntil - performance.now()), error, bytes, ...rest);
      });
    });
}

const { RELAYED_PORT, SLOW_DIRECTORY, SLOW_SWITCH = "", SLOW_BYTES_PER_SECOND } = process.env;
if (RELAYED_PORT !== undefined) relayPort(Number(RELAYED_PORT));
if (SLOW_DIRECTORY !== undefined) slowDownDisk(SLOW_DIRECTORY, SLOW_SWITCH, Number(SLOW_BYTES_PER_SECOND));
syncBuiltinESMExports();
