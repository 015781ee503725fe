import * as net from "node:net";
import type { Server } from "@grpc/grpc-js";
import { ServerCredentials } from "@grpc/grpc-js";
import { joinAddress } from "../base/address.ts";
import { limitUnsentBytes, widenWindows } from "../grpc/grpc-acceptor.ts";
import type { ServerTls } from "../log/config.ts";
import type { HttpAddress } from "../service/http.ts";
import { AccessControl } from "../tls/access-control.ts";
import { TlsAcceptor } from "../tls/tls-acceptor.ts";
import { authoriseByRole } from "../tls/tls-identity.ts";
import { listenError } from "../wire/listen-error.ts";

const connectionsMax = 10_000;
const drainMsMax = 300;

/** A write proxy's client port: gRPC, over TLS if certificates are configured. */
export class ProxyPort {
  private readonly listener: net.Server;
  private readonly acceptor: TlsAcceptor | undefined;
  private readonly accessControl: AccessControl | undefined;
  private readonly drain: () => void;

  /** @param failed is called when a TLS handshake fails. */
  constructor(grpc: Server, tls: ServerTls | undefined, failed: (why: string, from: string) => void) {
    // TLS is terminated here, so gRPC sees plaintext.
    const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    widenWindows(grpc);
    limitUnsentBytes(grpc);
    const secured = (socket: net.Socket): void => injector.injectConnection(socket);
    if (tls !== undefined) {
      this.acceptor = new TlsAcceptor(tls.material, { secured, failed });
      const { clientAuth } = tls;
      this.accessControl = new AccessControl({ acceptsPeers: false, clientAuth, authorise: authoriseByRole });
    }
    const { acceptor } = this;
    this.listener = net.createServer(
      { noDelay: true },
      acceptor ? (socket) => acceptor.accept(socket) : secured,
    );
    this.listener.maxConnections = connectionsMax;
    this.drain = () => injector.drain(drainMsMax);
  }

  /** @throws LogError unavailable */
  listen({ host, port }: HttpAddress): Promise<void> {
    return new Promise((resolve, reject) => {
      this.listener.once("error", (error) => reject(listenError(joinAddress(host, port), error)));
      this.listener.listen({ host, port }, resolve);
    });
  }

  /** Why a client may not write; undefined if it may. @param peer the remote address, as gRPC reports it. */
  refusal(peer: string): string | undefined {
    if (this.acceptor === undefined) return undefined;
    return this.accessControl?.refusal(this.acceptor.of(peer), "append");
  }

  close(): void {
    this.listener.close();
    this.acceptor?.close();
    this.drain();
  }
}
