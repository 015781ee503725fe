/** Converts between the values of Node's file bindings and those of the simulated file system. */

import type { DiskWorld } from "../../../sim/world/disk.ts";
import { constants } from "../constants.ts";
import type { Guest } from "../guest.ts";
import { realBinding } from "../internals.ts";
import { type Inode, sizeOf } from "./volume.ts";

export type PathArgument = string | Uint8Array;
export type Encoding = BufferEncoding | "buffer" | null | undefined;

const blockBytes = 4_096;
/** The free space that a disk without a limit reports. */
const unlimitedBytes = 2 ** 38;
const ext4Magic = 0xef53;
const inodesMax = 2 ** 24;
const statFsFieldCount = realBinding<{ statFsValues: Float64Array }>("fs").statFsValues.length;

const { UV_DIRENT_FILE, UV_DIRENT_DIR, UV_DIRENT_LINK, UV_DIRENT_SOCKET, UV_DIRENT_CHAR } = realBinding<{
  fs: Record<`UV_DIRENT_${"FILE" | "DIR" | "LINK" | "SOCKET" | "CHAR"}`, number>;
}>("constants").fs;

const types: { readonly [kind in Inode["kind"]]: { readonly mode: number; readonly dirent: number } } = {
  file: { mode: constants.S_IFREG, dirent: UV_DIRENT_FILE },
  directory: { mode: constants.S_IFDIR, dirent: UV_DIRENT_DIR },
  symlink: { mode: constants.S_IFLNK, dirent: UV_DIRENT_LINK },
  socket: { mode: constants.S_IFSOCK, dirent: UV_DIRENT_SOCKET },
  device: { mode: constants.S_IFCHR, dirent: UV_DIRENT_CHAR },
};

export function direntType(inode: Inode): number {
  return types[inode.kind].dirent;
}

export function bytesOf(view: ArrayBufferView): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}

export function pathText(text: PathArgument): string {
  return typeof text === "string"
    ? text
    : Buffer.from(text.buffer, text.byteOffset, text.byteLength).toString();
}

export function encoded(guest: Guest, name: string, encoding: Encoding): string | Buffer {
  if (encoding === undefined || encoding === null || encoding === "utf8") return name;
  const bytes = guest.builtin<{ Buffer: typeof Buffer }>("buffer").Buffer.from(name);
  return encoding === "buffer" ? bytes : bytes.toString(encoding);
}

/** Anything but a non-negative integer means the current position. */
export function positionOf(position: unknown): number | undefined {
  return Number.isSafeInteger(position) && (position as number) >= 0 ? (position as number) : undefined;
}

/** Node.js leaves these checks to native code. */
export function checkInteger(guest: Guest, value: unknown, name: string, max?: number): number {
  type Validators = { validateInt32(value: unknown, name: string, min: number, max?: number): void };
  guest.builtin<Validators>("internal/validators").validateInt32(value, name, 0, max);
  return value as number;
}

/** In the order of Node's `getStatsFromBinding`. */
export function statFields(inode: Inode, links: number): number[] {
  const size = sizeOf(inode);
  const blocks = Math.ceil(size / blockBytes) * (blockBytes / 512);
  const mode = types[inode.kind].mode | inode.mode;
  const fields = [1, mode, links, inode.uid, inode.gid, 0, blockBytes, inode.ino, size, blocks];
  for (const ms of [inode.atimeMs, inode.mtimeMs, inode.ctimeMs, inode.birthtimeMs]) {
    const seconds = Math.floor(ms / 1_000);
    fields.push(seconds, Math.round((ms - seconds * 1_000) * 1_000) * 1_000);
  }
  return fields;
}

/** In the order of Node's `getStatFsFromBinding`. Newer versions have the fragment size after the block size. */
export function statFsFields(disk: DiskWorld): number[] {
  const free = Math.floor(Math.min(disk.freeBytes, unlimitedBytes) / blockBytes);
  const blocks = free + Math.ceil(disk.used / blockBytes);
  const sizes = statFsFieldCount > 7 ? [blockBytes, blockBytes] : [blockBytes];
  return [ext4Magic, ...sizes, blocks, free, free, inodesMax, inodesMax];
}

export function numberArray(fields: readonly number[], isBigInt: boolean): Float64Array | BigInt64Array {
  return isBigInt ? BigInt64Array.from(fields, BigInt) : Float64Array.from(fields);
}
