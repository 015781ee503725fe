import * as net from "node:net";
import type { Server } from "@grpc/grpc-js";
import { ServerCredentials } from "@grpc/grpc-js";
import { joinAddress } from "../base/address.ts";
import type { ServerTls } from "../config/config.ts";
import { limitUnsentBytes, widenWindows } from "../grpc/grpc-door.ts";
import type { HttpAddress } from "../server/http.ts";
import { Gatekeeper } from "../tls/gatekeeper.ts";
import { TlsDoor } from "../tls/tls-door.ts";
import { authoriseByRole } from "../tls/tls-identity.ts";
import { listenError } from "../wire/listen-error.ts";

const connectionsMax = 10_000;
const drainMsMax = 300;

/** A write proxy's client port: gRPC, over TLS if certificates are configured. */
export class ProxyPort {
  private readonly listener: net.Server;
  private readonly door: TlsDoor | undefined;
  private readonly gatekeeper: Gatekeeper | undefined;
  private readonly drain: () => void;

  /** @param failed is called when a TLS handshake fails. */
  constructor(grpc: Server, tls: ServerTls | undefined, failed: (why: string, from: string) => void) {
    // TLS is terminated here, so gRPC sees plaintext.
    const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    widenWindows(grpc);
    limitUnsentBytes(grpc);
    const secured = (socket: net.Socket): void => injector.injectConnection(socket);
    if (tls !== undefined) {
      this.door = new TlsDoor(tls.material, { secured, failed });
      const { clientAuth } = tls;
      this.gatekeeper = new Gatekeeper({ forNodes: false, clientAuth, authorise: authoriseByRole });
    }
    const { door } = this;
    this.listener = net.createServer({ noDelay: true }, door ? (socket) => door.accept(socket) : secured);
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
    if (this.door === undefined) return undefined;
    return this.gatekeeper?.refusal(this.door.of(peer), "append");
  }

  close(): void {
    this.listener.close();
    this.door?.close();
    this.drain();
  }
}
