/** Who has signed a certificate. Names and dates are not verified, because a simulation has its own. */
import { X509Certificate } from "node:crypto";
import type { Guest } from "../guest.ts";

/** OpenSSL's reasons to distrust a certificate, by their codes. */
export const distrust = {
  DEPTH_ZERO_SELF_SIGNED_CERT: "self-signed certificate",
  SELF_SIGNED_CERT_IN_CHAIN: "self-signed certificate in certificate chain",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "unable to verify the first certificate",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "unable to get local issuer certificate",
} as const;

/** Each context is given its CAs as text, and parsing the bundled ones takes long. */
const parsed = new Map<string, X509Certificate | undefined>();

/** Ignores whatever is not a certificate, such as a placeholder. */
export function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN ([A-Z\d ]*CERTIFICATE)-----[^-]+-----END \1-----/g) ?? [];
  return blocks.flatMap((block) => parsed.getOrInsertComputed(block, parse) ?? []);
}

function parse(block: string): X509Certificate | undefined {
  try {
    return new X509Certificate(block);
  } catch {
    return undefined;
  }
}

/** The CAs of a context without the option `ca`. */
export function defaultAuthorities(guest: Guest): X509Certificate[] {
  const roots = guest.builtin<typeof import("node:tls")>("tls").getCACertificates("default");
  return [...roots, extraAuthorities(guest)].flatMap(certificatesIn);
}

function extraAuthorities(guest: Guest): string {
  const file = guest.process.env["NODE_EXTRA_CA_CERTS"];
  const fs = guest.builtin<typeof import("node:fs")>("fs");
  return file && fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "";
}

const signs = (issuer: X509Certificate, below: X509Certificate): boolean =>
  below.checkIssued(issuer) && below.verify(issuer.publicKey);

/** The certificate, and then those of the candidates that have signed it, directly or not. */
export function chainOf(leaf: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate[] {
  const chain = new Map([[leaf.fingerprint256, leaf]]);
  for (const below of chain.values())
    for (const issuer of candidates) if (signs(issuer, below)) chain.set(issuer.fingerprint256, issuer);
  return [...chain.values()];
}

/** @returns undefined if one of the CAs is in the chain, or has signed a certificate of it. */
export function whyUntrusted(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): keyof typeof distrust | undefined {
  if (chain.some((one) => authorities.some((ca) => ca.raw.equals(one.raw) || signs(ca, one))))
    return undefined;
  const last = chain.at(-1);
  if (last !== undefined && last.issuer === last.subject)
    return chain.length === 1 ? "DEPTH_ZERO_SELF_SIGNED_CERT" : "SELF_SIGNED_CERT_IN_CHAIN";
  return chain.length === 1 ? "UNABLE_TO_VERIFY_LEAF_SIGNATURE" : "UNABLE_TO_GET_ISSUER_CERT_LOCALLY";
}
