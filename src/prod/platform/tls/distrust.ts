import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { latest, sourceOf } from "../process/watched-files.ts";
import { certificatesIn, chainMax, signs, type TlsMaterial } from "./tls-files.ts";

/** Connections are checked over this time, so that a client does not lose all replicas at once, nor a server stall. */
const spreadMs = 2_000;

/** Empty until the handshake is complete. */
export type PeerChain = Partial<DetailedPeerCertificate> | null;

export function hasLostCa({ ca }: TlsMaterial, previous: TlsMaterial): boolean {
  return ca !== previous.ca && certificatesIn(previous.ca).some((one) => !ca.includes(one));
}

/**
 * Calls `close` if the CA of a connection's remote end is removed from the CA file.
 * @returns a function to call when the connection has closed.
 */
export function watchTrust(material: TlsMaterial, peer: () => PeerChain, close: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  const check = (): void => {
    timer = undefined;
    if (!isTrusted(peer(), latest(material))) close();
  };
  const unwatch = sourceOf(material)?.watch({
    changed: (current, previous) => {
      if (hasLostCa(current, previous)) timer ??= setTimeout(check, Math.random() * spreadMs).unref();
    },
  });
  return () => {
    clearTimeout(timer);
    unwatch?.();
  };
}

export function closeWhenDistrusted(material: TlsMaterial, socket: TLSSocket): void {
  const peer = (): PeerChain => socket.getPeerCertificate(true);
  socket.once(
    "close",
    watchTrust(material, peer, () => socket.destroy()),
  );
}

/** By the fingerprints of a chain. Thousands of connections may share one, and checking it takes milliseconds. */
const verdicts = new WeakMap<TlsMaterial, Map<string, boolean>>();

function isTrusted(peer: PeerChain, material: TlsMaterial): boolean {
  const chain: Buffer[] = [];
  let key = "";
  for (let at = peer; at?.raw !== undefined && chain.length < chainMax;) {
    chain.push(at.raw);
    key += at.fingerprint256;
    at = at.issuerCertificate === at ? null : (at.issuerCertificate ?? null);
  }
  const known = verdicts.get(material) ?? new Map<string, boolean>();
  const verdict = known.get(key) ?? leadsToRoot(chain, material);
  verdicts.set(material, known.set(key, verdict));
  return verdict;
}

/** Whether signatures lead from the certificate to a root among the CAs. The handshake has checked everything else. */
function leadsToRoot(encoded: readonly Buffer[], { ca }: TlsMaterial): boolean {
  const chain = encoded.map((raw) => new X509Certificate(raw));
  const cas = certificatesIn(ca).map((block) => new X509Certificate(block));
  const issuers = [...cas, ...chain.filter((one) => one.ca)];
  const reached = new Set(chain.slice(0, 1));
  for (const below of reached) for (const issuer of issuers) if (signs(issuer, below)) reached.add(issuer);
  return cas.some((root) => reached.has(root) && signs(root, root));
}
