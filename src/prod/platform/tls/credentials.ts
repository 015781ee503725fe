import {
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  X509Certificate,
} from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import { makeDirectories, replaceFileSync } from "../ports/directory.ts";
import { splitAddress } from "../process/address.ts";
import { hostMessage, isOutOfSpace } from "../process/host-error.ts";
import { type CertificatePlan, type Issuer, makeCertificate, signingKeys } from "./certificate.ts";
import { certificateMismatches } from "./existing-certificate.ts";
import type { Action } from "./tls-identity.ts";

export interface ClientCredential {
  readonly name: string;
  readonly role: Action;
}

/** All the files that a cluster and its clients need for TLS. */
export interface CredentialsPlan {
  readonly directory: string;
  readonly peers: readonly PeerAddress[];
  readonly clients: readonly ClientCredential[];
  /** Additional host names and addresses for every node's certificate. */
  readonly hosts: readonly string[];
  readonly days: number;
  /** Replaces existing certificates with new ones from the same CA. */
  readonly renew: boolean;
}

export interface Credential {
  /** The name in its certificate: a node's id or a client's name. */
  readonly name: string;
  readonly role: Action | "node" | "authority";
  readonly certificate: string;
  readonly key: string;
  /** False if it already existed and was left unchanged. */
  readonly made: boolean;
}

const dayMs = 24 * 3_600 * 1_000;
/** A CA must outlive the certificates that it signs. */
const caDays = 3_650;
/** Certificates are backdated to allow for clock skew. */
const backdateMs = 3_600 * 1_000;

/**
 * Creates a CA and a certificate for each node and client. Existing files are kept, so run it again to add a
 * client or a node. Nothing is written if a check fails.
 * @throws LogError bad-configuration if the directory is unusable, holds only the CA's key or only its
 * certificate, or holds a certificate that does not match the request; disk-full.
 */
export function makeCredentials(plan: CredentialsPlan): readonly Credential[] {
  try {
    const holders = holdersOf(plan);
    makeDirectories(plan.directory);
    const ca = readCa(plan.directory);
    if (!plan.renew) checkExisting(plan.directory, holders, ca?.certificate);
    const { issuer, credential } = ca ?? createCa(plan);
    return [credential, ...holders.map((holder) => leaf(plan, issuer, holder))];
  } catch (error) {
    if (error instanceof LogError) throw error;
    const failed = error as NodeJS.ErrnoException;
    const code = isOutOfSpace(failed) ? "disk-full" : "bad-configuration";
    const text = `credentials in ${plan.directory}: ${hostMessage(failed)}`;
    throw new LogError(code, text, { cause: error });
  }
}

interface Holder {
  readonly name: string;
  readonly role: Credential["role"];
  readonly hosts: readonly string[];
}

interface Leaf extends Holder {
  /** The file name without its extension. */
  readonly file: string;
}

/** Such a client's certificate would have the same file name as another holder's key. */
export function clientNameFault(name: string): string | undefined {
  return /(^|-)key$/i.test(name)
    ? `a client cannot be called ${name}: files that end in -key.pem hold keys`
    : undefined;
}

/** Checks that names and file names are unique. */
function holdersOf({ peers, clients, hosts }: CredentialsPlan): readonly Leaf[] {
  const nodes = peers.map(({ node, address }): Leaf => {
    const own = [...new Set([splitAddress(address).host, ...hosts])];
    return {
      file: node.toLowerCase() === "ca" ? `node-${node}` : node,
      name: node,
      role: "node",
      hosts: own,
    };
  });
  const others = clients.map(({ name, role }): Leaf => ({ file: `client-${name}`, name, role, hosts: [] }));
  const holders = [...nodes, ...others];
  const files = new Set<string>();
  for (const { file, name } of holders) {
    const fault = others.some((one) => one.file === file) ? clientNameFault(name) : undefined;
    if (fault !== undefined) throw new LogError("bad-configuration", fault);
    if (files.has(file)) throw new LogError("bad-configuration", `${name} is given twice`);
    files.add(file);
  }
  return holders;
}

/**
 * Existing certificates must match the request. Otherwise we would report a role that a certificate does not
 * have.
 */
function checkExisting(directory: string, holders: readonly Leaf[], ca: X509Certificate | undefined): void {
  const problems: string[] = [];
  for (const { file, name, role, hosts } of holders) {
    const files = filesOf(directory, file);
    if (!exists(files)) continue;
    if (ca === undefined) {
      const { certificate, key } = filesOf(directory, "ca");
      const text = `${files.certificate} exists without its CA: restore ${certificate} and ${key}, or create a new CA and replace all certificates with --renew`;
      throw new LogError("bad-configuration", text);
    }
    const found = certificateMismatches(files, { name, unit: role, hosts }, ca);
    if (found.length === 0) continue;
    const advice = `change the request to match it, replace it with --renew (which replaces all certificates that the command names), or remove ${files.certificate} and ${files.key}`;
    problems.push(`${found.join("; ")}: ${advice}`);
  }
  if (problems.length > 0) throw new LogError("bad-configuration", problems.join("\n"));
}

function exists({ certificate, key }: Files): boolean {
  return fs.existsSync(certificate) && fs.existsSync(key);
}

interface CertificateAuthority {
  readonly issuer: Issuer;
  readonly credential: Credential;
  readonly certificate: X509Certificate;
}

/** @returns undefined if the directory has no CA yet. */
function readCa(directory: string): CertificateAuthority | undefined {
  const files = filesOf(directory, "ca");
  const existing = [files.certificate, files.key].filter((file) => fs.existsSync(file));
  if (existing.length === 0) return undefined;
  const advice = `restore ${files.certificate} and ${files.key}, or use another directory`;
  const fault = (what: string, cause?: unknown): LogError =>
    new LogError("bad-configuration", `${what}: ${advice}`, { cause });
  if (existing.length === 1) throw fault(`${existing[0]} exists, but the CA's other file is missing`);
  const read = <T>(file: string, what: string, decode: (bytes: Buffer) => T): T => {
    const bytes = fs.readFileSync(file);
    try {
      return decode(bytes);
    } catch (error) {
      throw fault(`${file} contains no readable ${what}`, error);
    }
  };
  const certificate = read(files.certificate, "certificate", (bytes) => new X509Certificate(bytes));
  const key = read(files.key, "private key", (bytes) => createPrivateKey(bytes));
  if (!certificate.checkPrivateKey(key)) throw fault(`${files.key} is not the key of ${files.certificate}`);
  if (!certificate.ca) throw fault(`${files.certificate} is not a CA certificate`);
  const type = key.asymmetricKeyType ?? "unknown";
  if (!signingKeys.includes(type))
    throw fault(`${files.key} is of type ${type}, but the signing key must be ${signingKeys.join(" or ")}`);
  const credential = { name: "authority", role: "authority", ...files, made: false } as const;
  return { issuer: { key, certificate }, credential, certificate };
}

function createCa({ directory, days }: CredentialsPlan): CertificateAuthority {
  const files = filesOf(directory, "ca");
  const pair = newKey();
  // Give each CA a unique name, so that a client that trusts two can find the right one.
  const name = `authority ${randomBytes(4).toString("hex")}`;
  const plan = planOf({ name, role: "authority", hosts: [] }, Math.max(days, caDays));
  const pem = makeCertificate(plan, pair.publicKey, { key: pair.privateKey, certificate: undefined });
  write(files, pem, pair.privateKey);
  const certificate = new X509Certificate(pem);
  const credential = { name: "authority", role: "authority", ...files, made: true } as const;
  return { issuer: { key: pair.privateKey, certificate }, credential, certificate };
}

function leaf(plan: CredentialsPlan, issuer: Issuer, holder: Leaf): Credential {
  const files = filesOf(plan.directory, holder.file);
  const { name, role } = holder;
  if (!plan.renew && exists(files)) return { name, role, ...files, made: false };
  const pair = newKey();
  const pem = makeCertificate(planOf(holder, plan.days), pair.publicKey, issuer);
  checkSigned(new X509Certificate(pem), issuer, plan.directory);
  write(files, pem, pair.privateKey);
  return { name, role, ...files, made: true };
}

/** An external CA may not be allowed to sign certificates (keyUsage). */
function checkSigned(made: X509Certificate, { certificate: ca }: Issuer, directory: string): void {
  if (ca === undefined || (made.checkIssued(ca) && made.verify(ca.publicKey))) return;
  const { certificate } = filesOf(directory, "ca");
  const why = `certificates signed by ${certificate} do not verify: its keyUsage must allow keyCertSign`;
  throw new LogError("bad-configuration", why);
}

function planOf({ name, role, hosts }: Holder, days: number): CertificatePlan {
  const now = Date.now();
  const usage = role === "authority" || role === "node" ? role : "client";
  return {
    name,
    units: role === "authority" ? [] : [role],
    hosts,
    usage,
    notBefore: new Date(now - backdateMs),
    notAfter: new Date(now + days * dayMs),
  };
}

function newKey(): { readonly publicKey: KeyObject; readonly privateKey: KeyObject } {
  return generateKeyPairSync("ec", { namedCurve: "P-256" });
}

interface Files {
  readonly certificate: string;
  readonly key: string;
}

function filesOf(directory: string, name: string): Files {
  return { certificate: path.join(directory, `${name}.pem`), key: path.join(directory, `${name}-key.pem`) };
}

/** Writes the key first, so that an interrupted write is detected and redone. */
function write(files: Files, certificate: string, key: KeyObject): void {
  replaceFileSync(files.key, key.export({ type: "pkcs8", format: "pem" }).toString(), 0o600);
  replaceFileSync(files.certificate, certificate, 0o644);
}
