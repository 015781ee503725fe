import * as net from "node:net";

/**
 * Ports come from below the ephemeral range, so that no outgoing connection takes one between its choice and its use.
 * Each mocha worker has a range of its own.
 */
const portsFrom = 12_000;
const portsPerWorker = 4_000;
const workers = 4;
const firstPort = portsFrom + (Number(process.env["MOCHA_WORKER_ID"] ?? 0) % workers) * portsPerWorker;
/** Each process starts at a different port, because connections of the previous run may linger. */
let cursor = (process.pid * 31) % portsPerWorker;

/** Returns the first of `length` consecutive free ports. A port is returned again only after all others were tried. */
export async function freePortRange(length: number): Promise<number> {
  for (let tried = 0; tried < portsPerWorker; tried += length) {
    if (cursor + length > portsPerWorker) cursor = 0;
    const first = firstPort + cursor;
    cursor += length;
    const free = await Promise.all(Array.from({ length }, (_, at) => isFree(first + at)));
    if (free.every(Boolean)) return first;
  }
  throw new Error(
    `no ${length} consecutive ports are free from ${firstPort} to ${firstPort + portsPerWorker - 1}`,
  );
}

/** For a program that derives its other ports from one: returns a port that is free at each of `offsets`. */
export async function freeBasePort(offsets: readonly number[]): Promise<number> {
  const bases = portsPerWorker - Math.max(...offsets);
  for (let tried = 0; tried < bases; tried++) {
    const base = firstPort + (cursor++ % bases);
    const free = await Promise.all(offsets.map((offset) => isFree(base + offset)));
    if (free.every(Boolean)) return base;
  }
  throw new Error(`no port from ${firstPort} is free at the offsets ${offsets.join(", ")}`);
}

export function freePort(): Promise<number> {
  return freePortRange(1);
}

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
