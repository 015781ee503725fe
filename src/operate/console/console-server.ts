import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { joinAddress, originOf } from "../../prod/platform/process/address.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { createHttpServer } from "../../prod/platform/process/http-server.ts";
import { createHttpsServer } from "../../prod/platform/tls/https-server.ts";
import type { Sources } from "../inspect/collect/collector.ts";
import { capital } from "../inspect/diagnose/wording.ts";
import type { Page, TailEvent } from "../page/api.ts";
import { readAssets } from "./assets.ts";
import { BrowserClients } from "./browse/clients.ts";
import type { Visit } from "./browse/pages.ts";
import { outagesOf, pages, tails } from "./browse/views.ts";
import { Gate } from "./gate.ts";
import { ClusterWatcher } from "./watcher.ts";

export interface ConsoleOptions {
  readonly sources: Sources;
  /** PEM texts. With them, the console serves HTTPS. */
  readonly https?: { readonly cert: string; readonly key: string } | undefined;
  readonly users?: ReadonlyMap<string, string> | undefined;
  /** With true, it asks no server until a page is opened, so its charts begin then. */
  readonly waitsForVisitor?: boolean;
}

const connectionsMax = 256;
/** Requests that read the cluster's data, and may each hold a few entries in memory. */
const [pagesMax, tailsMax] = [16, 16];
const policy =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
  "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";
const commonHeaders = {
  "cache-control": "no-store",
  "content-security-policy": policy,
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

const reportBug = (error: unknown): void =>
  void process.stderr.write(`quorumlog console: internal error: ${(error as Error)?.stack ?? error}\n`);

/** The read-only web console. */
export class ConsoleServer {
  private readonly server: Server;
  private readonly scheme: "http" | "https";
  private readonly gate: Gate;
  private readonly assets = readAssets();
  private readonly watcher: ClusterWatcher;
  private readonly clients: BrowserClients;
  private readonly inFlight = { page: 0, tail: 0 };

  constructor({ sources, https, users, waitsForVisitor }: ConsoleOptions) {
    const limits = { headersTimeout: 10_000, requestTimeout: 20_000, connectionsCheckingInterval: 2_000 };
    const serve = (request: IncomingMessage, response: ServerResponse): void =>
      void this.serve(request, response);
    this.server =
      https === undefined
        ? createHttpServer(limits, serve)
        : createHttpsServer(https, { ...limits, handshakeTimeout: 10_000 }, serve);
    this.server.maxConnections = connectionsMax;
    this.scheme = https === undefined ? "http" : "https";
    const { access, keys } = sources.credentials;
    const holdsCredentials = (access.tls?.key ?? access.login ?? keys) !== undefined;
    this.gate = new Gate({ https, users, holdsCredentials });
    this.clients = new BrowserClients(sources.credentials);
    this.watcher = new ClusterWatcher(sources, reportBug, waitsForVisitor);
  }

  /** @param port 0 for any. @returns the console's URL. @throws CommandFault unavailable. */
  async listen(host: string, port: number): Promise<string> {
    try {
      await once(this.server.listen({ host, port }), "listening");
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const why = code === "EADDRINUSE" ? "the port is in use; choose another with --port" : message;
      throw new CommandFault("unavailable", `cannot listen on ${joinAddress(host, port)}: ${why}`, "later");
    }
    // Running out of descriptors fails one connection, not the console.
    this.server.on("error", () => undefined);
    return `${originOf(this.scheme, host, (this.server.address() as AddressInfo).port)}${this.gate.root}`;
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.resume();
    const [, target = "", query = ""] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
    const { method = "", headers, socket } = request;
    const refusal = this.gate.refusal(method, headers, target, socket.remoteAddress ?? "");
    if (refusal?.retrySeconds !== undefined) response.setHeader("retry-after", refusal.retrySeconds);
    if (refusal !== undefined) return send(response, refusal.status, "text/plain", refusal.text);
    const path = target.slice(this.gate.root.length - 1);
    const asset = this.assets.get(path);
    if (asset !== undefined) return send(response, 200, asset.type, asset.body);
    const left = new AbortController();
    response.once("close", () => left.abort());
    response.once(
      "close",
      this.gate.watchLogin(request.headers, () => response.destroy()),
    );
    try {
      await this.api(path, Object.fromEntries(new URLSearchParams(query)), left.signal, response);
    } catch (error) {
      if (left.signal.aborted) return;
      const { status, message } = failureOf(error);
      if (response.headersSent)
        response.end(`${JSON.stringify({ type: "failed", message } satisfies TailEvent)}\n`);
      else send(response, status, "text/plain", message);
    }
  }

  private async api(
    path: string,
    query: Visit["query"],
    signal: AbortSignal,
    response: ServerResponse,
  ): Promise<void> {
    const json = (value: object): void => send(response, 200, "application/json", JSON.stringify(value));
    if (path === "/api/live") return json((await this.watcher.next(Number(query["after"]), signal)).live);
    const [, kind, view = ""] = /^\/api\/(page|figures|tail)\/(\w+)$/.exec(path) ?? [];
    const [page, tail] = [
      kind === "tail" ? undefined : pages.get(view),
      kind === "tail" ? tails.get(view) : undefined,
    ];
    if (page === undefined && tail === undefined)
      throw new CommandFault("no-such-page", "There is no such page.");
    const counted = page === undefined ? "tail" : "page";
    if (this.inFlight[counted] >= (page === undefined ? tailsMax : pagesMax))
      throw new CommandFault(
        "busy",
        `The console has too many open ${counted}s. Close one, or try again.`,
        "later",
      );
    this.inFlight[counted] += 1;
    try {
      const snapshot = await this.watcher.snapshot(signal);
      const visit = { view, query, signal, snapshot, clients: this.clients, isRefresh: kind === "figures" };
      if (page !== undefined) json(await withOutages(visit, page));
      else if (tail !== undefined) await this.follow(visit, tail, response);
    } finally {
      this.inFlight[counted] -= 1;
    }
  }

  /** Sends a live tail. Its reader waits silently during an outage, so the watcher's rounds report those. */
  private async follow(
    first: Visit,
    tail: (visit: Visit) => AsyncIterable<TailEvent>,
    response: ServerResponse,
  ): Promise<void> {
    const { signal } = first;
    const visit = { ...first };
    const write = (event: TailEvent): boolean => {
      if (response.writableEnded) return true;
      if (!response.headersSent)
        response.writeHead(200, { ...commonHeaders, "content-type": "application/x-ndjson" });
      return response.write(`${JSON.stringify(event)}\n`);
    };
    const reportOutages = async (): Promise<void> => {
      for (let round = 0, reported: string | undefined; ;) {
        const { snapshot, live } = await this.watcher.next(round, signal);
        [round, visit.snapshot] = [live.round, snapshot];
        const text = outagesOf(visit)[0]?.text;
        if (text !== reported) write({ type: "outage", text });
        reported = text;
      }
    };
    const sendRows = async (): Promise<void> => {
      for await (const event of tail(visit)) if (!write(event)) await once(response, "drain", { signal });
    };
    // The end of the response aborts the other.
    await Promise.race([reportOutages(), sendRows()]);
    response.end();
  }

  async close(): Promise<void> {
    this.server.close();
    this.server.closeAllConnections();
    await Promise.all([this.watcher.close(), this.clients.close()]);
  }
}

async function withOutages(visit: Visit, read: (visit: Visit) => Promise<Page>): Promise<Page> {
  const outages = outagesOf(visit);
  try {
    const page = await read(visit);
    return { ...page, notices: [...outages, ...(page.notices ?? [])] };
  } catch (error) {
    const { code, message, retry } = commandFaultOf(error);
    const [outage] = outages;
    // An outage explains a timeout better than the client's message does.
    if (outage === undefined || failureOf(error).status !== 503) throw error;
    throw new CommandFault(code, `${outage.text} ${outage.advice}\n${capital(message)}`, retry);
  }
}

function failureOf(error: unknown): { readonly status: number; readonly message: string } {
  try {
    const { code, message } = commandFaultOf(error);
    const statuses: { readonly [code: string]: number } = {
      "not-authorised": 403,
      "bad-arguments": 400,
      "bad-configuration": 400,
    };
    const status = statuses[code] ?? (code.startsWith("no-such-") ? 404 : 503);
    return { status, message: capital(message) };
  } catch {
    reportBug(error);
    return { status: 500, message: "An internal error occurred. See the console's output." };
  }
}

function send(response: ServerResponse, status: number, type: string, body: string): void {
  response.writeHead(status, {
    ...commonHeaders,
    "content-type": `${type}; charset=utf-8`,
    "content-length": Buffer.byteLength(body),
    ...(status === 401 && { "www-authenticate": 'Basic realm="quorumlog console", charset="UTF-8"' }),
    ...(status === 405 && { allow: "GET" }),
  });
  response.end(body);
}
