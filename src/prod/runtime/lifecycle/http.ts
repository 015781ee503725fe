import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type * as net from "node:net";
import type { TLSSocket } from "node:tls";
import { LogError } from "../../../core/base/errors.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { descriptorsKept } from "../../platform/process/descriptors.ts";
import { createHttpServer } from "../../platform/process/http-server.ts";
import { descriptorsMax } from "../../platform/process/platform.ts";
import { clientRefusal } from "../../platform/tls/access-control.ts";
import { closeWhenDistrusted } from "../../platform/tls/distrust.ts";
import { createHttpsServer } from "../../platform/tls/https-server.ts";
import { presentedBy } from "../../platform/tls/tls-acceptor.ts";
import type { TlsMaterial } from "../../platform/tls/tls-files.ts";
import { bindHost } from "../../platform/wire/own-host.ts";
import type { Audience } from "../metrics/audience.ts";

/** The data behind the HTTP endpoints. */
export interface Pages {
  /** Why the node is not ready; empty if it is. */
  notReady(): readonly string[];
  metrics(audience: Audience): Promise<string>;
  /** Whether the process is out of file descriptors, apart from a small reserve. */
  isStarved?(): boolean;
  /** Human-readable metrics, at `/metrics?pretty=true`. */
  metricsByName?(audience: Audience): Promise<object>;
}

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

const headerBytesMax = 8 * 1_024;
const urlBytesMax = 1_024;
const headersMsMax = 5_000;
/** How often Node.js checks for timed-out requests. Its default would keep them for up to 30 s. */
const timeoutCheckMs = 1_000;
const connectionsMax = 256;
/** The connection limit while the process is out of file descriptors. */
const starvedMax = 4;

interface HttpResponse {
  readonly status: number;
  readonly body: string;
  readonly type?: string;
  readonly allow?: string;
}

const text = "text/plain; charset=utf-8";

/** A server's read-only health and metrics endpoints. */
export class HttpServer {
  private readonly server: Server;
  private readonly pages: Pages;
  private readonly isSecure: boolean;
  /** The connections whose certificate has the role `read`. */
  private readonly readers = new WeakSet<net.Socket>();
  /** In order of arrival. */
  private readonly sockets = new Set<net.Socket>();
  private readonly socketsMax = Math.min(connectionsMax, descriptorsKept(descriptorsMax()));

  /** @param tls enables HTTPS. A client certificate is optional, because probes have none. */
  constructor(pages: Pages, tls?: TlsMaterial) {
    this.pages = pages;
    this.isSecure = tls !== undefined;
    const options = {
      maxHeaderSize: headerBytesMax,
      headersTimeout: headersMsMax,
      requestTimeout: headersMsMax * 2,
      keepAliveTimeout: headersMsMax,
      connectionsCheckingInterval: timeoutCheckMs,
    };
    const serve = (request: IncomingMessage, response: ServerResponse): void => {
      this.serve(request, response).catch((error: Error) =>
        respond(response, { status: 500, body: `${error.message}\n` }),
      );
    };
    if (tls === undefined) this.server = createHttpServer(options, serve);
    else {
      const handshake = { handshakeTimeout: headersMsMax, requestCert: true, rejectUnauthorized: false };
      this.server = createHttpsServer(tls, { ...options, ...handshake }, serve);
      this.server.prependListener("secureConnection", (socket: TLSSocket) => this.identify(socket, tls));
    }
    this.server.on("connection", (socket: net.Socket) => this.admit(socket));
  }

  private identify(socket: TLSSocket, tls: TlsMaterial): void {
    if (clientRefusal(presentedBy(socket).identity, true, "read") !== undefined) return;
    this.readers.add(socket);
    closeWhenDistrusted(tls, socket);
  }

  /** A port without TLS is on loopback, or belongs to a server that trusts its network. */
  private audienceOf({ socket }: IncomingMessage): Audience {
    return !this.isSecure || this.readers.has(socket) ? "reader" : "anyone";
  }

  /** At the limit, closes the oldest connection, so that stalled clients cannot block a new request. */
  private admit(socket: net.Socket): void {
    this.sockets.add(socket);
    socket.once("close", () => this.sockets.delete(socket));
    const max = this.pages.isStarved?.() === true ? starvedMax : this.socketsMax;
    for (const oldest of this.sockets) {
      if (this.sockets.size <= max) return;
      this.sockets.delete(oldest);
      oldest.destroy();
    }
  }

  listen(at: HttpAddress): Promise<void> {
    return new Promise((resolve, reject) => {
      this.server.once("error", (error: NodeJS.ErrnoException) => {
        const why = error.code === "EADDRINUSE" ? "another process is listening there" : error.message;
        const message = `cannot serve HTTP on ${joinAddress(at.host, at.port)}: ${why}`;
        reject(new LogError("unavailable", message, { cause: error }));
      });
      this.server.listen({ ...at, host: bindHost(at.host) }, () => {
        this.server.removeAllListeners("error");
        // Running out of descriptors fails one connection, not the node.
        this.server.on("error", () => undefined);
        resolve();
      });
    });
  }

  close(): void {
    this.server.close();
    this.server.closeAllConnections();
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = request.url ?? "";
    request.resume();
    if (url.length > urlBytesMax) respond(response, { status: 414, body: "URI too long\n" });
    else if (request.method !== "GET" && request.method !== "HEAD")
      respond(response, { status: 405, body: "only GET and HEAD are allowed\n", allow: "GET, HEAD" });
    else respond(response, await this.page(url, this.audienceOf(request)));
  }

  private async page(url: string, audience: Audience): Promise<HttpResponse> {
    const [path, query] = url.split("?", 2);
    const byName = this.pages.metricsByName;
    if (path === "/metrics" && query === "pretty=true" && byName !== undefined)
      return {
        status: 200,
        body: `${JSON.stringify(await byName(audience), undefined, 2)}\n`,
        type: "application/json",
      };
    switch (path) {
      case "/ping":
        return { status: 200, body: "pong" };
      case "/healthz":
        return { status: 200, body: "ok\n" };
      case "/readyz": {
        const reasons = this.pages.notReady();
        const body = `${JSON.stringify({ ready: reasons.length === 0, reasons })}\n`;
        return { status: reasons.length === 0 ? 200 : 503, body, type: "application/json" };
      }
      case "/metrics":
        return {
          status: 200,
          body: await this.pages.metrics(audience),
          type: "text/plain; version=0.0.4; charset=utf-8",
        };
      default:
        return { status: 404, body: "not found; the endpoints are /ping, /healthz, /readyz and /metrics\n" };
    }
  }
}

function respond(response: ServerResponse, { status, body, type = text, allow }: HttpResponse): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  response.writeHead(status, {
    "content-type": type,
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    ...(allow === undefined ? {} : { allow }),
  });
  response.end(body);
}
