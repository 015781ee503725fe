import { ByteReader } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { Identity } from "./acl.ts";
import { digestIdentity } from "./acl.ts";
import type { MetadataLimits } from "./limits.ts";
import type { AuthPacket } from "./records.ts";
import type { Write } from "./write.ts";
import { readWrite } from "./write.ts";

const encoder = new TextEncoder();
/** Size of an ACL entry, without its scheme and id. */
const aclEntryBytes = 12;

/** @returns the identities of a connection after an auth request; undefined if the request fails. */
export function authenticated(
  before: readonly Identity[],
  { scheme, auth }: AuthPacket,
  { superDigest, limits }: { readonly superDigest: string; readonly limits: MetadataLimits },
): readonly Identity[] | undefined {
  // The connection already has its address as an identity.
  if (scheme === "ip") return before;
  if (scheme !== "digest") return undefined;
  const user = digestIdentity(auth ?? new Uint8Array(0));
  const proved = user.id === superDigest ? [user, { scheme: "super", id: "" }] : [user];
  const isNew = (one: Identity): boolean =>
    !before.some(({ scheme, id }) => scheme === one.scheme && id === one.id);
  const identities = [...before, ...proved.filter(isNew)];
  const fits = identities.length <= limits.identitiesMax && userBytes(identities) <= limits.identityBytesMax;
  return fits ? identities : undefined;
}

/** The size that one `auth` ACL entry expands to: an entry for each user. */
function userBytes(identities: readonly Identity[]): number {
  let bytes = 0;
  for (const { scheme, id } of identities)
    if (scheme === "digest") bytes += aclEntryBytes + scheme.length + encoder.encode(id).length;
  return bytes;
}

/**
 * Whether the ACLs of a write would expand beyond a limit. One request can expand to gigabytes, on every
 * server and again at every restart. It is refused before it enters the log, so servers of all versions still
 * apply the same entries identically.
 */
export function expandsBeyond(
  bytesMax: number,
  request: { readonly type: number; readonly record: ByteReader; readonly identities: readonly Identity[] },
): boolean {
  const { type, record, identities } = request;
  const bytesEach = userBytes(identities);
  if ((record.remaining / aclEntryBytes) * bytesEach <= bytesMax) return false;
  try {
    const copy = new ByteReader(record.buffer, record.position, record.position + record.remaining);
    return authEntries(readWrite(type, copy, true)) * bytesEach > bytesMax;
  } catch (error) {
    // A malformed write fails in the log without expanding anything.
    if (error instanceof LogError) return false;
    throw error;
  }
}

function authEntries(write: Write): number {
  if (write.op === "multi") return write.parts.reduce((sum, part) => sum + authEntries(part), 0);
  return "acl" in write ? (write.acl ?? []).filter(({ id }) => id.scheme === "auth").length : 0;
}
