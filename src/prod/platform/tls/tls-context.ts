import * as tls from "node:tls";
import { latest } from "../process/watched-files.ts";
import { closeWhenDistrusted } from "./distrust.ts";
import type { TlsMaterial } from "./tls-files.ts";

/** The client side of TLS. Each new connection uses the latest certificate and CAs. */
export class TlsContext {
  readonly material: TlsMaterial;
  private readonly minVersion: tls.SecureVersion;
  private built: { readonly from: TlsMaterial; readonly context: tls.SecureContext } | undefined;

  constructor(material: TlsMaterial, minVersion: tls.SecureVersion) {
    this.material = material;
    this.minVersion = minVersion;
  }

  get current(): tls.SecureContext {
    const from = latest(this.material);
    if (this.built?.from !== from)
      this.built = { from, context: tls.createSecureContext({ ...from, minVersion: this.minVersion }) };
    return this.built.context;
  }

  connect(options: tls.ConnectionOptions): tls.TLSSocket {
    const socket = tls.connect({ ...options, secureContext: this.current });
    closeWhenDistrusted(this.material, socket);
    return socket;
  }
}

/** Both ends run quorumlog, so we can require TLS 1.3. */
export const contextOf = (material: TlsMaterial): TlsContext => new TlsContext(material, "TLSv1.3");

/** For connections to third-party servers, which may run on a JVM without TLS 1.3. */
export const wireContextOf = (material: TlsMaterial): TlsContext => new TlsContext(material, "TLSv1.2");
