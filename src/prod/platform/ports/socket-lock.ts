import { randomBytes } from "node:crypto";
import * as fs from "node:fs/promises";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DiskFault } from "../../../core/io/disk.ts";
import { hasSocketFiles, withSocketPath } from "../process/platform.ts";
import { namesIn } from "../process/read-file.ts";
import { lockedElsewhere } from "./machine-lock.ts";

/** How long a killed holder may take to release the lock, while its last writes are still in the kernel. */
export const releaseMsMax = 3_000;
/** How long a responsive contender may take to decide. It takes longer only if its disk hangs. */
const contentionMsMax = 60_000;
/** A probe also times out when this process stalls, so a few of them prove nothing. */
const probesMin = 5;
export const retryMs = 50;
const responseMsMax = 250;

/** Builds before December 2026 wrote their pid to a plain `quorumlog.lock` file. */
const lockName = /^quorumlog(-[0-9a-f]{16})?\.lock(\.new)?$/;
const responsePattern = /^(asks|holds) (\d{1,10}) (\S{1,255})$/;
const messageLengthMax = 4_096;

/** Answers another process's question to the holder of a lock. Both are single lines. */
export type Answer = (question: string) => Promise<string>;

export interface Place {
  readonly directory: string;
  /** Set on a shared file system, where it is part of each socket's name. See `sharedOrigin`. */
  readonly origin: string | undefined;
}

/** Whether a file of a node's directory belongs to its lock. */
export function isLockName(name: string): boolean {
  return lockName.test(name);
}

/**
 * Locks a directory against other processes, including those in other containers. Node.js has no flock, so
 * each contender creates its own socket in the directory and then looks for others: of any two, at least one
 * sees the other. A socket that refuses connections belongs to a dead process, because the kernel closes it
 * however the process exits.
 * @returns a function that releases the lock.
 * @throws DiskFault locked, or the file system's error.
 */
export async function lockWithSocket(place: Place, answer?: Answer): Promise<() => Promise<void>> {
  const rivals = new Rivals(place);
  for (;;) {
    const claim = await Claim.make(place, answer);
    try {
      if (await claim.tryAcquire(rivals)) return () => claim.release();
    } catch (error) {
      await claim.release();
      throw error;
    }
    await claim.release();
    // Stay away until the others are done. The contender with priority wins only once it sees no other claim.
    do await pause(retryMs);
    while ((await rivals.probe()).length > 0);
  }
}

/** A process with a socket in the directory. One that does not respond may be exiting or suspended. */
interface Contender {
  readonly name: string;
  readonly state: "asks" | "holds" | "silent";
  /** A description for messages, such as `process 17`. */
  readonly who: string;
}

/**
 * Watches the other contenders, and decides when to give up. Each has its own time limit: with one deadline
 * for all, contenders on a slow machine would give up together although none of them holds the lock.
 */
class Rivals {
  private readonly place: Place;
  /** By name: since when, and for how many probes, the contender has been in its current state. */
  private seen = new Map<string, { state: Contender["state"]; since: number; probes: number }>();

  constructor(place: Place) {
    this.place = place;
  }

  /**
   * Removes the sockets of dead contenders.
   * @returns the live ones, except `own`.
   * @throws DiskFault locked if one holds the lock, or has been in the way for too long.
   */
  async probe(own?: string): Promise<Contender[]> {
    const others: Contender[] = [];
    for await (const [name, other] of probeAll(this.place, own)) {
      if (other === undefined) await fs.rm(path.join(this.place.directory, name), { force: true });
      else others.push({ name, ...other });
    }
    const now = performance.now();
    const before = this.seen;
    this.seen = new Map();
    let blocker = others.find(({ state }) => state === "holds");
    for (const other of others) {
      const { name, state } = other;
      const last = before.get(name);
      const { since, probes } = last?.state === state ? last : { since: now, probes: 0 };
      this.seen.set(name, { state, since, probes: probes + 1 });
      if (probes + 1 >= probesMin && now - since >= (state === "asks" ? contentionMsMax : releaseMsMax))
        blocker ??= other;
    }
    if (blocker !== undefined)
      throw new DiskFault("locked", `${this.place.directory} is in use by ${blocker.who}`);
    return others;
  }
}

class Claim {
  private readonly directory: string;
  private readonly name: string;
  private readonly server: net.Server;
  private readonly connections = new Set<net.Socket>();
  private state: "asks" | "holds" = "asks";

  private constructor(directory: string, name: string, answer: Answer | undefined) {
    this.directory = directory;
    this.name = name;
    this.server = net.createServer((socket) => {
      const response = `${this.state} ${process.pid} ${os.hostname()}`;
      socket.on("error", () => socket.destroy());
      // The prober may be suspended. Its open connection must not keep us from releasing the lock.
      if (answer === undefined) return void socket.end(response, () => socket.destroy());
      this.connections.add(socket.on("close", () => this.connections.delete(socket)));
      socket.write(response);
      answerQuestion(socket, answer);
    });
  }

  static async make({ directory, origin = "" }: Place, answer: Answer | undefined): Promise<Claim> {
    const name = `quorumlog-${origin.padEnd(16, randomBytes(8).toString("hex"))}.lock`;
    const claim = new Claim(directory, name, answer);
    const file = path.join(directory, claim.name);
    await withSocketPath(directory, `${claim.name}.new`, (short) => listen(claim.server, short));
    try {
      // Publish the name only once we are listening, so that a refused connection always means a dead
      // process.
      await fs.rename(`${file}.new`, file);
    } catch (error) {
      claim.server.close();
      throw error;
    }
    return claim;
  }

  /**
   * @returns false if a concurrent contender has priority.
   * @throws DiskFault locked.
   */
  async tryAcquire(rivals: Rivals): Promise<boolean> {
    for (;;) {
      const others = await rivals.probe(this.name);
      if (others.length === 0) {
        this.state = "holds";
        return true;
      }
      if (others.some(({ name, state }) => state === "asks" && name < this.name)) return false;
      await pause(retryMs);
    }
  }

  async release(): Promise<void> {
    await fs.rm(path.join(this.directory, this.name), { force: true });
    for (const socket of this.connections) socket.destroy();
    await new Promise((resolve) => this.server.close(resolve));
  }
}

/** A prober asks nothing, and closes the connection. */
function answerQuestion(socket: net.Socket, answer: Answer): void {
  let question = "";
  socket.setEncoding("utf8").on("data", (part: string) => {
    if (question.endsWith("\n")) return;
    question += part;
    if (question.length > messageLengthMax) socket.destroy();
    else if (question.endsWith("\n")) void answer(question.trim()).then((line) => socket.end(`\n${line}\n`));
  });
}

/** Asks the process that holds a directory's lock. @returns undefined if none answers in time. */
export async function askHolder(
  directory: string,
  question: string,
  timeoutMs: number,
): Promise<string | undefined> {
  for (const name of hasSocketFiles() ? namesIn(directory) : []) {
    if (!isLockName(name) || !name.endsWith(".lock")) continue;
    const response = await withSocketPath(directory, name, (at) => exchange(at, `${question}\n`, timeoutMs));
    const answer = /^holds .*\n(.*)\n$/.exec(response)?.[1];
    if (answer !== undefined) return answer;
  }
  return undefined;
}

function exchange(at: string, request: string, timeoutMs: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = net.connect(at).setEncoding("utf8");
    let response = "";
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on("data", (part: string) => {
      response = (response + part).slice(0, messageLengthMax);
    });
    socket.on("error", () => socket.destroy()).once("close", () => resolve(response));
    socket.write(request);
  });
}

/** Changes nothing. @throws DiskFault locked. */
export async function checkSockets(place: Place): Promise<void> {
  for await (const [, other] of probeAll(place))
    if (other !== undefined) throw new DiskFault("locked", `${place.directory} is in use by ${other.who}`);
}

/**
 * Probes every lock socket in a directory except our own. Yields undefined for that of a dead process.
 * @throws DiskFault locked for one that may have a listener on another machine.
 */
async function* probeAll(
  { directory, origin }: Place,
  own?: string,
): AsyncGenerator<[name: string, other: Omit<Contender, "name"> | undefined]> {
  for (const entry of await fs.readdir(directory, { withFileTypes: true })) {
    const { name } = entry;
    if (!isLockName(name) || !name.endsWith(".lock") || name === own) continue;
    if (entry.isDirectory() && origin === undefined) throw lockedElsewhere(directory);
    if (entry.isDirectory()) continue;
    const answer = await withSocketPath(directory, name, probe);
    if (answer === "refused" && origin !== undefined && !name.startsWith(`quorumlog-${origin}`))
      throw lockedElsewhere(directory);
    if (answer !== "removed") yield [name, answer === "refused" ? undefined : answer];
  }
}

function listen(server: net.Server, at: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => reject(Object.assign(error, { path: at })));
    server.listen({ path: at, exclusive: true }, () => {
      server.unref();
      resolve();
    });
  });
}

function probe(at: string): Promise<Omit<Contender, "name"> | "refused" | "removed"> {
  return new Promise((resolve) => {
    const socket = net.connect(at);
    let response = "";
    socket.setTimeout(responseMsMax, () => socket.destroy());
    socket.on("data", (bytes) => {
      response = (response + bytes.toString("utf8")).slice(0, 512);
      // The holder may be waiting for a question.
      socket.end();
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED" || error.code === "ENOTSOCK") resolve("refused");
      if (error.code === "ENOENT") resolve("removed");
      socket.destroy();
    });
    socket.once("close", () => {
      const [, state, pid, host] = responsePattern.exec(response) ?? [];
      if (state !== "asks" && state !== "holds")
        return resolve({ state: "silent", who: "a process that does not respond" });
      resolve({ state, who: `process ${pid}${host === os.hostname() ? "" : ` on ${host}`}` });
    });
  });
}
