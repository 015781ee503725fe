/** Path resolution, with the rules and errors of Linux: see path_resolution(7). */
import { fail } from "./errors.ts";
import type { Directory, Inode } from "./volume.ts";

const nameBytesMax = 255;
const pathBytesMax = 4_095;
const symlinksMax = 40;

export interface Namespace {
  readonly root: Directory;
  child(directory: Directory, name: string): Inode | undefined;
}

/** The entry that a path refers to, which may not exist yet. */
export interface Location {
  readonly parent: Directory;
  /** The last component. It is `.`, `..` or, for the root, empty if the path does not end in an entry. */
  readonly name: string;
  readonly inode: Inode | undefined;
  /** Absolute, without symbolic links, `.` or `..`. */
  readonly path: string;
  /** The path ends in a slash. */
  readonly wantsDirectory: boolean;
}

/** @param follows whether a symbolic link in the last component is followed. */
export function locate(namespace: Namespace, cwd: string, path: string, follows: boolean): Location {
  if (path === "") fail("ENOENT");
  if (isLonger(path, pathBytesMax)) fail("ENAMETOOLONG");
  const remaining = reversedNames(path.startsWith("/") ? path : `${cwd}/${path}`);
  const ancestors: { readonly directory: Directory; readonly path: string }[] = [];
  const root = { directory: namespace.root, path: "" };
  let at = root;
  let wantsDirectory = path.endsWith("/");
  let symlinks = 0;
  let last = "";
  for (let name = remaining.pop(); name !== undefined; name = remaining.pop()) {
    last = name;
    if (name === "..") at = ancestors.pop() ?? root;
    if (name === "." || name === "..") continue;
    if (isLonger(name, nameBytesMax)) fail("ENAMETOOLONG");
    const inode = namespace.child(at.directory, name);
    const isLast = remaining.length === 0;
    if (inode?.kind === "symlink" && (follows || !isLast)) {
      if (++symlinks > symlinksMax) fail("ELOOP");
      if (isLast && inode.target.endsWith("/")) wantsDirectory = true;
      if (inode.target.startsWith("/")) [at, ancestors.length] = [root, 0];
      remaining.push(...reversedNames(inode.target));
      last = "";
      continue;
    }
    if (isLast) return { parent: at.directory, name, inode, path: `${at.path}/${name}`, wantsDirectory };
    if (inode?.kind !== "directory") fail(inode === undefined ? "ENOENT" : "ENOTDIR");
    ancestors.push(at);
    at = { directory: inode, path: `${at.path}/${name}` };
  }
  return { parent: at.directory, name: last, inode: at.directory, path: at.path || "/", wantsDirectory };
}

/** Whether the location is an entry of its parent, which can be removed or replaced. */
export function isEntry({ name }: Location): boolean {
  return name !== "" && name !== "." && name !== "..";
}

function reversedNames(path: string): string[] {
  return path
    .split("/")
    .filter((name) => name !== "")
    .reverse();
}

function isLonger(text: string, bytes: number): boolean {
  return text.length * 3 > bytes && Buffer.byteLength(text) > bytes;
}
