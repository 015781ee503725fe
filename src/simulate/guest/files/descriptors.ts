import { allZero } from "../../../sim/world/sim-file.ts";
import { constants } from "../constants.ts";
import type { Guest } from "../guest.ts";
import type { FileUse } from "../net/interceptor.ts";
import { fail } from "./errors.ts";
import { type Device, type Inode, type RegularFile, sizeOf, type Volume } from "./volume.ts";

const { O_APPEND, O_DSYNC, O_RDONLY, O_RDWR, O_SYNC, O_WRONLY } = constants;

export const descriptorsMax = 65_536;
/** Node.js itself uses the descriptors below this one. */
const firstDescriptor = 17;
const fileBytesMax = 2 ** 36;
/** Writes of this many zeros are hashed by their length: programs preallocate large files with them. */
const zeroRunBytesMin = 4_096;

/** An open file, directory or device. A `position` of undefined means the current one, which then advances. */
export class Descriptor {
  readonly inode: Inode;
  /** Its real path when it was opened. */
  readonly path: string;
  private readonly guest: Guest;
  private readonly volume: Volume;
  private readonly flags: number;
  private position = 0;

  constructor(guest: Guest, volume: Volume, opened: { inode: Inode; path: string; flags: number }) {
    this.guest = guest;
    this.volume = volume;
    this.inode = opened.inode;
    this.path = opened.path;
    this.flags = opened.flags;
  }

  /** Whether each write is also synced. */
  get syncsWrites(): boolean {
    return (this.flags & (O_SYNC | O_DSYNC)) !== 0;
  }

  private get isWritable(): boolean {
    return (this.flags & (O_WRONLY | O_RDWR)) !== 0;
  }

  /** @returns the number of bytes read. */
  read(parts: readonly Uint8Array[], position: number | undefined): number {
    const { inode } = this;
    if ((this.flags & O_WRONLY) !== 0) fail("EBADF");
    if (inode.kind === "device")
      return parts.reduce((sum, part) => sum + this.readDevice(inode.device, part), 0);
    if (inode.kind !== "file") fail("EISDIR");
    noteUse(this.guest, this.path, "read");
    const start = position ?? this.position;
    let at = start;
    for (const part of parts) {
      const length = Math.min(part.length, sizeOf(inode) - at);
      if (length <= 0) continue;
      const bytes =
        inode.original?.read(at, length) ?? this.volume.host.disk.readBack(inode.node, at, length);
      part.set(bytes);
      at += bytes.length;
    }
    if (position === undefined) this.position = at;
    return at - start;
  }

  /** @returns the number of bytes written, which is less than requested if the disk fills up. */
  write(parts: readonly Uint8Array[], position: number | undefined, syncFails = false): number {
    const { inode, guest } = this;
    const { disk } = guest.host;
    if (!this.isWritable) fail("EBADF");
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    if (inode.kind === "device" && (inode.device === "stdout" || inode.device === "stderr"))
      for (const part of parts) guest.print(inode.device, part);
    if (inode.kind !== "file" || length === 0) return length;

    noteUse(guest, this.path, (this.flags & O_APPEND) !== 0 ? "append" : "write");
    this.volume.copyUp(inode);
    const file = inode.node;
    // On Linux, O_APPEND overrides an explicit position.
    const start = (this.flags & O_APPEND) !== 0 ? file.length : (position ?? this.position);
    if (start + length > fileBytesMax) fail("EFBIG");
    const end =
      start + length > file.length ? Math.min(start + length, file.length + disk.freeBytes) : start + length;
    if (end <= start) fail("ENOSPC");
    let at = start;
    for (const part of parts) {
      const bytes = part.subarray(0, end - at);
      if (bytes.length === 0) continue;
      const isZeroRun = bytes.length >= zeroRunBytesMin && allZero(bytes, 0, bytes.length);
      guest.witness(isZeroRun ? `${bytes.length} zeros` : bytes);
      file.writeNow(at, bytes, ++disk.completionCount);
      at += bytes.length;
    }
    inode.mtimeMs = inode.ctimeMs = guest.wallMs();
    this.volume.watches.changed(inode, "modify");
    if (this.syncsWrites) {
      file.onSyncStarted();
      file.syncDone(disk.completionCount, !syncFails, start, end);
      if (syncFails) fail("EIO");
    }
    if (position === undefined) this.position = end;
    return end - start;
  }

  truncate(length: number): void {
    if (this.inode.kind !== "file" || !this.isWritable) fail("EINVAL");
    noteUse(this.guest, this.path, "write");
    resize(this.guest, this.volume, this.inode, length);
  }

  /** Starts a sync, which covers only what has completed by now. @returns the function that completes it. */
  startSync(): (fails: boolean) => void {
    const { inode } = this;
    const { disk } = this.guest.host;
    const mark = disk.completionCount;
    if (inode.kind === "file") inode.node.onSyncStarted();
    return (fails) => {
      if (inode.kind === "file") inode.node.syncDone(mark, !fails);
      else if (inode.kind !== "directory") fail("EINVAL");
      else if (!fails) disk.tree.synced(inode.node, mark);
      if (fails) fail("EIO");
    };
  }

  private readDevice(device: Device, into: Uint8Array): number {
    if (device === "zero") return into.fill(0).length;
    if (device !== "random") return 0;
    for (let i = 0, word = 0; i < into.length; i++, word >>>= 8) {
      if (i % 4 === 0) word = this.guest.draw();
      into[i] = word;
    }
    return into.length;
  }
}

export function noteUse({ host }: Guest, path: string, use: FileUse): void {
  host.interceptor?.fileUsed(host.name, path, use);
}

export function resize(guest: Guest, volume: Volume, file: RegularFile, length: number): void {
  const { disk } = guest.host;
  if (length > fileBytesMax) fail("EFBIG");
  volume.copyUp(file);
  if (length > file.node.length && length - file.node.length > disk.freeBytes) fail("ENOSPC");
  const stamp = ++disk.completionCount;
  file.node.truncate(length, stamp, stamp);
  file.mtimeMs = file.ctimeMs = guest.wallMs();
  volume.watches.changed(file, "modify");
}

/** The descriptors of one process. */
export class DescriptorTable {
  private readonly open = new Map<number, Descriptor>();
  /** No descriptor below this one is free. */
  private lowestFree = firstDescriptor;

  constructor(guest: Guest, volume: Volume) {
    (["stdin", "stdout", "stderr"] as const).forEach((device, fd) => {
      const inode = volume.newFile({ kind: "device", device }, 0o600);
      const flags = fd === 0 ? O_RDONLY : O_WRONLY;
      this.open.set(fd, new Descriptor(guest, volume, { inode, path: `/dev/${device}`, flags }));
    });
  }

  numbers(): number[] {
    return [...this.open.keys()];
  }

  find(fd: number): Descriptor | undefined {
    return this.open.get(fd);
  }

  /** Reuses the lowest free number, as POSIX requires, so a use after close reaches another file. */
  add(open: () => Descriptor): number {
    while (this.open.has(this.lowestFree)) this.lowestFree += 1;
    if (this.lowestFree >= descriptorsMax) fail("EMFILE");
    this.open.set(this.lowestFree, open());
    return this.lowestFree;
  }

  close(fd: number): void {
    if (!this.open.delete(fd)) fail("EBADF");
    if (fd >= firstDescriptor) this.lowestFree = Math.min(this.lowestFree, fd);
  }
}
