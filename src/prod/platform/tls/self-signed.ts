import { generateKeyPairSync } from "node:crypto";
import { makeCertificate } from "./certificate.ts";
import type { TlsMaterial } from "./tls-files.ts";

const dayMs = 86_400_000;

/** A throwaway certificate for clients that insist on TLS but do not verify the server. */
export function selfSigned(): TlsMaterial {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const plan = {
    name: "self-signed",
    units: [],
    hosts: ["localhost"],
    usage: "node",
    notBefore: new Date(Date.now() - dayMs),
    notAfter: new Date(Date.now() + 3_650 * dayMs),
  } as const;
  const cert = makeCertificate(plan, publicKey, { key: privateKey, certificate: undefined });
  return { ca: cert, cert, key: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}
