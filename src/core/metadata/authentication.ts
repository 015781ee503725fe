import { ByteReader } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { WireConnection } from "../io/wire.ts";
import { digestIdentity, type Identity, isProvided, isUser, type ProvidedScheme, providerOf } from "./acl.ts";
import { errors } from "./codes.ts";
import { challengeOf, nonceBytes, verify } from "./digest-md5.ts";
import type { MetadataLimits } from "./limits.ts";
import type { Acl, AuthPacket } from "./records.ts";
import { readWrite, type Write } from "./write.ts";

const encoder = new TextEncoder();
/** Size of an ACL entry, without its scheme and id. */
const aclEntryBytes = 12;
/** The first byte of a GSSAPI token (RFC 2743 §3.1). */
const kerberosTag = 0x60;

/** Who may log in to a server, and who must. */
export interface AuthenticationPolicy {
  readonly schemes: readonly ProvidedScheme[];
  /** The SASL users. They may change while the server runs. */
  readonly passwords: ReadonlyMap<string, string>;
  /** The users whom ACLs do not restrict. */
  readonly superUsers: readonly Identity[];
  /** A client must have an identity of one of these schemes. Empty if none is required. */
  readonly required: readonly string[];
}

export interface AuthenticationOptions {
  /** Without it, only the schemes `digest` and `ip` exist. */
  readonly authentication?: AuthenticationPolicy;
  /** The digest of the superuser, as `name:hash`; empty for none. */
  readonly superDigest: string;
  readonly limits: MetadataLimits;
  /** Cryptographically random bytes. */
  secret(bytes: number): Uint8Array;
  /** Called when a client is disconnected because it has not authenticated. */
  readonly onUnauthenticated?: (host: string, why: string) => void;
}

const noPolicy: AuthenticationPolicy = { schemes: [], passwords: new Map(), superUsers: [], required: [] };

/** The identities of one connection, and the requests that add to them. */
export class Authenticator {
  /** Replaced, never modified: a request keeps the identities that it arrived with. */
  identities: readonly Identity[];
  private readonly options: AuthenticationOptions;
  private readonly policy: AuthenticationPolicy;
  private readonly host: string;
  /** Of the SASL challenge that awaits its response. */
  private nonce: Uint8Array | undefined;

  constructor(
    { remote, subject }: Pick<WireConnection, "remote" | "subject">,
    options: AuthenticationOptions,
  ) {
    this.options = options;
    this.policy = options.authentication ?? noPolicy;
    this.host = remote.host;
    this.identities = [{ scheme: "ip", id: remote.host }];
    if (subject !== undefined && this.policy.schemes.includes("x509"))
      this.add({ scheme: "x509", id: subject });
  }

  /** Whether the client may make requests other than to authenticate. */
  admits(): boolean {
    const { required } = this.policy;
    if (required.length === 0 || this.identities.some(({ scheme }) => required.includes(scheme))) return true;
    return this.refuse(`it must authenticate with ${required.join(" or ")}`);
  }

  /** Whether every SASL user of the connection still exists. */
  isCurrent(): boolean {
    const removed = this.identities.find(
      ({ scheme, id }) => scheme === "sasl" && !this.policy.passwords.has(id),
    );
    return removed === undefined || this.refuse(`its user ${removed.id} was removed`);
  }

  /** Handles an auth request. @returns whether it succeeded. */
  auth({ scheme, auth }: AuthPacket): boolean {
    if (scheme === "digest") return this.add(digestIdentity(auth ?? new Uint8Array(0)));
    // The connection has these identities from its start, or never.
    if ((scheme === "ip" || scheme === "x509") && this.identities.some((one) => one.scheme === scheme))
      return true;
    return this.refuse(`it cannot authenticate with the scheme ${JSON.stringify(scheme?.slice(0, 64))}`);
  }

  /**
   * Handles one step of a SASL login.
   * @returns the server's token, which is null if SASL is not enabled; undefined if the login fails.
   */
  sasl(token: Uint8Array | null | undefined): Uint8Array | null | undefined {
    if (!this.policy.schemes.includes("sasl")) return null;
    const { nonce } = this;
    this.nonce = undefined;
    if (token === undefined) return void this.refuse("its SASL request is malformed");
    if (token?.[0] === kerberosTag)
      return void this.refuse("it uses Kerberos, but only DIGEST-MD5 is supported");
    // RFC 2831 §2.2.2: a response to no challenge gets a challenge.
    if (nonce === undefined || token === null || token.length === 0) {
      this.nonce = this.options.secret(nonceBytes);
      return challengeOf(this.nonce);
    }
    const verified = verify(token, nonce, this.policy.passwords);
    if (typeof verified === "string") return void this.refuse(verified);
    return this.add({ scheme: "sasl", id: verified.user }) ? verified.token : undefined;
  }

  /** The error code of a failed SASL login. */
  get saslError(): typeof errors.authFailed | typeof errors.authRequired {
    return this.policy.required.includes("sasl") ? errors.authRequired : errors.authFailed;
  }

  /**
   * The identities that a write carries into the log.
   * @param isUpgraded whether every server of the ensemble knows the schemes `sasl` and `x509`.
   * @returns undefined if the write must wait for that: an older server would apply it differently.
   */
  identitiesFor(
    type: number,
    record: ByteReader,
    isUpgraded: () => boolean,
  ): readonly Identity[] | undefined {
    const { identities } = this;
    const { schemes } = this.policy;
    if (schemes.length === 0) return identities;
    if (isUpgraded()) return [...identities, ...schemes.map(providerOf)];
    const hasProvidedUser = identities.some(({ scheme }) => isProvided(scheme));
    const differs = ({ id }: Acl): boolean =>
      isProvided(id.scheme) || (id.scheme === "auth" && hasProvidedUser);
    if (!aclEntriesOf(type, record).some(differs)) return identities;
    return void this.refuse(
      "sasl and x509 ACLs are available once every server runs a version that has them",
    );
  }

  private add(user: Identity): boolean {
    const { superDigest, limits } = this.options;
    const isSuper =
      user.scheme === "digest"
        ? user.id === superDigest
        : this.policy.superUsers.some((one) => isSame(one, user));
    const proved = isSuper ? [user, { scheme: "super", id: "" }] : [user];
    const isNew = (one: Identity): boolean => !this.identities.some((known) => isSame(known, one));
    const identities = [...this.identities, ...proved.filter(isNew)];
    if (identities.length > limits.identitiesMax || userBytes(identities) > limits.identityBytesMax)
      return this.refuse("it has too many identities");
    this.identities = identities;
    return true;
  }

  private refuse(why: string): false {
    this.options.onUnauthenticated?.(this.host, why);
    return false;
  }
}

const isSame = (a: Identity, b: Identity): boolean => a.scheme === b.scheme && a.id === b.id;

/** The size that one `auth` ACL entry expands to: an entry for each user. */
function userBytes(identities: readonly Identity[]): number {
  let bytes = 0;
  for (const identity of identities)
    if (isUser(identity))
      bytes += aclEntryBytes + identity.scheme.length + encoder.encode(identity.id).length;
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
  return aclEntriesOf(type, record).filter(({ id }) => id.scheme === "auth").length * bytesEach > bytesMax;
}

/** The entries of all ACLs in a write. The record is not consumed. */
function aclEntriesOf(type: number, record: ByteReader): readonly Acl[] {
  const entriesOf = (write: Write): readonly Acl[] =>
    write.op === "multi" ? write.parts.flatMap(entriesOf) : "acl" in write ? (write.acl ?? []) : [];
  try {
    const copy = new ByteReader(record.buffer, record.position, record.position + record.remaining);
    return entriesOf(readWrite(type, copy, true));
  } catch (error) {
    // A malformed write fails in the log without storing an ACL.
    if (error instanceof LogError) return [];
    throw error;
  }
}
