import * as fs from "node:fs";
import * as path from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

/** A file without its blocks of zeros: log segments are preallocated, and most of each is empty. */
interface SparseFile {
  readonly size: number;
  /** Offset and base64 contents. */
  readonly blocks: readonly (readonly [number, string])[];
}

/** By relative path; null is a directory. */
type Archive = Record<string, SparseFile | null>;

const blockBytes = 4_096;
const zeros = Buffer.alloc(blockBytes);

/** Archives the directories and regular files below `root` whose top-level name is in `names`. */
export function pack(root: string, names: readonly string[]): Buffer {
  const archive: Archive = {};
  for (const name of fs.readdirSync(root, { recursive: true, encoding: "utf8" }).sort()) {
    if (!names.includes(name.split(path.sep)[0] ?? "")) continue;
    const stat = fs.lstatSync(path.join(root, name));
    if (stat.isDirectory()) archive[name] = null;
    else if (stat.isFile()) archive[name] = sparse(fs.readFileSync(path.join(root, name)));
  }
  return gzipSync(JSON.stringify(archive), { level: 9 });
}

function sparse(bytes: Buffer): SparseFile {
  const blocks: [number, string][] = [];
  for (let at = 0; at < bytes.length; at += blockBytes) {
    const block = bytes.subarray(at, at + blockBytes);
    if (!block.equals(zeros.subarray(0, block.length))) blocks.push([at, block.toString("base64")]);
  }
  return { size: bytes.length, blocks };
}

const archiveOf = (packed: Buffer): Archive => JSON.parse(gunzipSync(packed).toString());

export function unpack(packed: Buffer, root: string): void {
  for (const [name, file] of Object.entries(archiveOf(packed))) {
    const target = path.join(root, name);
    if (file === null) {
      fs.mkdirSync(target, { recursive: true, mode: 0o700 });
      continue;
    }
    const descriptor = fs.openSync(target, "wx", 0o600);
    fs.ftruncateSync(descriptor, file.size);
    for (const [at, text] of file.blocks) {
      const block = Buffer.from(text, "base64");
      fs.writeSync(descriptor, block, 0, block.length, at);
    }
    fs.closeSync(descriptor);
  }
}

/** The archived files that contain `text`. */
export function filesContaining(packed: Buffer, text: string): string[] {
  return Object.entries(archiveOf(packed))
    .filter(([, file]) =>
      Buffer.concat((file?.blocks ?? []).map(([, block]) => Buffer.from(block, "base64"))).includes(text),
    )
    .map(([name]) => name);
}
