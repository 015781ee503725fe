import { type DirectoryNode, SimDirectory } from "../../../sim/world/sim-directory.ts";
import type { SimFile } from "../../../sim/world/sim-file.ts";
import type { Host } from "../guest.ts";
import { fail } from "./errors.ts";
import { realBytes, realEntry, realNames } from "./mounts.ts";
import { Watches } from "./watches.ts";

/** The times of everything that exists before the first start. */
const initialTimeMs = Date.UTC(2020, 0, 1);
/** The user and the group that own new files. */
const owner = 1_000;

/** Changes to attributes are durable immediately. Times are in milliseconds since the Unix epoch. */
export interface Attributes {
  readonly ino: number;
  /** The permission bits. They are reported, but not enforced. */
  mode: number;
  uid: number;
  gid: number;
  atimeMs: number;
  mtimeMs: number;
  ctimeMs: number;
  readonly birthtimeMs: number;
  /** Whether it has ever had more than one name. */
  hasLinks: boolean;
}

/** Content that is not on the simulated disk. It is copied there before the first change. */
export interface Original {
  readonly size: number;
  read(offset: number, length: number): Uint8Array;
}

export type Device = "null" | "zero" | "random" | "stdin" | "stdout" | "stderr";

interface DirectoryBody {
  readonly kind: "directory";
  readonly node: SimDirectory;
  /** The real directory that shows through, and the names that were already looked up in it. */
  mount?: { readonly path: string; readonly seen: Set<string> };
  /** Reading it never fails by injection: it belongs to the system, or leads to a mount. */
  isReliable?: boolean;
}

/** Everything but a directory is a `SimFile` to the disk, so that its entry can be lost like a file's. */
type FileBody =
  | { readonly kind: "file"; original?: Original | undefined }
  | { readonly kind: "symlink"; readonly target: string }
  | { readonly kind: "socket"; readonly port: number }
  | { readonly kind: "device"; readonly device: Device };

export type Directory = Attributes & DirectoryBody;
export type NonDirectory = Attributes & FileBody & { readonly node: SimFile };
export type RegularFile = Extract<NonDirectory, { kind: "file" }>;
export type Inode = Directory | NonDirectory;

/** What a POSIX file system adds to a host's disk: inodes, and the mounted directories. It survives restarts. */
export class Volume {
  readonly host: Host;
  readonly root: Directory;
  /** Directories whose contents are up to the program. It adds those that it creates elsewhere. */
  readonly ownDirectories: string[];
  readonly watches: Watches;
  private readonly inodes = new WeakMap<DirectoryNode, Inode>();
  private inodeCount = 1;

  constructor(host: Host) {
    this.host = host;
    this.watches = new Watches(() => host.timeline.diskWriters.add(host.name));
    this.ownDirectories = [host.program.cwd, "/tmp", "/proc/self/fd", ...host.mounts];
    this.root = this.newDirectory(0o755, initialTimeMs, host.disk.tree.directory("/"));
  }

  newDirectory(
    mode: number,
    timeMs: number = initialTimeMs,
    node: SimDirectory = new SimDirectory(),
  ): Directory {
    const inode: Directory = { ...this.attributes(mode, timeMs), kind: "directory", node };
    this.inodes.set(node, inode);
    return inode;
  }

  newFile(body: FileBody, mode: number, timeMs: number = initialTimeMs): NonDirectory {
    const inode = { ...this.attributes(mode, timeMs), ...body, node: this.host.disk.newFile() };
    this.inodes.set(inode.node, inode);
    return inode;
  }

  inodeOf(node: DirectoryNode): Inode {
    return this.inodes.get(node) as Inode;
  }

  /** Adds an entry that is already durable. */
  install(directory: Directory, name: string, inode: Inode): void {
    directory.node.entries.set(name, inode.node);
    if (inode.kind !== "directory") directory.node.durable.set(name, inode.node);
  }

  child(directory: Directory, name: string): Inode | undefined {
    const { mount, node } = directory;
    // Each name is imported once, so a mounted file stays deleted.
    if (mount !== undefined && !mount.seen.has(name)) {
      mount.seen.add(name);
      const imported = node.entries.has(name) ? undefined : this.imported(`${mount.path}/${name}`);
      if (imported !== undefined) this.install(directory, name, imported);
    }
    const found = node.entries.get(name);
    return found && this.inodeOf(found);
  }

  /** The file at an absolute path, if its content is on the simulated disk. This does not read the mounts. */
  writtenFile(path: string): RegularFile | undefined {
    let node: DirectoryNode | undefined = this.root.node;
    for (const name of path.slice(1).split("/"))
      node = node instanceof SimDirectory ? node.entries.get(name) : undefined;
    const inode = node && this.inodeOf(node);
    return inode?.kind === "file" && inode.original === undefined ? inode : undefined;
  }

  /** In sorted order. */
  names(directory: Directory): string[] {
    if (directory.mount !== undefined)
      for (const name of realNames(directory.mount.path)) this.child(directory, name);
    return [...directory.node.entries.keys()].sort();
  }

  /** Moves a file's original content to the disk, where it is durable. */
  copyUp(file: RegularFile): void {
    const { original, node } = file;
    if (original === undefined) return;
    node.writeNow(0, original.read(0, original.size), 0);
    node.onSyncStarted();
    node.syncDone(0, true);
    file.original = undefined;
  }

  private imported(path: string): Inode | undefined {
    const entry = realEntry(path, this.host.mounts);
    if (entry === undefined) return undefined;
    if (entry.kind === "symlink") return this.newFile(entry, 0o777);
    if (entry.kind === "directory")
      return Object.assign(this.newDirectory(0o755), {
        mount: { path, seen: new Set<string>() },
        isReliable: true,
      });
    const read: Original["read"] = (offset, length) => realBytes(path, offset, length) ?? fail("EACCES");
    return this.newFile(
      { kind: "file", original: { size: entry.size, read } },
      entry.isExecutable ? 0o755 : 0o644,
    );
  }

  private attributes(mode: number, timeMs: number): Attributes {
    this.inodeCount += 1;
    const times = { atimeMs: timeMs, mtimeMs: timeMs, ctimeMs: timeMs, birthtimeMs: timeMs };
    return { ino: this.inodeCount, mode, uid: owner, gid: owner, ...times, hasLinks: false };
  }
}

export function sizeOf(inode: Inode): number {
  if (inode.kind === "file") return inode.original?.size ?? inode.node.length;
  if (inode.kind === "symlink") return Buffer.byteLength(inode.target);
  return inode.kind === "directory" ? 4_096 : 0;
}
