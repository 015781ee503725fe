/**
 * Supplies the credentials whose source a recording lacks. A sanitized export has no cookies and no Authorization
 * headers, and Chrome omits the bodies of the pages that the user has left.
 */
import { type Exchange, type Headers, header, pathOf, type Reply } from "./exchange.ts";
import { isCsrfName } from "./names.ts";
import { type ValuePair, valuesOf } from "./reply-values.ts";
import { mapValues } from "./request-values.ts";

const tokenName = /^((access|auth|session)[_-]?)?token$|^(jwt|authorization)$/i;
const loginPath = /log-?in|sign-?(in|up)|auth|session|register|refresh/i;

export class MissingCredentials {
  /** The latest live value of each name, the newest last. */
  readonly #latest = new Map<string, string>();
  /** Every value that a recorded request has. */
  readonly #sent = new Set<string>();
  readonly #isSanitized: boolean;
  #token: string | undefined;

  constructor(exchanges: readonly Exchange[]) {
    this.#isSanitized = isSanitized(exchanges);
    for (const exchange of exchanges)
      mapValues(exchange, (value) => {
        this.#sent.add(value);
        return value;
      });
  }

  learn({ target, body }: Exchange, live: Reply, pairs: readonly ValuePair[]): void {
    const isLogin = loginPath.test(pathOf(target)) || (typeof body === "string" && /password/i.test(body));
    for (const { name, live: value, isListed } of valuesOf(live)) {
      if (isListed) continue;
      this.#latest.delete(name);
      this.#latest.set(name, value);
      if (!isLogin || !tokenName.test(name)) continue;
      // A token that the recording shows in a request did not go into the header that was removed.
      if (!pairs.some((pair) => pair.live === value && this.#sent.has(pair.recorded))) this.#token = value;
    }
  }

  /** The CSRF token for a field or a header whose recorded value no response held. */
  csrfToken(name: string): string | undefined {
    if (!isCsrfName(name)) return undefined;
    return this.#latest.get(name) ?? [...this.#latest].findLast(([other]) => isCsrfName(other))?.[1];
  }

  /** @param templates headers in which `{name}` is the latest value of that name. They wait until there is one. */
  headersFor({ reply }: Exchange, templates: Headers): Headers {
    // The recorded request was refused, so it had no valid credentials.
    if (reply.status === 401) return [];
    const headers = templates.flatMap(([name, template]) => {
      const values = template
        .split(/\{([\w.-]+)\}/)
        .map((part, n) => (n % 2 === 0 ? part : this.#latest.get(part)));
      return values.includes(undefined) ? [] : [[name, values.join("")] as const];
    });
    const needsBearer =
      this.#isSanitized && this.#token !== undefined && header(templates, "authorization") === "";
    return needsBearer ? [...headers, ["authorization", `Bearer ${this.#token}`]] : headers;
  }
}

export function isSanitized(exchanges: readonly Exchange[]): boolean {
  return exchanges.every(
    ({ headers }) => header(headers, "authorization") + header(headers, "cookie") === "",
  );
}
