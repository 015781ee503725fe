/**
 * Everything that differs between Linux, macOS and Windows. No other source file reads `process.platform`.
 * Other Unix systems are treated as macOS is. Sources: libuv's fs.rst, signal.rst and win/fs.c.
 */
import { type ChildProcess, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";

const isLinux = (): boolean => process.platform === "linux";
const isWindows = (): boolean => process.platform === "win32";

/** Empty if the program cannot run. */
function programOutput(program: string, ...args: string[]): string {
  return spawnSync(program, args, { encoding: "utf8", maxBuffer: 2 ** 26 }).stdout?.trim() ?? "";
}

/** Empty if the file cannot be read: its process has exited or is hidden, or /proc is not mounted. */
function readProc(name: string): string {
  try {
    return fs.readFileSync(`/proc/${name}`, "utf8");
  } catch {
    return "";
  }
}

// Paths

/** Puts all drives below one root: `C:\a` becomes `/C:/a`, and `\\host\share` becomes `/UNC/host/share`. */
export function posixPath(native: string): string {
  if (!isWindows()) return native;
  return native
    .replace(/^\\\\\?\\/, "/")
    .replace(/^\\\\/, "/UNC/")
    .replace(/^(?=[a-z]:)/i, "/")
    .replaceAll("\\", "/");
}

/** The inverse of `posixPath` for an absolute path. Any other text is returned unchanged. */
export function nativePath(posix: string): string {
  if (!isWindows() || !/^\/([a-zA-Z]:|UNC\/)/.test(posix)) return posix;
  return posix
    .replace(/^\/(.:)\/?/, "$1/")
    .replace(/^\/UNC/, "/")
    .replaceAll("/", "\\");
}

/**
 * The same text for every name of a file, which need not exist yet. It is only for comparisons: the default
 * file systems of macOS and Windows ignore case.
 */
export function canonicalPath(file: string): string {
  const existing = nearestExisting(file);
  const real = fs.existsSync(existing) ? fs.realpathSync(existing) : existing;
  const whole = path.join(real, path.relative(existing, file));
  return isLinux() ? whole : whole.normalize().toLowerCase();
}

/** The file itself, or else its nearest ancestor that exists. */
function nearestExisting(file: string): string {
  let existing = path.resolve(file);
  while (!fs.existsSync(existing) && path.dirname(existing) !== existing) existing = path.dirname(existing);
  return existing;
}

/** The directories that the system may empty. */
export function temporaryDirectories(): readonly string[] {
  return [os.tmpdir(), ...(isWindows() ? [] : ["/tmp", "/var/tmp"])];
}

/** In a properties file a backslash begins an escape. On Windows, a value such as `C:\data` is taken literally. */
export function escapeDrivePaths(properties: string): string {
  if (!isWindows()) return properties;
  return properties.replace(/(?<==[ \t]*)[a-z]:\\(?!\\).*/gi, (value) => value.replaceAll("\\", "\\\\"));
}

/** The limit of macOS; that of Linux is 107. Some versions of Node.js truncate a longer path silently. */
const socketPathBytesMax = 103;

/** Calls `use` with a path to `directory/name` that is short enough for a Unix socket. */
export async function withSocketPath<T>(
  directory: string,
  name: string,
  use: (short: string) => Promise<T>,
): Promise<T> {
  if (isLinux() && fs.existsSync("/proc/self/fd")) {
    const opened = await fs.promises.open(directory, "r");
    return await use(`/proc/self/fd/${opened.fd}/${name}`).finally(() => opened.close());
  }
  const fits = (parent: string): boolean => Buffer.byteLength(path.join(parent, name)) <= socketPathBytesMax;
  if (fits(directory)) return await use(path.join(directory, name));
  const temporary = fits(`${os.tmpdir()}/ql-XXXXXX/d`) ? os.tmpdir() : "/tmp";
  const link = path.join(await fs.promises.mkdtemp(`${temporary}/ql-`), "d");
  try {
    await fs.promises.symlink(path.resolve(directory), link);
    return await use(path.join(link, name)).finally(() => fs.promises.unlink(link));
  } finally {
    await fs.promises.rmdir(path.dirname(link));
  }
}

// Durability

/** Windows flushes only a handle that was opened for writing. */
export function directorySyncMode(): "r" | "r+" {
  return isWindows() ? "r+" : "r";
}

/** On Windows, shares and protected folders do not let a program flush a directory. */
export function isDirectorySyncUnsupported({ code = "" }: NodeJS.ErrnoException): boolean {
  return isWindows() && ["EPERM", "EISDIR", "EINVAL", "ENOTSUP"].includes(code);
}

/** Undefined where O_DSYNC may be weaker than Node's fdatasync, which on macOS also flushes the drive's cache. */
export function syncedWriteFlag(): number | undefined {
  return isLinux() ? fs.constants.O_DSYNC : undefined;
}

/** About eight seconds in all. */
const busyRetriesMax = 13;

/**
 * Windows cannot replace a file that is open, nor rename or remove one that a virus scanner is reading.
 * @returns how long to wait before the next attempt; undefined if the error is final.
 */
export function busyRetryMs({ code = "" }: NodeJS.ErrnoException, retries: number): number | undefined {
  const isBusy = isWindows() && ["EPERM", "EBUSY", "EACCES"].includes(code);
  return isBusy && retries < busyRetriesMax ? 2 ** retries : undefined;
}

// Locks

/** On Windows, Node.js has named pipes instead, which are not in the file system. */
export function hasSocketFiles(): boolean {
  return !isWindows();
}

/** Node.js passes these flags on, but has no constants for them. */
const windowsFlags = { exclusive: 0x1000_0000, deleteOnClose: 0x40 };
const macosExclusiveLock = 0x20;

/**
 * Takes the kernel's own lock, which ends when the handle is closed or the process exits. On Windows, that is
 * the file `name`, opened without sharing. On macOS, it is an flock on the directory.
 * @returns undefined where Node.js cannot take such a lock.
 */
export async function tryKernelLock(
  directory: string,
  name: string,
): Promise<fs.promises.FileHandle | "busy" | undefined> {
  const { O_CREAT, O_RDWR, O_NONBLOCK } = fs.constants;
  const { exclusive, deleteOnClose } = windowsFlags;
  try {
    if (process.platform === "darwin")
      return await fs.promises.open(directory, macosExclusiveLock | O_NONBLOCK);
    if (!isWindows()) return undefined;
    return await fs.promises.open(path.join(directory, name), O_CREAT | O_RDWR | exclusive | deleteOnClose);
  } catch (error) {
    const { code, errno } = error as NodeJS.ErrnoException;
    if (code === "EBUSY" || code === "EAGAIN") return "busy";
    if (code === "ENOTSUP" || errno === -os.constants.errno.EOPNOTSUPP) return undefined;
    throw error;
  }
}

/** The types that statfs(2) reports on Linux. */
const localFileSystems = {
  bcachefs: 0xca45_1a4e,
  btrfs: 0x9123_683e,
  ecryptfs: 0xf15f,
  ext: 0xef53,
  f2fs: 0xf2f5_2010,
  jfs: 0x3153_464a,
  overlay: 0x794c_7630,
  ramfs: 0x8584_58f6,
  tmpfs: 0x0102_1994,
  xfs: 0x5846_5342,
  zfs: 0x2fc1_2fc1,
};

/** False for any file system that is not known to be local. The types of macOS have no fixed numbers. */
export async function isLocalFileSystem(directory: string): Promise<boolean> {
  const { type } = await fs.promises.statfs(directory);
  if (isLinux()) return Object.values(localFileSystems).includes(type);
  return type === (await fs.promises.statfs("/")).type;
}

/** Whether a file, which need not exist yet, is on a file system in memory. Only Linux reports that. */
export function isInMemory(file: string): boolean {
  const { tmpfs, ramfs } = localFileSystems;
  return isLinux() && [tmpfs, ramfs].includes(fs.statfsSync(nearestExisting(file)).type);
}

/** Identifies this run of the kernel, and is the same in all its containers. Empty if it is unknown. */
export function bootId(): string {
  if (isLinux()) return readProc("sys/kernel/random/boot_id").trim();
  return programOutput("/usr/sbin/sysctl", "-n", "kern.bootsessionuuid");
}

// File descriptors

let inheritedLimit: string | undefined;

/**
 * The limit on open files and sockets; Infinity if there is none or it is unknown. Node.js raises the soft
 * limit, 256 on macOS, to the hard one when it starts.
 */
export function descriptorsMax(): number {
  if (isWindows()) return Number.POSITIVE_INFINITY;
  if (!isLinux()) inheritedLimit ??= programOutput("/bin/sh", "-c", "ulimit -n");
  const limit = isLinux() ? /^Max open files\s+(\d+)/m.exec(readProc("self/limits"))?.[1] : inheritedLimit;
  return Number(limit) || Number.POSITIVE_INFINITY;
}

/** It has an entry for each open descriptor. On Windows, it does not exist. */
export function descriptorDirectory(): string {
  return isLinux() ? "/proc/self/fd" : "/dev/fd";
}

// Processes

/** What a server receives from its parent instead of SIGTERM. */
export const stopMessage = "quorumlog:stop";

/** Asks a server to stop gracefully. On Windows, any signal would kill it at once. */
export function requestStop(server: ChildProcess): void {
  if (isWindows() && server.connected) server.send(stopMessage, () => undefined);
  else server.kill("SIGTERM");
}

/** Windows has neither SIGUSR1 nor SIGUSR2, and its SIGHUP always means that the console is closing. */
export function hasRotateSignals(): boolean {
  return !isWindows();
}

/** Whether a process has fully exited and released its ports and files. Its environment disappears earlier. */
export function hasExited(pid: number): boolean {
  try {
    process.kill(pid, 0);
    if (!isLinux()) return false;
    // A zombie keeps its pid until it is reaped, which may never happen in a container.
    const ended = /\) [ZX] /.test(fs.readFileSync(`/proc/${pid}/stat`, "utf8"));
    return ended && fs.readdirSync(`/proc/${pid}/task`).length === 1;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "EPERM";
  }
}

/**
 * Whether a running process has `NAME=value` in its environment.
 * @param isTrusted decides by the user id, if the environment is hidden because it is another user's.
 */
export function hasVariable(pid: number, assignment: string, isTrusted: (uid: number) => boolean): boolean {
  if (!isLinux())
    return ` ${programOutput("ps", "eww", "-o", "command=", "-p", `${pid}`)} `.includes(` ${assignment} `);
  try {
    return fs.readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").includes(assignment);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES" && isTrusted(fs.statSync(`/proc/${pid}`).uid);
  }
}

/** The command line of each process that the caller can see. Slim Linux images have no `ps`. */
export function commandLines(): readonly (readonly [pid: number, line: string])[] {
  if (!isLinux())
    return [...programOutput("ps", "-ewwo", "pid,args").matchAll(/^ *(\d+) +(.*)$/gm)].map(
      ([, pid, line]) => [Number(pid), `${line} `],
    );
  const pids = fs.readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.map((pid) => [Number(pid), readProc(`${pid}/cmdline`).replaceAll("\0", " ")]);
}

// Commands that we print for the user to type. On Windows, they are for PowerShell.

/** Whether the user can run the scripts in `bin`. */
export function hasPosixShell(): boolean {
  return !isWindows();
}

/** Quotes text for a shell. On Windows it prefers double quotes, which cmd.exe accepts too. */
export function quoted(text: string): string {
  if (!isWindows()) return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
  if (/^[\w./\\:+=-]+$/.test(text)) return text;
  return /["`]|\$./.test(text) ? `'${text.replaceAll("'", "''")}'` : `"${text}"`;
}

/** Sets a variable for the rest of the shell's session. */
export function exportCommand(name: string, value: string): string {
  return isWindows() ? `$env:${name}='${value.replaceAll("'", "''")}'` : `export ${name}=${quoted(value)}`;
}

/** Sets a variable for one command. */
export function withVariable(name: string, value: string, command: string): string {
  if (isWindows()) return `${exportCommand(name, value)}; ${command}; $env:${name}=$null`;
  return `${name}=${quoted(value)} ${command}`;
}

export function killCommand(pid: number | string): string {
  return isWindows() ? `taskkill /f /pid ${pid}` : `kill -9 ${pid}`;
}
