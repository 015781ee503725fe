import type { Task } from "../../../base/task.ts";
import { readCurrent } from "../../../io/current-metadata.ts";
import type { Metadata, Znode } from "../../../io/metadata.ts";
import { decodeCookie } from "../../metadata/cookie.ts";
import type { BookieId } from "../../metadata/ledger-metadata.ts";
import { layoutOf } from "../../metadata/ledger-path.ts";
import { unlessMissing } from "../../metadata/unless-missing.ts";
import { replaceDiskRemedy } from "./directories.ts";
import type { Watermark } from "./watermark.ts";

/**
 * Whether the metadata that a bookie reaches is the one that describes its ledgers.
 * - `verified`: it is, and it contains everything that the bookie has seen.
 * - `restored`: it is the bookie's cluster, but an earlier state of it, or the bookie cannot prove otherwise.
 * - `foreign`: it is empty, belongs to another cluster, or does not know this disk.
 */
export type Verdict =
  | { readonly state: "verified" | "restored"; readonly reason: string; readonly cookie: Znode }
  | { readonly state: "foreign"; readonly reason: string };

/** What the bookie's directory records about its cluster. */
export interface Expectation {
  readonly id: BookieId;
  readonly root: string;
  readonly instanceId: string;
  /** The zxid that created the bookie's cookie. */
  readonly born: bigint;
  readonly layout: string;
  readonly mark: Watermark | undefined;
}

/** What the metadata contains. A field is undefined if its znode does not exist. */
export interface Evidence {
  readonly instanceId: string | undefined;
  readonly layout: string | undefined;
  readonly cookie: Znode | undefined;
}

/** The result is no older than this call. */
export function readEvidence(metadata: Metadata, root: string, id: BookieId): Task<Evidence> {
  const text = (znode: Znode | undefined): string | undefined =>
    znode === undefined ? undefined : new TextDecoder().decode(znode.data);
  return readCurrent(metadata, function* () {
    const instanceId = text(yield* find(metadata, `${root}/INSTANCEID`))?.trim();
    const layout = text(yield* find(metadata, `${root}/LAYOUT`));
    return { instanceId, layout, cookie: yield* find(metadata, `${root}/cookies/${id}`) };
  });
}

function find(metadata: Metadata, path: string): Task<Znode | undefined> {
  return unlessMissing<Znode>((done) => metadata.get(path, done));
}

/** Part of the reason if the metadata lacks the cookie. The simulator recognizes a decommissioned bookie by it. */
export const noValidCookie = "no valid cookie";
const checkServers = "Check zkServers, zkLedgersRootPath and the data directory of the metadata servers";
const restoreCookieRemedy =
  "To use this disk as it is, run `dlog bkshell restorecookie` with this bookie's configuration";

/** @returns why the metadata does not know this bookie, or undefined if it does. */
export function whyUnknown(
  { id, root, instanceId }: Pick<Expectation, "id" | "root" | "instanceId">,
  found: Evidence,
): string | undefined {
  if (found.instanceId === undefined)
    return `there is no cluster at ${root}, but bookie ${id} belongs to one (instance id ${instanceId}). ${checkServers}`;
  if (found.instanceId !== instanceId)
    return (
      `bookie ${id} belongs to the cluster with instance id ${instanceId}, but ${root} has ${found.instanceId}. ${checkServers}. ` +
      "If the cluster was formatted on purpose, `dlog bkshell bookieformat` deletes this bookie's old ledgers"
    );
  const { cookie } = found;
  if (cookie === undefined || attempt(() => decodeCookie(cookie.data).bookieHost) !== id)
    return (
      `the cluster at ${root} has ${noValidCookie} for bookie ${id}: the bookie was decommissioned, or the metadata was restored from a backup ` +
      `that is older than this bookie. After a decommission, stop the bookie; \`dlog bkshell bookieformat\` erases it. ${restoreCookieRemedy}`
    );
  return undefined;
}

export function replacedDisk(id: BookieId): string {
  return `bookie ${id} has served from another disk since it last used this one, which is out of date. ${replaceDiskRemedy}. ${restoreCookieRemedy}`;
}

/**
 * Only a bookie itself writes its cookie, and only while the metadata is verified. So the cookie's zxid and version date the
 * metadata exactly. The server's latest zxid would not: after a restore, other clients and elections soon raise it again.
 */
export function verifyMetadata(expected: Expectation, found: Evidence): Verdict {
  const { id, root, born, mark } = expected;
  const { cookie } = found;
  const foreign = (reason: string): Verdict => ({ state: "foreign", reason });
  const unknown = whyUnknown(expected, found);
  if (unknown !== undefined || cookie === undefined) return foreign(unknown ?? "");
  const layout = mark?.layout ?? expected.layout;
  // With another layout every ledger would appear to be deleted.
  if (layout !== expected.layout || attempt(() => layoutOf(found.layout ?? "")) !== layout)
    return foreign(
      `${root}/LAYOUT no longer names the layout of this bookie's ledgers (${layout}). Restore it`,
    );
  const restored = (reason: string): Verdict => ({ state: "restored", reason, cookie });
  const { createdIn, modifiedIn, version } = cookie.stat;
  if (isReplaced(born, cookie)) return foreign(replacedDisk(id));
  if (createdIn !== born) return restored(`the cookie of bookie ${id} was restored or copied`);
  // Versions without a watermark wrote a cookie at most once.
  if (mark === undefined && version > 1)
    return restored(
      'the file "watermark" is missing or corrupt, so the metadata cannot be proven to be current',
    );
  if (mark === undefined) return { state: "verified", reason: "", cookie };
  const isOlder = modifiedIn < mark.zxid || version < mark.version;
  if (isOlder || (version === mark.version && modifiedIn !== mark.zxid))
    return restored(
      `the metadata was restored to an earlier state: bookie ${id} last wrote its cookie at zxid 0x${mark.zxid.toString(16)}, ` +
        `but the metadata has it from zxid 0x${modifiedIn.toString(16)}`,
    );
  // The watermark is saved between any two writes, so at most one is unrecorded.
  if (version > mark.version + 1)
    return foreign(
      `the directories of bookie ${id} are an old copy, and may lack entries that it has acknowledged since. ${replaceDiskRemedy}. ${restoreCookieRemedy}`,
    );
  return { state: "verified", reason: "", cookie };
}

/** A bookie that starts on an empty disk creates a cookie and writes it once. A copy of a cookie has never been written. */
export function isReplaced(born: bigint, { stat }: Znode): boolean {
  return stat.createdIn > born && stat.version > 0;
}

function attempt<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}
