import { crc32 } from "../base/crc32.ts";
import { LogError } from "../base/errors.ts";
import { utf8 } from "../base/utf8.ts";
import type { Binding } from "../stream/binding.ts";
import { corruptBackup } from "./fault.ts";
import type { BackupFile } from "./record-file.ts";

export const manifestName = "backup.json";
const formatVersion = 1;

/** The name under which a writer commits its manifest, before it replaces `backup.json`. */
export const ownManifestName = (token: string): string => `backup-${token}.json`;
export const isManifestName = (name: string): boolean => /^backup(-[0-9a-f]{16})?\.json$/.test(name);

/** How current a backup is. */
export interface Freshness {
  /** The backup has everything that was acknowledged before this time. Undefined if no time is proven. */
  readonly asOfMs?: number | undefined;
  /** Why the source could not prove that it was current when the backup began. */
  readonly doubt?: string | undefined;
}

export interface LogContents {
  readonly kind: "log";
  readonly group: string;
  readonly node: string;
  readonly first: number;
  readonly last: number;
  /** Retained entries before `first`, of which the group had lost some or all. */
  readonly lacks?: { readonly first: number; readonly last: number };
  /** Version 0.4 did not record it. */
  readonly freshness?: Freshness;
}

/** The key-value pairs of a name server. */
export interface ValuesContents {
  readonly kind: "values";
  readonly values: number;
}

export interface NamespaceRecord {
  readonly path: string;
  readonly createdAtMs: number;
  readonly binding: Binding;
  /** The backup found it on the metadata servers. The user did not name it. */
  readonly isDiscovered?: boolean;
}

export interface LedgerContents {
  readonly kind: "ledgers";
  /** The root znode of the ledgers. */
  readonly root: string;
  readonly namespaces: readonly NamespaceRecord[];
  /** The paths of the namespaces that the user excluded. */
  readonly excluded?: readonly string[];
  /** Whether an ACL restricted access to any znode below the root or a namespace. */
  readonly isProtected: boolean;
  /** The SASL users to whom all those ACLs gave every permission. */
  readonly owners?: readonly string[] | undefined;
  /** Undefined if the backup has no ACLs, because version 0.4 wrote it. */
  readonly acls?: {
    /** Whether an ACL hid a znode from everyone but users who log in. */
    readonly needsLogin: boolean;
    /** The znodes whose ACL could not be read, or only without the hashes of its passwords. */
    readonly incomplete: number;
  };
  /** The upper half of the ids that the cluster was issuing, and how often that counter had changed. */
  readonly idCounter: number;
  readonly idChanges: number;
  /** The tokens of the restores of its metadata that an operator has accepted. */
  readonly acceptedRestores?: readonly string[] | undefined;
  readonly streams: number;
  readonly ledgers: number;
  readonly entries: number;
}

/** Describes a complete backup. Generations share the files that they have in common. */
export interface Generation {
  /** The id of the Raft group or the bookie cluster. */
  readonly cluster: string;
  /** Counts the backups to this directory. */
  readonly generation: number;
  readonly startedAtMs: number;
  readonly contents: LogContents | LedgerContents | ValuesContents;
  /** Lists the items, and through them all other files. */
  readonly catalog: BackupFile;
  /** The size of those files, and of the ones that the last attempt copied. */
  readonly bytes: number;
  readonly copiedBytes: number;
}

/** A generation is deleted only if neither rule keeps it. A missing one has its default. */
export interface Retention {
  /** Keep this many generations; at least 1. */
  readonly countMin?: number;
  /** Keep every generation that is not proven to be this old. */
  readonly ageMsMin?: number;
}

/** The newest generation, and the list of the others. It is written last, so one rename adds and expires generations. */
export interface Manifest extends Generation {
  /** Oldest first. Undefined if a version that kept only one generation wrote the manifest. */
  readonly earlier?: readonly Generation[];
  /** What the user has set. It applies to later backups too, so that a manual one does not shorten it. */
  readonly retention?: Retention;
}

/** It covers the values, so a tool may change the line endings. */
const checksumOf = (fields: object): number => crc32(utf8(JSON.stringify(fields)));

export function freshnessOf({ contents, startedAtMs }: Generation): Freshness {
  // Ledgers are read from a quorum of the metadata servers and of the bookies. Values have no other copy.
  if (contents.kind !== "log") return { asOfMs: startedAtMs };
  return contents.freshness ?? { doubt: `version 0.4 did not check whether ${contents.node} was current` };
}

/** The format of a manifest and of a note of progress. */
export function encodeChecked(value: object): Uint8Array {
  const fields = { formatVersion, ...value };
  return utf8(`${JSON.stringify({ ...fields, checksum: checksumOf(fields) }, undefined, 2)}\n`);
}

/** @throws BackupFault corrupt-backup; LogError wrong-version. */
export function decodeChecked<T>(name: string, bytes: Uint8Array): T {
  let parsed: { readonly formatVersion: unknown; readonly checksum: unknown };
  try {
    parsed = { ...JSON.parse(new TextDecoder().decode(bytes)) };
  } catch {
    throw corruptBackup(name, "is not valid JSON");
  }
  const { checksum, ...fields } = parsed;
  if (checksum !== checksumOf(fields)) throw corruptBackup(name, "fails its checksum");
  if (fields.formatVersion === formatVersion) return fields as T;
  throw new LogError(
    "wrong-version",
    `the backup has format ${fields.formatVersion}: use the version that wrote it`,
  );
}
