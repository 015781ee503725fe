import { X509Certificate } from "node:crypto";
import { realBinding, realModule } from "../internals.ts";

const ticketKeyBytes = 48;

/** Keeps the certificate to present to peers. Keys, CAs and ciphers are ignored, so placeholders work. */
export class SecureContext {
  /** As in a `HandshakeMessage`. Undefined if none was set. */
  certificate: string | undefined;

  setCert(pem: string | Uint8Array): void {
    this.#load(() => new X509Certificate(pem).raw);
  }

  loadPKCS12(pfx: Buffer, passphrase?: Buffer): void {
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
