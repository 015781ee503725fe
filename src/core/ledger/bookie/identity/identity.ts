import { assert } from "../../../base/assert.ts";
import { LogError } from "../../../base/errors.ts";
import { type Task, wait } from "../../../base/task.ts";
import { readCurrent } from "../../../io/current-metadata.ts";
import type { Disk } from "../../../io/disk.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  type MetadataOperation,
  type MetadataResult,
  type Znode,
  type ZnodeStat,
} from "../../../io/metadata.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { readWholeFile } from "../../../io/small-file.ts";
import { identityName } from "../../../storage/format/identity.ts";
import { readInstanceId } from "../../metadata/cluster.ts";
import { type Cookie, decodeCookie, encodeCookie } from "../../metadata/cookie.ts";
import { createBelow, ensureNode } from "../../metadata/ledger-ids.ts";
import type { BookieId } from "../../metadata/ledger-metadata.ts";
import { bookieIds } from "../../metadata/registration.ts";
import { ledgerFiles, replaceDiskRemedy } from "./directories.ts";
import type { Limbo } from "./limbo.ts";
import { isReplaced, readEvidence, replacedDisk, whyUnknown } from "./metadata-verdict.ts";
import { WatermarkFile } from "./watermark.ts";

export interface BookieIdentity {
  readonly id: BookieId;
  readonly root: string;
  /** The directories as the operator configured them. The cookie records these names. */
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
}

interface IdentityPorts {
  readonly disk: Disk;
  readonly metadata: Metadata;
}

/** What ties a bookie's directory to its cluster. */
export interface Enrolment {
  readonly instanceId: string;
  /** The zxid that created the cluster's copy of the cookie. */
  readonly born: bigint;
}

/** The content of the file `born`, which early versions did not write. */
type Born = Uint8Array | undefined;

/**
 * What a bookie's directories show when it starts. docs/internals/ledgers.md has the transitions.
 * - `empty`: they are new or erased, or their first rejoin was interrupted.
 * - `salvaged`: they have served before, and may have lost data since.
 * - `incomplete`: only one of the two is in use, so a volume may not be mounted.
 * - `enrolled`: they have served before, and lack nothing.
 */
type Directories =
  | { readonly state: "empty" | "incomplete" }
  | { readonly state: "salvaged" | "enrolled"; readonly instanceId: string; readonly born: Born };

function* classify(
  disk: Disk,
  directory: string,
  identity: BookieIdentity,
  hasJournal: boolean,
  limbo: Limbo,
): Task<Directories> {
  const read = (file: string): Task<Uint8Array | undefined> => readWholeFile(disk, `${directory}/${file}`);
  const own = yield* read(ledgerFiles.cookie);
  const instanceId = own && (ownCookie(own, identity).instanceId ?? "");
  const isRejoining = !(yield* limbo.load());
  const born = yield* read(ledgerFiles.born);
  if (instanceId === undefined) return { state: isRejoining || !hasJournal ? "empty" : "incomplete" };
  if (!isRejoining)
    return { state: hasJournal || born === undefined ? "enrolled" : "incomplete", instanceId, born };
  const hasServed = born !== undefined || (yield* read(ledgerFiles.watermark)) !== undefined;
  return hasServed ? { state: "salvaged", instanceId, born } : { state: "empty" };
}

/**
 * Checks that the directories belong to this bookie. From the first start on, the directory and the cluster
 * hold the same cookie. Without this check, a bookie with an empty disk would report lost entries as "no such
 * entry", and recovery would believe it.
 * @returns undefined if the disk is empty or was salvaged. The bookie then serves only after `finishRejoin`, even if it is
 * new.
 * @throws LogError wrong-directory, wrong-cluster.
 */
export function* checkIdentity(
  ports: IdentityPorts,
  directory: string,
  identity: BookieIdentity,
  { hasJournal, limbo }: { readonly hasJournal: boolean; readonly limbo: Limbo },
): Task<Enrolment | undefined> {
  const { disk, metadata } = ports;
  const { id, root } = identity;
  const found = yield* classify(disk, directory, identity, hasJournal, limbo);
  if (found.state === "incomplete") {
    const missing = hasJournal
      ? `ledger directory ${identity.ledgerDirectory}`
      : `journal directory ${identity.journalDirectory}`;
    const text = `the ${missing} of bookie ${id} is empty or lacks its file "${hasJournal ? ledgerFiles.cookie : identityName}", but its other directory is in use. Mount the volume, or correct the setting`;
    throw new LogError("wrong-directory", `${text}. ${replaceDiskRemedy}`);
  }
  if (found.state === "enrolled" || found.state === "salvaged") {
    const { instanceId, born } = found;
    const evidence = yield* readEvidence(metadata, root, id);
    const unknown = whyUnknown({ id, root, instanceId }, evidence);
    const known = evidence.cookie;
    if (unknown !== undefined || known === undefined) throw new LogError("wrong-cluster", unknown ?? "");
    if (found.state === "enrolled")
      return { instanceId, born: yield* checkCookieZxid(ports, directory, identity, { born, known }) };
    yield* checkBeforeRejoin(new WatermarkFile(disk, directory), id, known);
  }
  const bytes = cookieFor(identity, yield* instanceOf(metadata, root));
  // Write the marker first: a cookie without it would look like a bookie that has lost nothing.
  yield* limbo.beginRejoin();
  yield* replaceFile(disk, directory, ledgerFiles.cookie, bytes);
  return undefined;
}

/** @throws LogError wrong-directory, damaged. */
function ownCookie(
  bytes: Uint8Array,
  { id, ledgerDirectory }: Pick<BookieIdentity, "id" | "ledgerDirectory">,
): Cookie {
  let cookie: Cookie;
  try {
    cookie = decodeCookie(bytes);
  } catch (cause) {
    const text = `${ledgerDirectory}/${ledgerFiles.cookie} is corrupt (the znode cookies/${id} holds a copy)`;
    throw new LogError("damaged", text, { retry: "never", cause });
  }
  if (cookie.bookieHost !== id)
    throw new LogError(
      "wrong-directory",
      `the directory belongs to bookie ${cookie.bookieHost}, not ${id}. If that bookie has moved here, set bookieId=${cookie.bookieHost}`,
    );
  return cookie;
}

/**
 * Recreates the cookie of a bookie that may have lost data, which marks it as newer than all existing ledgers.
 */
export function* finishRejoin(
  ports: IdentityPorts,
  directory: string,
  identity: BookieIdentity,
): Task<Enrolment> {
  const { disk, metadata } = ports;
  const { id, root } = identity;
  const instanceId = yield* instanceOf(metadata, root);
  const bytes = cookieFor(identity, instanceId);
  yield* replaceFile(disk, directory, ledgerFiles.cookie, bytes);
  const path = `${root}/cookies/${id}`;
  yield* ensureNode(metadata, root, "cookies");
  const exists = (yield* wait<ZnodeStat | undefined>((done) => metadata.exists(path, done))) !== undefined;
  const operations: readonly MetadataOperation[] = [
    ...(exists ? [{ type: "remove" as const, path, version: anyVersion }] : []),
    { type: "create", path, data: bytes, kind: "persistent" },
    // Older versions, which do not record the cookie's zxid, never modify a cookie. `checkCookieZxid` uses this
    // write to distinguish their disks from ours.
    { type: "set", path, data: bytes, version: anyVersion },
  ];
  const last = (yield* wait<readonly MetadataResult[]>((done) => metadata.multi(operations, done))).at(-1);
  assert(last?.type === "set", "a multi has a result for each operation");
  const { createdIn, modifiedIn: zxid, version, modifiedAt: writtenAt } = last.stat;
  yield* saveCookieZxid(disk, directory, createdIn);
  // A salvaged bookie has a watermark of its former cookie and journal.
  const file = new WatermarkFile(disk, directory);
  yield* file.open();
  const lost = { journalIndex: -1, fences: "lost" } as const;
  if (file.mark !== undefined) yield* file.save({ ...file.mark, zxid, version, writtenAt, ...lost });
  yield* file.close();
  return { instanceId, born: createdIn };
}

/**
 * A rejoin replaces the evidence that the metadata is current. So a bookie that has kept entries checks it first:
 * afterwards it would delete every ledger that the metadata lacks.
 * @throws LogError wrong-cluster.
 */
function* checkBeforeRejoin(file: WatermarkFile, id: BookieId, cookie: Znode): Task<void> {
  yield* file.open();
  yield* file.close();
  const { zxid = 0n } = file.mark ?? {};
  // A cookie that `restorecookie` has recreated was never written.
  const { modifiedIn, version } = cookie.stat;
  if (modifiedIn >= zxid || version === 0) return;
  const text = `bookie ${id} was salvaged, and the metadata is older than its entries`;
  const remedy =
    "Switch back to the current metadata. To accept a restore instead, run `dlog bkshell restorecookie`: " +
    "the bookie then deletes the ledgers that the metadata does not know";
  throw new LogError("wrong-cluster", `${text}. ${remedy}`);
}

/**
 * Lets an operator force the cluster to accept a directory. The bookie then treats the metadata as restored,
 * and copies any entries of older ledgers that it lacks.
 * @param bytes the directory's cookie.
 * @throws LogError if the bookie is registered, or the directory belongs to another cluster.
 */
export function* recreateCookie(
  metadata: Metadata,
  identity: Pick<BookieIdentity, "id" | "root" | "ledgerDirectory">,
  bytes: Uint8Array,
): Task<void> {
  const { id, root } = identity;
  const { instanceId = "" } = ownCookie(bytes, identity);
  const found = yield* readEvidence(metadata, root, id);
  if (found.instanceId !== instanceId)
    throw new LogError("wrong-cluster", whyUnknown({ id, root, instanceId }, found) ?? "");
  const { writable } = yield* bookieIds(metadata, root);
  if (writable.includes(id)) throw new LogError("directory-in-use", `bookie ${id} is running. Stop it first`);
  if (found.cookie !== undefined)
    yield* wait<void>((done) => metadata.remove(`${root}/cookies/${id}`, anyVersion, done));
  yield* createBelow(metadata, root, `cookies/${id}`, bytes, "persistent");
}

/** A disk that has since been replaced lacks the entries and fences that its successor acknowledged. */
function* checkCookieZxid(
  { disk }: IdentityPorts,
  directory: string,
  identity: BookieIdentity,
  { born, known }: { readonly born: Born; readonly known: Znode },
): Task<bigint> {
  const text = born === undefined ? "" : new TextDecoder().decode(born);
  const since = /^\d{1,20}$/.test(text) ? BigInt(text) : undefined;
  if (isReplaced(since ?? -1n, known)) throw new LogError("wrong-directory", replacedDisk(identity.id));
  if (since === undefined) yield* saveCookieZxid(disk, directory, known.stat.createdIn);
  return since ?? known.stat.createdIn;
}

export function* saveCookieZxid(disk: Disk, directory: string, createdIn: bigint): Task<void> {
  yield* replaceFile(disk, directory, ledgerFiles.born, new TextEncoder().encode(String(createdIn)));
}

function cookieFor(identity: BookieIdentity, instanceId: string | undefined): Uint8Array {
  return encodeCookie({
    bookieHost: identity.id,
    journalDir: identity.journalDirectory,
    ledgerDirs: `1\t${identity.ledgerDirectory}`,
    instanceId,
  });
}

function* instanceOf(metadata: Metadata, root: string): Task<string> {
  try {
    return yield* readCurrent(metadata, () => readInstanceId(metadata, root));
  } catch (fault) {
    if (isMetadataFault(fault, "no-node")) {
      const remedy = "create one with `quorumlog ledger format` or `bkshell metaformat`";
      throw new LogError("wrong-cluster", `there is no cluster of bookies at ${root}; ${remedy}`, {
        cause: fault,
      });
    }
    throw fault;
  }
}
