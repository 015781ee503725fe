/** The cookies of a replay. */
import { decoded, type Exchange, type Headers, headerValues, pathOf } from "./exchange.ts";

interface Cookie {
  readonly name: string;
  readonly value: string;
}

interface SetCookie extends Cookie {
  readonly path: string;
  readonly isDeleted: boolean;
}

function parseCookie(text: string): Cookie {
  const [name = "", value = ""] = text.split(/=(.*)/s);
  return { name: name.trim(), value: value.trim() };
}

function parseCookies(headers: Headers): Cookie[] {
  return headerValues(headers, "cookie")
    .flatMap((line) => line.split(";").map(parseCookie))
    .filter(({ name }) => name !== "");
}

export function parseSetCookies(headers: Headers): SetCookie[] {
  return headerValues(headers, "set-cookie").map((line) => {
    const attribute = (name: string): string | undefined =>
      new RegExp(`; *${name}=([^;]*)`, "i").exec(line)?.[1];
    const seconds = attribute("max-age");
    const isDeleted =
      seconds === undefined ? Date.parse(attribute("expires") ?? "") <= Date.now() : Number(seconds) <= 0;
    return { ...parseCookie(line.replace(/;.*/s, "")), path: attribute("path") ?? "/", isDeleted };
  });
}

/**
 * The recording says which cookies each request had, so it can hold the sessions of several users. Those that it
 * never shows, as in a sanitized export, are sent as a browser would.
 */
export class CookieJar {
  readonly #latest = new Map<string, SetCookie>();
  /** Live values by recorded `name=value`. */
  readonly #replacements = new Map<string, string>();
  readonly #recordedNames: ReadonlySet<string>;

  constructor(exchanges: readonly Exchange[]) {
    const cookies = exchanges.flatMap(({ headers, reply }) => [
      ...parseCookies(headers),
      ...parseSetCookies(reply.headers),
    ]);
    this.#recordedNames = new Set(cookies.map(({ name }) => name));
  }

  learn(recorded: Headers, live: Headers): void {
    for (const cookie of parseSetCookies(live)) {
      if (cookie.isDeleted) this.#latest.delete(cookie.name);
      else this.#latest.set(cookie.name, cookie);
    }
    for (const { name, value } of parseSetCookies(recorded)) {
      const latest = this.#latest.get(name);
      if (latest !== undefined) this.#replacements.set(`${name}=${value}`, latest.value);
    }
  }

  /** @param translate handles the cookies that a page's script has set. @returns the Cookie header. */
  headerFor(
    { headers, target }: Pick<Exchange, "headers" | "target">,
    translate: (cookie: Cookie) => string,
  ): string {
    const recorded = parseCookies(headers).map(({ name, value }) => {
      const live = this.#replacements.get(`${name}=${value}`) ?? this.#latest.get(name)?.value;
      if (live !== undefined) return { name, value: live };
      const translated = translate({ name, value: decoded(value) });
      return { name, value: translated === decoded(value) ? value : encodeURIComponent(translated) };
    });
    const unrecorded = [...this.#latest.values()].filter(
      ({ name, path }) =>
        !this.#recordedNames.has(name) && `${pathOf(target)}/`.startsWith(path.replace(/\/?$/, "/")),
    );
    return [...recorded, ...unrecorded].map(({ name, value }) => `${name}=${value}`).join("; ");
  }
}
