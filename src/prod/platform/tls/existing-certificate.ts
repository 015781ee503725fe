// Calling `toLegacyObject` before this module is loaded leaves it without `createSecureContext`.
import "node:tls";
import { createPrivateKey, X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import * as net from "node:net";
import { describe, identityOf } from "./tls-identity.ts";

/** What an existing certificate must contain to be kept. */
export interface Wanted {
  readonly name: string;
  readonly unit: string;
  readonly hosts: readonly string[];
}

interface Files {
  readonly certificate: string;
  readonly key: string;
}

/**
 * Describes how a certificate and its key differ from the request; empty if they match. Extra hosts are
 * accepted, so that a command that adds a client need not list them all again.
 */
export function certificateMismatches(
  { certificate: file, key: keyFile }: Files,
  { name, unit, hosts }: Wanted,
  ca: X509Certificate,
): readonly string[] {
  const certificate = readOr(file, (bytes) => new X509Certificate(bytes));
  if (certificate === undefined) return [`${file} contains no readable certificate`];
  const key = readOr(keyFile, (bytes) => createPrivateKey(bytes));
  const found: string[] = [];
  const identity = identityOf(certificate.toLegacyObject().subject);
  if (identity.name !== name || identity.roles.length !== 1 || identity.roles[0] !== unit)
    found.push(
      `${file} belongs to ${describe(identity)}, not to ${describe({ name, roles: [unit as "node"] })}`,
    );
  const missing = hosts.filter((host) => !covers(certificate, host));
  if (missing.length > 0)
    found.push(
      `${file} is not for ${missing.join(", ")} (it is for ${certificate.subjectAltName ?? "no host"})`,
    );
  if (key === undefined) found.push(`${keyFile} contains no readable private key`);
  else if (!certificate.checkPrivateKey(key)) found.push(`${keyFile} is not the key of ${file}`);
  if (!certificate.checkIssued(ca) || !certificate.verify(ca.publicKey))
    found.push(`${file} is not signed by this directory's CA`);
  if (Date.now() > Date.parse(certificate.validTo)) found.push(`${file} expired at ${certificate.validTo}`);
  return found;
}

function covers(certificate: X509Certificate, host: string): boolean {
  const by =
    net.isIP(host) === 0 ? certificate.checkHost(host, { subject: "never" }) : certificate.checkIP(host);
  return by !== undefined;
}

function readOr<T>(file: string, decode: (bytes: Buffer) => T): T | undefined {
  const bytes = fs.readFileSync(file);
  try {
    return decode(bytes);
  } catch {
    return undefined;
  }
}
