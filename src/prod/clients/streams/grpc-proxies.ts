import type { ProxyLink, ProxyLinkEvents, ProxyNetwork } from "../../../core/stream/proxy-protocol.ts";
import type { Turns } from "../../platform/process/turn.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";

/**
 * Connects to write proxies over gRPC. The library is large, so it is loaded only when a program writes to a
 * stream.
 */
export class GrpcProxies implements ProxyNetwork {
  readonly turns: Turns;
  readonly tls: TlsContext | undefined;

  /** @param tls for proxies that use TLS. */
  constructor(turns: Turns, tls?: TlsContext) {
    this.turns = turns;
    this.tls = tls;
  }

  dial(address: string, events: ProxyLinkEvents, namespaceId?: string): ProxyLink {
    let link: ProxyLink | undefined;
    let isClosed = false;
    void import("./grpc-proxy-link.ts").then(({ dialProxy }) => {
      if (!isClosed) link = dialProxy(address, events, this, namespaceId);
    });
    return {
      send: (write) => link?.send(write),
      ping: (onResponse) => link?.ping(onResponse),
      close: () => {
        isClosed = true;
        link?.close();
      },
    };
  }
}
