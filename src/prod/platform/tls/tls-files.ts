import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import * as net from "node:net";
import { createSecureContext } from "node:tls";
import { LogError } from "../../../core/base/errors.ts";
import { readSmallFile, whyUnreadable } from "../process/read-file.ts";
import { readWatched } from "../process/watched-files.ts";
import { describe, identityOf } from "./tls-identity.ts";

/** A setting that names a file, with its origin. Bytes and PEM text are taken as the file's contents. */
export interface TlsSetting {
  readonly key: string;
  readonly value: string | Uint8Array;
  readonly origin: string;
}

export interface TlsSettings {
  /** The trusted CAs. */
  readonly ca: TlsSetting;
  /** Our certificate, with its chain, and its key. Optional for a client. */
  readonly own: { readonly cert: TlsSetting; readonly key: TlsSetting } | undefined;
}

/** The node that the certificate must belong to. */
export interface TlsOwner {
  /** Its id; undefined if any node's certificate is acceptable. */
  readonly node: string | undefined;
  /** Undefined if the names by which others reach it are unknown. */
  readonly host: string | undefined;
  /** Whether it also connects to other nodes, as a TLS client. */
  readonly dials: boolean;
}

export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string | undefined;
  readonly key: string | undefined;
}

/** A server's TLS settings. */
export interface ServerTls {
  readonly material: TlsMaterial;
  /** Whether every client must present a certificate. */
  readonly clientAuth: boolean;
}

const fileBytesMax = 1_024 * 1_024;
export const chainMax = 8;
const renew = "renew it (quorumlog certs --renew), or correct this machine's clock";

/**
 * Reads and validates TLS files, so that problems are reported at startup instead of during a handshake.
 * Later versions of the files must pass the same checks.
 * @param owners each identity that the certificate must have; none for a client, whose name the nodes check.
 * @throws LogError bad-configuration, with one line per problem: key, value, origin and advice. If only
 * validity dates are wrong, `retry` is `later`, because correcting the clock may fix them.
 */
export function readTls(settings: TlsSettings, ...owners: readonly TlsOwner[]): TlsMaterial {
  const files = Object.entries({ ca: settings.ca, ...settings.own }).flatMap(([name, { value }]) =>
    typeof value === "string" && !isPem(value) ? [[name, value]] : [],
  );
  return readWatched(
    Object.fromEntries(files),
    () => owners.map((owner) => readFor(settings, owner))[0] ?? readFor(settings, undefined),
  );
}

function readFor(settings: TlsSettings, owner: TlsOwner | undefined): TlsMaterial {
  const ca = contentsOrPath(settings.ca);
  const own = settings.own && {
    cert: contentsOrPath(settings.own.cert),
    key: contentsOrPath(settings.own.key),
  };
  const problems: TlsProblem[] = [];
  const attempt = <T>(work: () => T): T | undefined => {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof TlsProblem)) throw error;
      problems.push(error);
      return undefined;
    }
  };
  const cas = attempt(() => certificatesOf(ca, "of a CA"));
  const chain = own && attempt(() => certificatesOf(own.cert, "and its chain"));
  const key = own && attempt(() => keyOf(own.key));
  const [first] = chain ?? [];
  if (own !== undefined && first !== undefined) {
    attempt(() => checkDates(own.cert, first));
    if (owner !== undefined) attempt(() => checkOwner(own.cert, first, owner));
    attempt(() => checkPurposes(own.cert, first, owner));
    if (cas !== undefined)
      attempt(() => checkChain(own.cert, chain ?? [], { cas, ca, dials: owner?.dials !== false }));
    if (key !== undefined) attempt(() => checkMatch(own.key, key, first, own.cert));
  }
  const pem = (list: readonly X509Certificate[] = []): string => list.map(String).join("");
  const material: TlsMaterial = {
    ca: pem(cas),
    cert: own && pem(chain),
    key: key?.export({ type: "pkcs8", format: "pem" }).toString(),
  };
  if (problems.length === 0) attempt(() => checkUse(own?.cert ?? ca, material));
  if (problems.length > 0) {
    const retry = problems.every((problem) => problem instanceof DateProblem) ? "later" : "never";
    throw new LogError("bad-configuration", problems.map(({ message }) => message).join("\n"), { retry });
  }
  return material;
}

/** A certificate may parse and still be too weak for OpenSSL to use. */
function checkUse(setting: TlsSetting, material: TlsMaterial): void {
  try {
    createSecureContext(material);
  } catch (error) {
    const why = `it cannot be used (${(error as Error).message})`;
    throw new TlsProblem(
      setting,
      why,
      "create a new one, signed with SHA-256 and a key of at least 2,048 bits",
    );
  }
}

class TlsProblem extends Error {
  constructor({ key, value, origin }: TlsSetting, why: string, advice: string) {
    super(
      `${key} is ${typeof value === "string" ? JSON.stringify(value) : "given"} (${origin}): ${why}; ${advice}`,
    );
  }
}

/**
 * The current time is outside a certificate's validity period. The clock may be wrong, as after booting a
 * machine without a real-time clock.
 */
class DateProblem extends TlsProblem {}

/**
 * Treats PEM text, as from an environment variable, as the contents instead of a path. This also keeps keys
 * out of messages.
 */
function contentsOrPath(setting: TlsSetting): TlsSetting {
  const { value } = setting;
  return typeof value === "string" && isPem(value) ? { ...setting, value: Buffer.from(value) } : setting;
}

export function isPem(text: string): boolean {
  return text.includes("-----BEGIN ");
}

function contentsOf(setting: TlsSetting): string {
  const { value } = setting;
  if (typeof value !== "string") return Buffer.from(value).toString("latin1");
  try {
    return readSmallFile(value, fileBytesMax).toString("latin1");
  } catch (error) {
    const why = whyUnreadable(error as NodeJS.ErrnoException);
    throw new TlsProblem(setting, why, "specify a file that this user can read");
  }
}

export function certificatesIn(text: string): readonly string[] {
  return text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

function certificatesOf(setting: TlsSetting, what: string): readonly X509Certificate[] {
  const text = contentsOf(setting);
  const blocks = certificatesIn(text);
  const advice = `specify a PEM file with the certificate ${what}`;
  if (blocks.length === 0) throw new TlsProblem(setting, "it contains no certificate", advice);
  if (blocks.length < text.split("-----BEGIN CERTIFICATE-----").length - 1)
    throw new TlsProblem(setting, "it contains a truncated certificate", advice);
  return blocks.map((block) => {
    try {
      return new X509Certificate(block);
    } catch {
      throw new TlsProblem(setting, "it contains an unreadable certificate", advice);
    }
  });
}

function keyOf(setting: TlsSetting): KeyObject {
  const text = contentsOf(setting);
  const advice = "specify a PEM file with a private key that has no passphrase";
  if (!/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text))
    throw new TlsProblem(setting, "it contains no private key", advice);
  try {
    return createPrivateKey(text);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const isEncrypted = code === "ERR_MISSING_PASSPHRASE" || /ENCRYPTED/.test(text);
    throw new TlsProblem(
      setting,
      isEncrypted ? "the key has a passphrase" : "the key cannot be read",
      advice,
    );
  }
}

function checkDates(setting: TlsSetting, { validFrom, validTo }: X509Certificate): void {
  const now = Date.now();
  if (now > Date.parse(validTo)) throw new DateProblem(setting, `it expired at ${validTo}`, renew);
  if (now < Date.parse(validFrom))
    throw new DateProblem(setting, `it is not valid before ${validFrom}`, renew);
}

function checkOwner(setting: TlsSetting, certificate: X509Certificate, { node, host }: TlsOwner): void {
  const identity = identityOf(certificate.toLegacyObject().subject);
  if (!identity.roles.includes("node") || (node !== undefined && identity.name !== node))
    throw new TlsProblem(
      setting,
      `it belongs to ${describe(identity)}, but this is ${node === undefined ? "a server" : `node ${node}`}`,
      node === undefined
        ? "use a certificate with OU=node"
        : `use the certificate of ${node} (common name ${node}, unit node)`,
    );
  if (host === undefined) return;
  const covered = net.isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host);
  if (covered === undefined)
    throw new TlsProblem(
      setting,
      `it is not for ${host}, where others connect to this node (${certificate.subjectAltName ?? "it lists no hosts"})`,
      "create one for that host (quorumlog certs --host)",
    );
}

const serverPurpose = { id: "1.3.6.1.5.5.7.3.1", name: "serverAuth" };
const clientPurpose = { id: "1.3.6.1.5.5.7.3.2", name: "clientAuth" };

/**
 * RFC 5280 4.2.1.12: a certificate that lists purposes is valid only for those. A node is both a server and a
 * client of its peers.
 */
function checkPurposes(
  setting: TlsSetting,
  { keyUsage: named }: X509Certificate,
  owner: TlsOwner | undefined,
): void {
  // Despite its type, it is undefined if the extension is absent.
  if ((named as readonly string[] | undefined) === undefined) return;
  const needed = [
    ...(owner === undefined ? [] : [serverPurpose]),
    ...(owner?.dials === false ? [] : [clientPurpose]),
  ];
  const missing = needed.filter(({ id }) => !named.includes(id)).map(({ name }) => name);
  if (missing.length === 0) return;
  const who =
    owner === undefined ? "a client" : owner.dials ? "a node, which is both server and client," : "a node";
  throw new TlsProblem(
    setting,
    `its purposes (extendedKeyUsage) do not include ${missing.join(" and ")}`,
    `use a certificate for ${who} with ${needed.map(({ name }) => name).join(" and ")}`,
  );
}

interface Trust {
  readonly cas: readonly X509Certificate[];
  readonly ca: TlsSetting;
  /** Whether the holder also verifies other certificates against the same CAs. */
  readonly dials: boolean;
}

function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** A renewed CA may appear more than once. Picks the one that expires last. */
function lastSigner(cas: readonly X509Certificate[], below: X509Certificate): X509Certificate | undefined {
  const [last] = cas.filter((one) => signs(one, below)).sort((a, b) => endOf(b) - endOf(a));
  return last;
}

function checkCaExpiry(ca: TlsSetting, signer: X509Certificate): void {
  if (Date.now() <= endOf(signer)) return;
  const advice = "create a new CA and reissue all certificates (quorumlog certs in another directory)";
  throw new DateProblem(ca, `the CA expired at ${signer.validTo}`, advice);
}

/** In milliseconds since the Unix epoch. */
export interface Validity {
  readonly from: number;
  readonly to: number;
}

/** When the certificate, its chain and their CA are all valid. Undefined without a certificate. */
export function validityOf({ ca, cert }: TlsMaterial): Validity | undefined {
  if (cert === undefined) return undefined;
  const chain = certificatesIn(cert).map((block) => new X509Certificate(block));
  const cas = certificatesIn(ca).map((block) => new X509Certificate(block));
  // Clients stop at the first CA that they trust, so an expired cross-signature beyond it does not matter.
  const signedAt = chain.findIndex((below) => cas.some((root) => signs(root, root) && signs(root, below)));
  const used = signedAt < 0 ? chain : chain.slice(0, signedAt + 1);
  const signers = used.flatMap((below) => lastSigner(cas, below) ?? []);
  return {
    from: Math.max(...used.map(({ validFrom }) => Date.parse(validFrom))),
    to: Math.min(...[...used, ...signers].map(endOf)),
  };
}

export function expiryOf(material: TlsMaterial): number | undefined {
  return validityOf(material)?.to;
}

/** Why clients reject a running server's certificate now; undefined while it is valid. */
export function whyNotValid({ from, to }: Validity): string | undefined {
  const now = Date.now();
  if (now > to)
    return `its certificate expired at ${new Date(to).toISOString()}, so no client can connect: renew it (quorumlog certs --renew)`;
  if (now < from)
    return `its certificate is not valid before ${new Date(from).toISOString()}: correct this machine's clock`;
  return undefined;
}

/**
 * A handshake trusts only chains that end in a self-signed root, so an intermediate CA alone is not enough.
 */
function checkRoot(
  ca: TlsSetting,
  signer: X509Certificate,
  known: { readonly cas: readonly X509Certificate[]; readonly chain: readonly X509Certificate[] },
): void {
  let at = signer;
  for (let step = 0; step < chainMax; step++) {
    if (signs(at, at)) return;
    const below = at;
    const above = lastSigner(known.cas, below) ?? known.chain.find((one) => signs(one, below));
    if (above === undefined) break;
    at = above;
  }
  const name = (text: string): string => text.split("\n").join(", ");
  const why = `the CA ${name(at.subject)} is itself signed by ${name(at.issuer)}, which is missing`;
  throw new TlsProblem(ca, why, "add that CA's certificate to the file");
}

/** Checks that the certificate's chain leads to one of the CAs. */
function checkChain(
  setting: TlsSetting,
  [first, ...chain]: readonly X509Certificate[],
  { cas, ca, dials }: Trust,
): void {
  let at = first;
  for (let step = 0; at !== undefined && step < chainMax; step++) {
    const below: X509Certificate = at;
    const signer = lastSigner(cas, below);
    if (signer !== undefined) {
      checkCaExpiry(ca, signer);
      return dials ? checkRoot(ca, signer, { cas, chain }) : undefined;
    }
    at = chain.find((one) => one !== below && signs(one, below));
  }
  const selfSigned = first !== undefined && first.issuer === first.subject && first.verify(first.publicKey);
  const issuer = first?.issuer.split("\n").join(", ");
  const where = typeof ca.value === "string" ? `${ca.key}=${ca.value}` : ca.key;
  const why = selfSigned ? "it is self-signed" : `it is signed by ${issuer}`;
  throw new TlsProblem(
    setting,
    `${why}, not by a CA in ${where}`,
    "use a certificate that is, or add its CA",
  );
}

export function signs(ca: X509Certificate, below: X509Certificate): boolean {
  return below.checkIssued(ca) && below.verify(ca.publicKey);
}

function checkMatch(
  setting: TlsSetting,
  key: KeyObject,
  certificate: X509Certificate,
  cert: TlsSetting,
): void {
  if (certificate.checkPrivateKey(key)) return;
  const where = typeof cert.value === "string" ? cert.value : cert.key;
  throw new TlsProblem(setting, `it is not the key of ${where}`, "use a matching key and certificate");
}
