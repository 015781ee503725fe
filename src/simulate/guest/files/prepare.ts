/** What is on a host's disk before its first start. */
import { posix } from "node:path";
import type { SimDirectory } from "../../../sim/world/sim-directory.ts";
import type { Host } from "../guest.ts";
import { descriptorsMax } from "./descriptors.ts";
import { locate } from "./paths.ts";
import { type Device, type Directory, type Inode, type NonDirectory, Volume } from "./volume.ts";

const devices: Readonly<Record<string, Device>> = {
  "/dev/null": "null",
  "/dev/zero": "zero",
  "/dev/random": "random",
  "/dev/urandom": "random",
  "/dev/stdin": "stdin",
  "/dev/stdout": "stdout",
  "/dev/stderr": "stderr",
  "/proc/self/coredump_filter": "null",
};

const limits = `Limit                     Soft Limit           Hard Limit           Units
Max open files            ${descriptorsMax}                ${descriptorsMax}                files
`;

/** By root directory, which a wipe replaces. */
const volumes = new WeakMap<SimDirectory, Volume>();

/** Prepares the disk if it is new or was wiped. */
export function volumeOf(host: Host): Volume {
  const root = host.disk.tree.directory("/");
  return volumes.getOrInsertComputed(root, () => prepare(host));
}

function prepare(host: Host): Volume {
  const volume = new Volume(host);
  const put = (path: string, inode: Inode, isReliable: boolean): void => {
    const parent = makeDirectories(volume, posix.dirname(path), isReliable);
    if (volume.child(parent, posix.basename(path))?.kind === "directory")
      throw new Error(`Cannot create the file ${path} on ${host.name}: it is a directory.`);
    volume.install(parent, posix.basename(path), inode);
  };

  volume.root.isReliable = true;
  makeDirectories(volume, "/tmp", false).mode = 0o1777;
  makeDirectories(volume, "/proc/self/fd", true);
  put("/dev/fd", volume.newFile({ kind: "symlink", target: "/proc/self/fd" }, 0o777), true);
  for (const [path, device] of Object.entries(devices))
    put(path, volume.newFile({ kind: "device", device }, 0o666), true);
  const addresses = [...host.peers].map(([name, { ip }]) => `${ip}\t${name}\n`).join("");
  put("/etc/hosts", fileWith(volume, `127.0.0.1\tlocalhost\n${addresses}`), true);
  put("/etc/hostname", fileWith(volume, `${host.name}\n`), true);
  put("/proc/self/limits", fileWith(volume, limits), true);

  for (const path of host.mounts) makeDirectories(volume, path, true).mount ??= { path, seen: new Set() };
  const { cwd, files } = host.program;
  makeDirectories(volume, cwd, false);
  for (const [path, content] of Object.entries(files)) {
    const file = fileWith(volume, content);
    if (file.kind === "file") volume.copyUp(file);
    put(posix.resolve(cwd, path), file, false);
  }
  return volume;
}

function fileWith(volume: Volume, content: string | Uint8Array): NonDirectory {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  const read = (offset: number, length: number): Uint8Array => bytes.subarray(offset, offset + length);
  return volume.newFile({ kind: "file", original: { size: bytes.length, read } }, 0o644);
}

function makeDirectories(volume: Volume, path: string, isReliable: boolean): Directory {
  if (path === "/") return volume.root;
  makeDirectories(volume, posix.dirname(path), isReliable);
  const { parent, name, inode = volume.newDirectory(0o755) } = locate(volume, "/", path, true);
  if (inode.kind !== "directory")
    throw new Error(`Cannot create the directory ${path} on ${volume.host.name}: it is a file.`);
  if (name !== "") volume.install(parent, name, inode);
  if (isReliable) inode.isReliable = true;
  return inode;
}
