import { X509Certificate } from "node:crypto";
import { realBinding, realModule } from "../internals.ts";
import { certificatesIn, chainOf } from "./issuers.ts";

const ticketKeyBytes = 48;

/** Keeps the certificate to present to peers, and the CAs to verify theirs. Keys and ciphers are ignored, so placeholders work. */
export class SecureContext {
  /** As in a `HandshakeMessage`. Undefined if none was set. */
  certificate: string | undefined;
  readonly authorities: X509Certificate[] = [];
  hasDefaultAuthorities = false;
  /** A PKCS #12 file may have CAs and a chain, but only its certificate can be extracted. */
  isOpaque = false;
  #chain: readonly X509Certificate[] = [];

  /** As in a `HandshakeMessage`. OpenSSL completes a chain from the CAs if only the certificate was given. */
  get issuers(): readonly string[] | undefined {
    const [leaf, ...others] = this.#chain;
    if (leaf === undefined) return undefined;
    const issuers = others.length > 0 ? others : chainOf(leaf, this.authorities).slice(1);
    return issuers.map(({ raw }) => raw.toString("base64"));
  }

  setCert(pem: string | Uint8Array): void {
    this.#load(() => new X509Certificate(pem).raw);
    this.#chain = certificatesIn(Buffer.from(pem).toString());
  }

  addCACert(pem: string | Uint8Array): void {
    this.authorities.push(...certificatesIn(Buffer.from(pem).toString()));
  }

  addRootCerts(): void {
    this.hasDefaultAuthorities = true;
  }

  loadPKCS12(pfx: Buffer, passphrase?: Buffer): void {
    this.isOpaque = true;
    this.#chain = [];
    const { createSecureContext } = realModule<typeof import("node:tls")>("tls");
    this.#load(() =>
      createSecureContext({ pfx, passphrase: passphrase?.toString() }).context.getCertificate(),
    );
  }

  getTicketKeys(): Buffer {
    return Buffer.alloc(ticketKeyBytes);
  }

  #load(parse: () => Buffer): void {
    try {
      this.certificate = parse().toString("base64");
    } catch {
      this.certificate = "";
    }
  }
}

const real = realBinding<{ SecureContext: { prototype: object } }>("crypto");
for (const name of Object.getOwnPropertyNames(real.SecureContext.prototype))
  if (!(name in SecureContext.prototype))
    Object.defineProperty(SecureContext.prototype, name, { value: () => undefined, writable: true });
