import { randomBytes } from "node:crypto";
import * as fs from "node:fs/promises";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DiskFault } from "../../core/io/disk.ts";

/** How long a killed holder may take to release the lock, while its last writes are still in the kernel. */
const releaseMsMax = 3_000;
/** How long a responsive contender may take to decide. It takes longer only if its disk hangs. */
const contentionMsMax = 60_000;
/** A probe also times out when this process stalls, so a few of them prove nothing. */
const probesMin = 5;
const retryMs = 50;
const responseMsMax = 250;
/** A socket path is limited to 103 bytes on macOS and 107 on Linux. A longer one would be truncated. */
const socketPathBytesMax = 103;

/** Builds before December 2026 wrote their pid to a plain `quorumlog.lock` file. */
const lockName = /^quorumlog(-[0-9a-f]{16})?\.lock(\.new)?$/;
const responsePattern = /^(asks|holds) (\d{1,10}) (\S{1,255})$/;

export interface DirectoryLock {
  release(): Promise<void>;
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
 * @throws DiskFault locked, or the file system's error.
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  const rivals = new Rivals(directory);
  for (;;) {
    const claim = await Claim.make(directory);
    try {
      if (await claim.tryAcquire(rivals)) return claim;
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
  private readonly directory: string;
  /** By name: since when, and for how many probes, the contender has been in its current state. */
  private seen = new Map<string, { state: Contender["state"]; since: number; probes: number }>();

  constructor(directory: string) {
    this.directory = directory;
  }

  /**
   * Removes the sockets of dead contenders.
   * @returns the live ones, except `own`.
   * @throws DiskFault locked if one holds the lock, or has been in the way for too long.
   */
  async probe(own?: string): Promise<Contender[]> {
    const others: Contender[] = [];
    for await (const [name, other] of probeAll(this.directory, own)) {
      if (other === undefined) await fs.rm(path.join(this.directory, name), { force: true });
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
    if (blocker !== undefined) throw new DiskFault("locked", `${this.directory} is in use by ${blocker.who}`);
    return others;
  }
}

class Claim implements DirectoryLock {
  private readonly directory: string;
  private readonly name: string;
  private readonly server: net.Server;
  private state: "asks" | "holds" = "asks";

  private constructor(directory: string, name: string) {
    this.directory = directory;
    this.name = name;
    this.server = net.createServer((socket) => {
      socket.on("error", () => socket.destroy());
      // The prober may be suspended. Its open connection must not keep us from releasing the lock.
      socket.end(`${this.state} ${process.pid} ${os.hostname()}`, () => socket.destroy());
    });
  }

  static async make(directory: string): Promise<Claim> {
    const claim = new Claim(directory, `quorumlog-${randomBytes(8).toString("hex")}.lock`);
    const file = path.join(directory, claim.name);
    await throughShortPath(directory, (short) => listen(claim.server, path.join(short, `${claim.name}.new`)));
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
    await new Promise((resolve) => this.server.close(resolve));
  }
}

/**
 * For a reader that cannot create a socket in the directory. Other processes may still be able to write
 * there.
 * @throws DiskFault locked.
 */
export async function checkUnlocked(directory: string): Promise<void> {
  for await (const [, other] of probeAll(directory))
    if (other !== undefined) throw new DiskFault("locked", `${directory} is in use by ${other.who}`);
}

/**
 * Probes every lock socket in a directory except our own. Yields undefined for a socket without a listener.
 */
async function* probeAll(
  directory: string,
  own?: string,
): AsyncGenerator<[name: string, other: Omit<Contender, "name"> | undefined]> {
  const names = await fs.readdir(directory);
  for (const name of names.filter((one) => isLockName(one) && one.endsWith(".lock") && one !== own))
    yield [name, await throughShortPath(directory, (short) => probe(path.join(short, name)))];
}

/**
 * On Linux an open directory has a short path in /proc. Elsewhere, use the relative path if it is shorter.
 */
async function throughShortPath<T>(directory: string, use: (short: string) => Promise<T>): Promise<T> {
  const opened = process.platform === "linux" ? await fs.open(directory, "r") : undefined;
  try {
    if (opened !== undefined) return await use(`/proc/self/fd/${opened.fd}`);
    const relative = path.relative("", directory);
    return await use(relative.length < directory.length ? relative : directory);
  } finally {
    await opened?.close();
  }
}

function listen(server: net.Server, at: string): Promise<void> {
  if (Buffer.byteLength(at) > socketPathBytesMax)
    return Promise.reject(
      new DiskFault("io", `${at} is too long for a socket path: use a directory with a shorter path`),
    );
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => reject(Object.assign(error, { path: at })));
    server.listen({ path: at, exclusive: true }, () => {
      server.unref();
      resolve();
    });
  });
}

/** @returns undefined if no process is listening. */
function probe(at: string): Promise<Omit<Contender, "name"> | undefined> {
  return new Promise((resolve) => {
    const socket = net.connect(at);
    let response = "";
    let isDead = false;
    socket.setTimeout(responseMsMax, () => socket.destroy());
    socket.on("data", (bytes) => {
      response = (response + bytes.toString("utf8")).slice(0, 512);
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      isDead = error.code === "ECONNREFUSED" || error.code === "ENOENT";
      socket.destroy();
    });
    socket.once("close", () => {
      if (isDead) return resolve(undefined);
      const [, state, pid, host] = responsePattern.exec(response) ?? [];
      if (state !== "asks" && state !== "holds")
        return resolve({ state: "silent", who: "a process that does not respond" });
      resolve({ state, who: `process ${pid}${host === os.hostname() ? "" : ` on ${host}`}` });
    });
  });
}
