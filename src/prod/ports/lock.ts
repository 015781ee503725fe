import { randomBytes } from "node:crypto";
import * as fs from "node:fs/promises";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { DiskFault } from "../../core/io/disk.ts";

/** How long a killed holder may take to release the lock, while its last writes are still in the kernel. */
const releaseMsMax = 3_000;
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
  const giveUpAt = performance.now() + releaseMsMax;
  for (;;) {
    const claim = await Claim.make(directory);
    try {
      if (await claim.tryAcquire(giveUpAt)) return claim;
    } catch (error) {
      await claim.release();
      throw error;
    }
    await claim.release();
    await pause(retryMs);
  }
}

/** A process with a socket in the directory. One that does not respond may be exiting or suspended. */
interface Contender {
  readonly name: string;
  readonly state: "asks" | "holds" | "silent";
  /** A description for messages, such as `process 17`. */
  readonly who: string;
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
  async tryAcquire(giveUpAt: number): Promise<boolean> {
    for (;;) {
      const others = await this.others();
      if (others.length === 0) {
        this.state = "holds";
        return true;
      }
      const holder = others.find(({ state }) => state === "holds");
      if (holder !== undefined || performance.now() >= giveUpAt) {
        const { who } = holder ?? (others[0] as Contender);
        throw new DiskFault("locked", `${this.directory} is in use by ${who}`);
      }
      if (others.some(({ name, state }) => state === "asks" && name < this.name)) return false;
      await pause(retryMs);
    }
  }

  /** The live contenders. Removes the sockets of dead ones. */
  private async others(): Promise<Contender[]> {
    const others: Contender[] = [];
    for await (const [name, other] of probeAll(this.directory, this.name)) {
      if (other === undefined) await fs.rm(path.join(this.directory, name), { force: true });
      else others.push({ name, ...other });
    }
    return others;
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
