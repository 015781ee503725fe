import { posix } from "node:path";
import { constants } from "../constants.ts";
import type { Guest } from "../guest.ts";
import { Descriptor, DescriptorTable, noteUse, resize } from "./descriptors.ts";
import { attempt, Errno, fail } from "./errors.ts";
import { isWithin } from "./mounts.ts";
import { isEntry, type Location, locate } from "./paths.ts";
import { type Directory, type Inode, type NonDirectory, sizeOf, type Volume } from "./volume.ts";
import type { Watches } from "./watches.ts";

const { O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const temporaryNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const copyBytesMax = 1_024 * 1_024;

/**
 * The system calls that take paths, for one process. They take effect immediately, and throw `Errno` in the
 * order in which Linux checks. Latency, injected errors and crashes are the caller's concern.
 */
export class FileSystem {
  readonly root: Directory;
  readonly descriptors: DescriptorTable;
  readonly watches: Watches;
  private readonly guest: Guest;
  private readonly volume: Volume;
  /** `/proc/self/fd`. */
  private readonly descriptorDirectory: Inode | undefined;
  private readonly unlinked = new WeakSet<Inode>();

  constructor(guest: Guest, volume: Volume) {
    this.guest = guest;
    this.volume = volume;
    this.root = volume.root;
    this.watches = volume.watches;
    this.watches.all.clear();
    this.descriptors = new DescriptorTable(guest, volume);
    this.descriptorDirectory = this.find("/proc/self/fd");
  }

  child(directory: Directory, name: string): Inode | undefined {
    if (directory !== this.descriptorDirectory) return this.volume.child(directory, name);
    const target = this.descriptors.find(Number(name))?.path;
    return target === undefined ? undefined : this.volume.newFile({ kind: "symlink", target }, 0o700);
  }

  /** Resolves a path that must exist. @param isAsked whether the program asks for it, and not the simulator. */
  lookUp(path: string, follows = true, isAsked = true): Location & { readonly inode: Inode } {
    const location = locate(this, this.guest.cwd, path, follows || path.endsWith("/"));
    if (isAsked && location.inode?.kind !== "directory") noteUse(this.guest, location.path, "find");
    const inode = location.inode ?? fail("ENOENT");
    if (location.wantsDirectory && inode.kind !== "directory") fail("ENOTDIR");
    return { ...location, inode };
  }

  find(path: string, follows = true): Inode | undefined {
    const found = attempt(() => this.lookUp(path, follows, false));
    return found instanceof Errno ? undefined : found.inode;
  }

  /** In sorted order. */
  list(path: string): [name: string, inode: Inode][] {
    const { inode, path: realPath } = this.lookUp(path);
    if (inode.kind !== "directory") fail("ENOTDIR");
    noteUse(this.guest, realPath, "read");
    const names =
      inode === this.descriptorDirectory
        ? this.descriptors.numbers().map(String).sort()
        : this.volume.names(inode);
    return names.map((name) => [name, this.child(inode, name) as Inode]);
  }

  linkCount(inode: Inode): number {
    if (inode.hasLinks) return this.guest.host.disk.tree.files().filter((file) => file === inode.node).length;
    if (this.unlinked.has(inode)) return 0;
    return inode.kind === "directory" ? 2 : 1;
  }

  open(path: string, flags: number, mode: number): number {
    return this.descriptors.add(() => this.openDescriptor(path, flags, mode));
  }

  mkdir(path: string, mode: number): void {
    const location = this.locate(path, false);
    if (location.inode !== undefined) fail("EEXIST");
    const directory = this.volume.newDirectory(this.masked(mode) & 0o1777, this.guest.wallMs());
    this.guest.host.disk.tree.setDirectory(location.path, directory.node);
    this.modified(location, "create");
    if (!this.isForeign(location.path)) return;
    this.volume.ownDirectories.push(location.path);
    this.guest.host.timeline.created(this.guest.host.name, location.path);
  }

  /** Also creates missing parents. @returns the first directory that it created. */
  mkdirRecursive(path: string, mode: number): string | undefined {
    const result = attempt(() => this.mkdir(path, mode));
    if (!(result instanceof Errno)) return path;
    const parent = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    if (result.code === "ENOENT" && parent !== "") {
      const first = this.mkdirRecursive(parent, mode);
      if (this.find(path)?.kind !== "directory") this.mkdir(path, mode);
      return first ?? path;
    }
    if (result.code !== "EEXIST" || this.lookUp(path).inode.kind !== "directory") throw result;
    return undefined;
  }

  /** A path that begins with `prefix` and does not exist. */
  temporaryPath(prefix: string): string {
    const pick = (): string =>
      temporaryNameCharacters.charAt(this.guest.draw() % temporaryNameCharacters.length);
    for (;;) {
      const path = prefix + Array.from({ length: 6 }, pick).join("");
      if (this.find(path, false) === undefined) return path;
    }
  }

  rmdir(path: string): void {
    const location = this.locate(path, false);
    if (!isEntry(location)) fail({ ".": "EINVAL", "..": "ENOTEMPTY" }[location.name] ?? "EBUSY");
    const inode = location.inode ?? fail("ENOENT");
    this.checkEmptyDirectory(inode);
    this.guest.host.disk.tree.setDirectory(location.path, undefined);
    this.removed(inode);
    this.modified(location, "delete");
  }

  unlink(path: string): void {
    const location = this.locate(path, false);
    const inode = location.inode ?? fail("ENOENT");
    if (inode.kind === "directory") fail("EISDIR");
    if (location.wantsDirectory) fail("ENOTDIR");
    this.completed(this.guest.host.disk.tree.remove(location.path));
    noteUse(this.guest, location.path, "delete");
    this.removed(inode);
    this.modified(location, "delete");
  }

  rename(fromPath: string, toPath: string): void {
    const from = this.locate(fromPath, false);
    const to = this.locate(toPath, false);
    if (!isEntry(from) || !isEntry(to)) fail("EBUSY");
    const inode = from.inode ?? fail("ENOENT");
    if (inode.kind !== "directory" && (from.wantsDirectory || to.wantsDirectory)) fail("ENOTDIR");
    if (inode === to.inode) return;
    if (isWithin(to.path, from.path)) fail("EINVAL");
    if (isWithin(from.path, to.path)) fail("ENOTEMPTY");
    const { tree } = this.guest.host.disk;
    if (inode.kind === "directory") {
      if (to.inode !== undefined) this.checkEmptyDirectory(to.inode);
      tree.renameDirectory(from.path, to.path);
    } else {
      if (to.inode?.kind === "directory") fail("EISDIR");
      const change = tree.rename(from.path, to.path);
      change.addsFirst = true;
      this.completed(change);
      noteUse(this.guest, from.path, "delete");
      noteUse(this.guest, to.path, to.inode === undefined ? "create" : "write");
    }
    inode.ctimeMs = this.guest.wallMs();
    this.modified(from, "delete");
    this.modified(to, "create");
    this.watches.notify(inode, "move");
    if (to.inode !== undefined) this.removed(to.inode);
  }

  link(existingPath: string, path: string): void {
    const { inode } = this.lookUp(existingPath, false);
    const location = this.vacant(path);
    if (inode.kind === "directory") fail("EPERM");
    inode.hasLinks = true;
    inode.ctimeMs = this.guest.wallMs();
    this.create(location, inode);
  }

  symlink(target: string, path: string): void {
    if (target === "") fail("ENOENT");
    this.create(
      this.vacant(path),
      this.volume.newFile({ kind: "symlink", target }, 0o777, this.guest.wallMs()),
    );
  }

  makeSocket(path: string, port: number): void {
    const socket = this.volume.newFile({ kind: "socket", port }, this.masked(0o777), this.guest.wallMs());
    this.create(this.vacant(path), socket);
  }

  /** As in libuv, the copy gets the mode of the source, and is removed if it cannot be completed. */
  copyFile(fromPath: string, toPath: string, isExclusive: boolean): void {
    const from = this.openDescriptor(fromPath, O_RDONLY, 0);
    const to = this.openDescriptor(toPath, O_WRONLY | O_CREAT | (isExclusive ? O_EXCL : 0), from.inode.mode);
    if (from.inode === to.inode) return;
    const result = attempt(() => {
      to.truncate(0);
      to.inode.mode = from.inode.mode;
      for (let at = 0; at < sizeOf(from.inode);) {
        const bytes = new Uint8Array(Math.min(copyBytesMax, sizeOf(from.inode) - at));
        const length = from.read([bytes], at);
        if (length === 0) break;
        at += to.write([bytes.subarray(0, length)], at);
      }
    });
    if (!(result instanceof Errno)) return;
    if (to.inode.kind === "file") this.unlink(toPath);
    throw result;
  }

  /** Whether a missing path suggests that the simulated machine lacks something that a real one has. */
  isForeign(path: string): boolean {
    const absolute = posix.resolve(this.guest.cwd, path);
    return !this.volume.ownDirectories.some((known) => isWithin(absolute, known));
  }

  /** Resolves a path whose entry is about to be created, removed or replaced. */
  private locate(path: string, follows: boolean): Location {
    const location = locate(this, this.guest.cwd, path, follows);
    // The entries of this directory are not on the disk, and cannot be changed.
    if (location.parent === this.descriptorDirectory && isEntry(location))
      fail(location.inode === undefined ? "ENOENT" : "EPERM");
    return location;
  }

  private openDescriptor(path: string, flags: number, mode: number): Descriptor {
    const creates = (flags & O_CREAT) !== 0;
    const isExclusive = creates && (flags & O_EXCL) !== 0;
    const follows = !isExclusive && (flags & O_NOFOLLOW) === 0;
    const location = creates ? this.locate(path, follows && !path.endsWith("/")) : this.lookUp(path, follows);
    if (creates && location.wantsDirectory && isEntry(location)) fail("EISDIR");
    let { inode } = location;
    if (inode === undefined) {
      inode = this.volume.newFile({ kind: "file" }, this.masked(mode), this.guest.wallMs());
      this.create(location, inode);
    } else if (isExclusive) fail("EEXIST");
    else if (inode.kind === "directory") {
      if ((flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC)) !== 0) fail("EISDIR");
    } else if ((flags & O_DIRECTORY) !== 0) fail("ENOTDIR");
    else if (inode.kind === "symlink") fail("ELOOP");
    else if (inode.kind === "socket") fail("ENXIO");
    else if (inode.kind === "file" && (flags & O_TRUNC) !== 0) {
      noteUse(this.guest, location.path, "write");
      resize(this.guest, this.volume, inode, 0);
    }
    return new Descriptor(this.guest, this.volume, { inode, path: location.path, flags });
  }

  private vacant(path: string): Location {
    const location = this.locate(path, false);
    if (location.inode !== undefined) fail("EEXIST");
    if (location.wantsDirectory) fail("ENOENT");
    return location;
  }

  private checkEmptyDirectory(inode: Inode): void {
    if (inode.kind !== "directory") fail("ENOTDIR");
    if (this.volume.names(inode).length > 0) fail("ENOTEMPTY");
  }

  private create(location: Location, inode: NonDirectory): void {
    this.completed(this.guest.host.disk.tree.create(location.path, inode.node));
    noteUse(this.guest, location.path, "create");
    this.modified(location, "create");
  }

  private completed(change: { stamp: number }): void {
    change.stamp = ++this.guest.host.disk.completionCount;
  }

  private removed(inode: Inode): void {
    this.unlinked.add(inode);
    inode.ctimeMs = this.guest.wallMs();
    if (inode.kind !== "directory") this.watches.notify(inode, "attribute");
    if (this.watches.all.size === 0 || this.linkCount(inode) > 0) return;
    this.watches.notify(inode, "delete");
    this.watches.notify(inode, "ignored");
  }

  private modified({ parent, name }: Location, event: "create" | "delete"): void {
    parent.mtimeMs = parent.ctimeMs = this.guest.wallMs();
    this.watches.notify(parent, event, name);
  }

  private masked(mode: number): number {
    return mode & 0o7777 & ~this.guest.process.umask();
  }
}
