import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import type { Decoder } from "./decoder.ts";
import { frameDecoders } from "./frame-decoders.ts";
import { storageDecoders } from "./storage-decoders.ts";
import { textDecoders } from "./text-decoders.ts";
import { zookeeperDecoders } from "./zookeeper-decoders.ts";

/** Every decoder of external input. */
export function allDecoders(folder: string): readonly Decoder[] {
  return [...storageDecoders, ...frameDecoders, ...textDecoders(folder), ...zookeeperDecoders];
}

/** A folder for the files that decoders read, on a memory file system if one exists. */
export function scratchFolder(): string {
  const parent = fs.existsSync("/dev/shm") ? "/dev/shm" : os.tmpdir();
  return fs.mkdtempSync(path.join(parent, "quorumlog-fuzz-"));
}
