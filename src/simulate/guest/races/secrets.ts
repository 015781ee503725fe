/** Keeps credentials out of reports. A script may have been recorded with a real account. */
import { inspect } from "node:util";
import { decoded } from "../../races/recording/exchange.ts";
import type { Headers } from "./http-message.ts";
import {
  credentialHeader,
  isSecretName,
  replaceFields,
  secretsInBody,
  secretsInUrl,
} from "./secret-fields.ts";

const mask = "***";
/** A shorter value is masked only in its field, and where it is a whole string or number of a structure. */
const keyChars = 3;
/** A text that begins like a credential for this long is one too, such as the token of another trial. */
const distinctChars = 12;
/** Such as the value of `Access-Control-Allow-Credentials`. Masking it would hide the values of other columns. */
const keyword = /^(true|false|null|undefined)$/;
/** These hold our own terms and the names of hosts, which a password may equal. */
const structuralKeys: readonly string[] = ["kind", "side", "stream", "host", "to"];
/** What follows a value that a report has truncated. A cut may split a character. */
const truncation = /^(?:[\ud800-\udbff\ufffd]?…|['"`]\.\.\. \d)/;

/** How a service or a report may rewrite a value. */
const encodings: readonly ((text: string) => string)[] = [
  (text) => JSON.stringify(text).slice(1, -1),
  // `util.inspect` escapes an apostrophe only if the text has all three kinds of quote.
  (text) => inspected(text),
  (text) => inspected(text).replaceAll("'", "\\'"),
  (text) => text.replaceAll("'", "''"),
  (text) => text.replaceAll('"', '""'),
  (text) => encodeURIComponent(text.toWellFormed()),
  (text) => new URLSearchParams({ "": text }).toString().slice(1),
  (text) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;"),
];

export class Secrets {
  private readonly values = new Set<string>();
  /** Every spelling of every value, by its first `keyChars` characters. */
  private readonly spellings = new Map<string, Set<string>>();

  /** Matches the short values of bodies. No name need mark one, as in `password: { new: "ab" }`. */
  private shortValues: RegExp | undefined;
  private readonly shortPatterns = new Set<string>();

  /** Remembers the credentials of an HTTP message, so that they are also masked where no name marks them. */
  learn({
    path = "",
    headers = [],
    body,
  }: {
    path?: string;
    headers?: Headers;
    body: Buffer | string;
  }): void {
    const inBody = secretsInBody(body.toString());
    const values = [
      ...headers.flatMap(([name, value]) => secretsInHeader(name, value)),
      ...secretsInUrl(path),
      ...inBody,
    ];
    for (const value of values) this.add(value);
    const { size } = this.shortPatterns;
    for (const pattern of inBody.flatMap(patternsOfShort)) this.shortPatterns.add(pattern);
    if (this.shortPatterns.size > size) this.shortValues = new RegExp([...this.shortPatterns].join("|"), "g");
  }

  /** A copy of plain data in which every text is masked. */
  masked<Value>(value: Value): Value {
    if (typeof value === "string") {
      const text = replaceFields(this.withoutValues(value), () => mask);
      return (this.shortValues === undefined ? text : text.replace(this.shortValues, mask)) as Value;
    }
    if (Array.isArray(value)) return value.map((item) => this.masked(item)) as Value;
    if (typeof value !== "object" || value === null) return value;
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [
        key,
        structuralKeys.includes(key) ? item : this.masked(item),
      ]),
    ) as Value;
  }

  private withoutValues(text: string): string {
    let result = "";
    // Values may overlap, so the search continues inside a match.
    let maskedUntil = 0;
    for (let at = 0; at < text.length; at++) {
      let end = at;
      for (const spelling of this.spellings.get(text.slice(at, at + keyChars)) ?? [])
        end = Math.max(end, endOfMatch(text, at, spelling));
      if (at >= maskedUntil) result += end > at ? mask : text[at];
      maskedUntil = Math.max(maskedUntil, end);
    }
    return result;
  }

  private add(value: string): void {
    if (keyword.test(value) || this.values.has(value)) return;
    this.values.add(value);
    // Twice, as for JSON in a parameter of a statement.
    const spellings = [...encoded(encoded(new Set([value])))];
    // A report may join the lines of a value, or show them apart.
    const lines = value.split("\n").filter((line) => line.length >= distinctChars);
    for (const spelling of [
      ...spellings,
      ...spellings.map((text) => text.replace(/\s+/g, " ").trim()),
      ...lines,
    ]) {
      if (spelling.length < keyChars) continue;
      const key = spelling.slice(0, keyChars);
      this.spellings.set(key, (this.spellings.get(key) ?? new Set<string>()).add(spelling));
    }
  }
}

function inspected(text: string): string {
  return text.replace(/[\p{Cc}\\]/gu, (char) => inspect(char).slice(1, -1));
}

function encoded(texts: ReadonlySet<string>): Set<string> {
  return new Set([...texts].flatMap((text) => [text, ...encodings.map((encode) => encode(text))]));
}

/** Where a value that is too short to be recognized elsewhere is an element of JSON or of an inspected object. */
function patternsOfShort(value: string): string[] {
  const number = String.raw`(?<=(?:[:[,]|%3A|%5B|%2C)\s{0,8})${value}(?=\s*(?:[,\]}…]|%2C|%5D|%7D|$))`;
  const patterns = /^\d{1,5}$/.test(value) ? [number] : [];
  if (value === "" || value.length >= keyChars) return patterns;
  const spellings = [...encoded(encoded(new Set([value])))].map(RegExp.escape).join("|");
  return [...patterns, String.raw`(?<=["'\x60]|%22)(?:${spellings})(?=\\*["'\x60]|(?:%5C)*%22|…)`];
}

function secretsInHeader(name: string, value: string): string[] {
  if (/^(location|referer)$/i.test(name)) return secretsInUrl(value);
  if (!credentialHeader.test(name)) return [];
  if (/cookie/i.test(name))
    return value
      .split(";", /^set/i.test(name) ? 1 : undefined)
      .flatMap((cookie) => partsOf(cookie.replace(/[^=]*=/, "")))
      .filter((part) => part.length >= 8);
  if (!/authorization/i.test(name)) return [value];
  const token = value.replace(/^\w+ /, "");
  if (!/^basic /i.test(value)) return [token];
  return [
    token,
    Buffer.from(token, "base64")
      .toString()
      .replace(/[^:]*:/, ""),
  ];
}

/** The database holds the id of a signed cookie, such as `s:ID.SIGNATURE`, without the rest. */
function partsOf(cookie: string): string[] {
  return [cookie, decoded(cookie), ...(decoded(cookie).match(/[\w-]{16,}/g) ?? [])];
}

/** @returns `start` if the secret, or a truncated copy of it, does not begin there. */
function endOfMatch(text: string, start: number, secret: string): number {
  let end = start;
  while (end - start < secret.length && text[end] === secret[end - start]) end++;
  const [before, after] = [text.slice(Math.max(0, start - 3), start), text.slice(end)];
  const isWhole = end - start === secret.length;
  if (end - start >= distinctChars) return isWhole ? end : end + after.search(/[\s"'&,;)…]|$/);
  // A short value may be part of an unrelated word, but may follow an escape.
  if (/[a-z\d]$/i.test(before) && !/(%..|\\.)$/.test(before)) return start;
  if (!isWhole) return truncation.test(after) ? end : start;
  // A number or a word such as `password` also occurs in statements and results.
  const isCommon = /^\d{1,5}$/.test(secret) || (/^[a-z]+$/.test(secret) && isSecretName(secret));
  const standsAlone = isCommon
    ? /['"=/]$/.test(before) && !/^(\w|\\?":)/.test(after)
    : !/^[a-z\d@]/i.test(after);
  return standsAlone ? end : start;
}
