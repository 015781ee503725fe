import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import type { Disk } from "../../io/disk.ts";
import type { Metadata, Znode, ZnodeStat } from "../../io/metadata.ts";
import { anyVersion, isMetadataFault } from "../../io/metadata.ts";
import { identityName } from "../../storage/format/identity.ts";
import { readInstanceId } from "../metadata/cluster.ts";
import type { Cookie } from "../metadata/cookie.ts";
import { decodeCookie, encodeCookie } from "../metadata/cookie.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";
import { ledgerFiles, replaceDiskRemedy } from "./directories.ts";
import { isReplaced, readEvidence, replacedDisk, whyUnknown } from "./metadata-verdict.ts";
import { readWholeFile, removeFile, replaceFile } from "./small-file.ts";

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

/**
 * Checks that the directories belong to this bookie. From the first start on, the directory and the cluster
 * hold the same cookie. Without this check, a bookie with an empty disk would report lost entries as "no such
 * entry", and recovery would believe it.
 * @returns undefined if the disk is empty. The bookie then serves only after `finishRejoin`, even if it is
 * new.
 * @throws LogError wrong-directory, wrong-cluster.
 */
export function* checkIdentity(
  ports: IdentityPorts,
  directory: string,
  identity: BookieIdentity,
  hasJournal: boolean,
): Task<Enrolment | undefined> {
  const { disk, metadata } = ports;
  const { id, root } = identity;
  const read = (file: string): Task<Uint8Array | undefined> => readWholeFile(disk, `${directory}/${file}`);
  const own = yield* read(ledgerFiles.cookie);
  const cookie = own === undefined ? undefined : ownCookie(own, identity);
  const isRejoining = (yield* read(ledgerFiles.returning)) !== undefined;
  if (isRejoining || (cookie === undefined && !hasJournal)) {
    const bytes = cookieFor(identity, yield* instanceOf(metadata, root));
    // Write the marker first: a cookie without it would look like a bookie that has lost nothing.
    yield* replaceFile(disk, directory, ledgerFiles.returning, new Uint8Array(0));
    yield* replaceFile(disk, directory, ledgerFiles.cookie, bytes);
    return undefined;
  }
  const born = yield* read(ledgerFiles.born);
  if (cookie === undefined || (!hasJournal && born !== undefined)) {
    const missing = hasJournal
      ? `ledger directory ${identity.ledgerDirectory}`
      : `journal directory ${identity.journalDirectory}`;
    const text = `the ${missing} of bookie ${id} is empty or lacks its file "${hasJournal ? ledgerFiles.cookie : identityName}", but its other directory is in use. Mount the volume, or correct the setting`;
    throw new LogError("wrong-directory", `${text}. ${replaceDiskRemedy}`);
  }
  const instanceId = cookie.instanceId ?? "";
  const evidence = yield* readEvidence(metadata, root, id);
  const unknown = whyUnknown({ id, root, instanceId }, evidence);
  if (unknown !== undefined || evidence.cookie === undefined)
    throw new LogError("wrong-cluster", unknown ?? "");
  return {
    instanceId,
    born: yield* checkCookieZxid(ports, directory, identity, { born, known: evidence.cookie }),
  };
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
    throw new LogError("wrong-directory", `the directory belongs to bookie ${cookie.bookieHost}, not ${id}`);
  return cookie;
}

/**
 * Call once nothing depends on the data that the bookie lost. Recreates its cookie, which marks the bookie as
 * newer than all existing ledgers.
 */
export function* finishRejoin(
  ports: IdentityPorts,
  directory: string,
  identity: BookieIdentity,
): Task<Enrolment> {
  const { disk, metadata } = ports;
  const { id, root } = identity;
  const instanceId = yield* instanceOf(metadata, root);
  yield* unlessMissing<void>((done) => metadata.remove(`${root}/cookies/${id}`, anyVersion, done));
  const bytes = cookieFor(identity, instanceId);
  yield* replaceFile(disk, directory, ledgerFiles.cookie, bytes);
  yield* createBelow(metadata, root, `cookies/${id}`, bytes, "persistent");
  const known = yield* cookieOf(metadata, `${root}/cookies/${id}`);
  if (known === undefined)
    throw new LogError("wrong-cluster", `the cookie of bookie ${id} was deleted from the metadata`);
  // Older versions, which do not record the cookie's zxid, never modify a cookie. `checkCookieZxid` uses this
  // write to distinguish their disks from ours.
  yield* wait<ZnodeStat>((done) => metadata.set(`${root}/cookies/${id}`, bytes, anyVersion, done));
  yield* saveCookieZxid(disk, directory, known.stat.createdIn);
  yield* removeFile(disk, `${directory}/${ledgerFiles.returning}`);
  yield* wait<void>((done) => disk.syncDirectory(directory, done));
  return { instanceId, born: known.stat.createdIn };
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
  { born, known }: { readonly born: Uint8Array | undefined; readonly known: Znode },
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
    return yield* readInstanceId(metadata, root);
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

function* cookieOf(metadata: Metadata, path: string): Task<Znode | undefined> {
  const found = yield* unlessMissing<Znode>((done) => metadata.get(path, done));
  if (found !== undefined) decodeCookie(found.data);
  return found;
}
