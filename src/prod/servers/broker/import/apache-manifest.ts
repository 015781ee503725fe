import * as fs from "node:fs";
import { readFile } from "node:fs/promises";
import * as path from "node:path";
import { LogError } from "../../../../core/base/errors.ts";
import type { NamedGroup } from "../../../../core/broker/consume/group-settings.ts";
import { replaceFile } from "../../../../core/io/replace-file.ts";
import { FileDisk } from "../../../platform/ports/disk.ts";
import { promisedTask } from "../../../platform/process/promised.ts";
import { Turns } from "../../../platform/process/turn.ts";

/** One file of the legacy commit log, as it was at import. */
export interface ImportedFile {
  readonly start: number;
  readonly bytes: number;
  readonly isDledger: boolean;
  /** The digest of its messages. */
  readonly digest: string;
  /** When its newest message was stored. */
  readonly newestAt: number;
}

/** Stored next to the group's log once a legacy commit log has been imported. */
export interface Manifest {
  readonly version: 1;
  /** Copies with the same digest are identical, including all state derived from them. */
  readonly digest: string;
  readonly files: readonly ImportedFile[];
  /** The files before this offset have expired. */
  readonly keptFrom: number;
  /** Not part of the digest, and absent in earlier versions. The first leader replicates its own copy. */
  readonly groups?: readonly NamedGroup[];
}

/** Holds the manifest and the imported state, beside the group's log. */
export const legacyDirectory = "old";
const name = "manifest.json";

export async function readManifest(directory: string): Promise<Manifest | undefined> {
  const file = path.join(directory, name);
  if (!fs.existsSync(file)) return undefined;
  try {
    const manifest = JSON.parse(await readFile(file, "utf8")) as Manifest;
    if (manifest.version !== 1) throw new Error(`it has version ${manifest.version}`);
    return manifest;
  } catch (cause) {
    throw new LogError("damaged", `cannot read ${file}: ${(cause as Error).message}`, {
      retry: "never",
      cause,
    });
  }
}

export async function writeManifest(directory: string, manifest: Manifest): Promise<void> {
  await writeDurably(directory, name, [new TextEncoder().encode(JSON.stringify(manifest))]);
}

/** Writes a file atomically and durably. */
export async function writeDurably(
  directory: string,
  name: string,
  parts: readonly Uint8Array[],
): Promise<void> {
  const disk = new FileDisk(path.dirname(directory), new Turns());
  await promisedTask(replaceFile(disk, path.basename(directory), name, Buffer.concat(parts)));
}
