import { crc32 } from "../base/crc32.ts";
import { LogError } from "../base/errors.ts";
import { utf8 } from "../base/utf8.ts";
import type { Binding } from "../stream/binding.ts";
import { corruptBackup } from "./fault.ts";
import type { BackupFile } from "./record-file.ts";

export const manifestName = "backup.json";
const formatVersion = 1;

export interface LogContents {
  readonly kind: "log";
  readonly group: string;
  readonly node: string;
  readonly first: number;
  readonly last: number;
}

export interface LedgerContents {
  readonly kind: "ledgers";
  /** The root znode of the ledgers. */
  readonly root: string;
  readonly namespaces: readonly {
    readonly path: string;
    readonly createdAtMs: number;
    readonly binding: Binding;
  }[];
  /** Whether an ACL restricted access to any znode below the root or a namespace. */
  readonly isProtected: boolean;
  /** The SASL users to whom all those ACLs gave every permission. */
  readonly owners?: readonly string[] | undefined;
  /** The upper half of the ids that the cluster was issuing, and how often that counter had changed. */
  readonly idCounter: number;
  readonly idChanges: number;
  /** The tokens of the restores of its metadata that an operator has accepted. */
  readonly acceptedRestores?: readonly string[] | undefined;
  readonly streams: number;
  readonly ledgers: number;
  readonly entries: number;
}

/** Describes a complete backup. It is written last, and replaced atomically. */
export interface Manifest {
  /** The id of the Raft group or the bookie cluster. */
  readonly cluster: string;
  /** Counts the backups to this directory. */
  readonly generation: number;
  readonly startedAtMs: number;
  readonly contents: LogContents | LedgerContents;
  /** Lists the items, and through them all other files. */
  readonly catalog: BackupFile;
  /** The size of those files, and of the ones that this generation added. */
  readonly bytes: number;
  readonly copiedBytes: number;
}

/** It covers the values, so a tool may change the line endings. */
const checksumOf = (fields: object): number => crc32(utf8(JSON.stringify(fields)));

export function encodeManifest(manifest: Manifest): Uint8Array {
  const fields = { formatVersion, ...manifest };
  return utf8(`${JSON.stringify({ ...fields, checksum: checksumOf(fields) }, undefined, 2)}\n`);
}

/** @throws BackupFault corrupt-backup; LogError wrong-version. */
export function decodeManifest(bytes: Uint8Array): Manifest {
  let parsed: Manifest & { readonly formatVersion: unknown; readonly checksum: unknown };
  try {
    parsed = { ...JSON.parse(new TextDecoder().decode(bytes)) };
  } catch {
    throw corruptBackup(manifestName, "is not valid JSON");
  }
  const { checksum, ...fields } = parsed;
  if (checksum !== checksumOf(fields)) throw corruptBackup(manifestName, "fails its checksum");
  if (fields.formatVersion === formatVersion) return fields;
  throw new LogError(
    "wrong-version",
    `the backup has format ${fields.formatVersion}: use the version that wrote it`,
  );
}
