import { createHash, randomBytes, timingSafeEqual, X509Certificate } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { isLoopback } from "../../prod/platform/process/address.ts";
import { latest, sourceOf } from "../../prod/platform/process/watched-files.ts";
import { LoginLimit } from "./login-limit.ts";

export interface Refusal {
  readonly status: number;
  readonly text: string;
  readonly retrySeconds?: number;
}

export interface GateOptions {
  /** The PEM certificate, if the console uses HTTPS. It is then reachable under the names in that certificate. */
  readonly https: { readonly cert: string } | undefined;
  /** Passwords by user, if the console requires a login. */
  readonly users: ReadonlyMap<string, string> | undefined;
  /** Whether the console may read what another user of its machine may not. */
  readonly holdsCredentials: boolean;
}

const tokenBytes = 24;
const digestOf = (bytes: string | Buffer): Buffer => createHash("sha256").update(bytes).digest();

/** Decides which requests the console answers. It holds the cluster's credentials, so other web pages must not use it. */
export class Gate {
  /**
   * The path under which all routes lie. It is a random token if the console has credentials but no users. Unlike a
   * cookie, a path is not sent to the other ports of this machine.
   */
  readonly root: string;
  private readonly limit = new LoginLimit();
  private readonly https: GateOptions["https"];
  private readonly users: GateOptions["users"];

  constructor({ https, users, holdsCredentials }: GateOptions) {
    const needsToken = holdsCredentials && users === undefined;
    this.root = needsToken ? `/${randomBytes(tokenBytes).toString("hex")}/` : "/";
    this.https = https;
    this.users = users;
  }

  /** Calls `revoke` if the login of a request in progress becomes invalid. @returns a function that stops watching. */
  watchLogin({ authorization = "" }: IncomingHttpHeaders, revoke: () => void): () => void {
    return (
      sourceOf(this.users)?.watch({ changed: () => this.admits(authorization) || revoke() }) ??
      (() => undefined)
    );
  }

  /** @param address the client's. */
  refusal(method: string, headers: IncomingHttpHeaders, path: string, address: string): Refusal | undefined {
    const { host = "", origin, authorization = "", "sec-fetch-site": site = "none" } = headers;
    // A foreign name that resolves to this address would make the attacker's page same-origin (DNS rebinding).
    if (!this.isOwnHost(host)) {
      const names = this.https === undefined ? "localhost or 127.0.0.1" : "a name in its certificate";
      return { status: 403, text: `The console does not answer to this host name. Use ${names}.` };
    }
    const own = `${this.https === undefined ? "http" : "https"}://${host}`.toLowerCase();
    // Other sites may link to the start page.
    const isPage = path.length === this.root.length;
    const isForeign =
      (origin !== undefined && origin !== own) || (!isPage && site !== "same-origin" && site !== "none");
    if (isForeign) return { status: 403, text: "The console does not answer requests from other sites." };
    if (method !== "GET") return { status: 405, text: "The console is read-only." };
    if (!timingSafeEqual(digestOf(path.slice(0, this.root.length)), digestOf(this.root)))
      return {
        status: 403,
        text: "Open the whole URL that the console printed. Its token changes at each start.",
      };
    // The right password is refused too, or the response would still confirm a guess.
    const retrySeconds = this.limit.waitSeconds(address, performance.now());
    if (retrySeconds > 0)
      return { status: 429, text: `Too many failed logins. Try again in ${retrySeconds} s.`, retrySeconds };
    if (this.admits(authorization)) return undefined;
    if (authorization !== "")
      this.limit.failed(address, digestOf(authorization).toString("hex"), performance.now());
    return { status: 401, text: "Log in with a user name and a password." };
  }

  /** Any port is accepted, because a tunnel may change it. */
  private isOwnHost(header: string): boolean {
    const [, bracketed, plain] =
      /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/.exec(header.toLowerCase()) ?? [];
    const host = bracketed ?? plain;
    if (host === undefined) return false;
    if (isLoopback(host)) return true;
    const certificate = this.https && new X509Certificate(latest(this.https).cert);
    return (isIP(host) === 0 ? certificate?.checkHost(host) : certificate?.checkIP(host)) !== undefined;
  }

  private admits(authorization: string): boolean {
    if (this.users === undefined) return true;
    const given = digestOf(Buffer.from(/^basic +(\S+)$/i.exec(authorization)?.[1] ?? "", "base64"));
    const logins = [...latest(this.users)].map(([user, password]) => digestOf(`${user}:${password}`));
    return logins.filter((login) => timingSafeEqual(login, given)).length > 0;
  }
}
