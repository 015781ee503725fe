import type { SimDirectory } from "../../../sim/world/sim-directory.ts";
import type { SimFile } from "../../../sim/world/sim-file.ts";
import type { Volume } from "./volume.ts";

const phrasesMax = 3;
const pathCharsMax = 120;

interface Entry {
  readonly path: string;
  readonly file: SimFile;
  readonly isDurable: boolean;
}

/** Names what a power loss could undo now: `the contents of /srv/data.json and its directory entry`. */
export function unsyncedPhrase(volume: Volume): string | undefined {
  const entries: Entry[] = [];
  /** The durable entries whose file processes no longer see there, and whether the name is in use again. */
  const former = new Map<SimFile, { readonly path: string; readonly isReplaced: boolean }>();
  const walk = (directory: SimDirectory, prefix: string): void => {
    for (const [name, node] of directory.entries) {
      const inode = volume.inodeOf(node);
      const path = `${prefix}/${name}`;
      if (inode.kind === "directory") walk(inode.node, path);
      else if (inode.kind !== "socket")
        entries.push({ path, file: inode.node, isDurable: directory.durable.get(name) === node });
    }
    for (const [name, file] of directory.durable) {
      const now = directory.entries.get(name);
      if (now !== file && volume.inodeOf(file).kind !== "socket")
        former.set(file, { path: `${prefix}/${name}`, isReplaced: now !== undefined });
    }
  };
  walk(volume.root.node, "");

  const phrases: string[] = [];
  for (const { path, file, isDurable } of entries) {
    const from = isDurable ? undefined : former.get(file)?.path;
    if (from !== undefined) former.delete(file);
    if (!file.isDurable) {
      const entry = from === undefined ? " and its directory entry" : ` and its rename from ${short(from)}`;
      phrases.push(`the contents of ${short(path)}${isDurable ? "" : entry}`);
    } else if (from !== undefined) phrases.push(`the rename of ${short(from)} to ${short(path)}`);
    else if (!isDurable) phrases.push(`the directory entry of ${short(path)}`);
  }
  for (const { path, isReplaced } of former.values())
    if (!isReplaced) phrases.push(`the removal of ${short(path)}`);

  const more = phrases.length - phrasesMax;
  if (more > 0) phrases.splice(phrasesMax, more, `changes to ${more} more ${more === 1 ? "file" : "files"}`);
  const last = phrases.pop();
  return phrases.length === 0 ? last : `${phrases.join(", ")}, and ${last}`;
}

function short(path: string): string {
  return path.length > pathCharsMax ? `…${path.slice(-pathCharsMax)}` : path;
}
