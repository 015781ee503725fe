/** Keeps credentials out of reports. A script may have been recorded with a real account. */
import type { Headers } from "./http-message.ts";

const secretWord =
  "(?:passw|passphrase|pwd|secret|token|api[-_]?key|authorization|cookie|session|credential|[cx]srf|jwt)";
export const credentialHeader: RegExp = new RegExp(`${secretWord}|^x-auth`, "i");
const name = `[\\w.\\[\\]-]{0,40}?${secretWord}[\\w\\[\\]-]{0,40}`;
/** A field of JSON, a form or a query, a column of a row, or a part of a multipart body. The value may be cut off. */
const secretField = new RegExp(
  `(${name}\\\\?"\\s*:\\s*\\\\?"|name="${name}"\\s+|${name}(?:=|: )['"]|${name}=(?!['"<]|null\\b))([^"'&\\\\\\s]+)`,
  "gi",
);
const mask = "***";
/** A shorter value is masked only where it stands alone in quotes, and a longer one even if it is truncated. */
const prefixChars = 12;
const secretsMax = 2_000;
/** Such as the value of `Access-Control-Allow-Credentials`. Masking it would hide the values of other columns. */
const keyword = /^(true|false|null|undefined)$/;

export class Secrets {
  private readonly values = new Set<string>();
  private pattern: RegExp | undefined;

  learn(headers: Headers, text: string): void {
    for (const [headerName, value] of headers) {
      if (!credentialHeader.test(headerName)) continue;
      if (!/cookie/i.test(headerName)) this.add(value.replace(/^\w+ /, ""));
      else
        for (const cookie of value.split(";", /^set/i.test(headerName) ? 1 : undefined))
          for (const part of partsOf(cookie.replace(/[^=]*=/, ""))) this.add(part, 8);
    }
    for (const [, , value = ""] of text.slice(0, 100_000).matchAll(secretField)) this.add(value);
  }

  /** A copy of plain data in which every text is masked. */
  masked<Value>(value: Value): Value {
    if (typeof value === "string") return this.maskedText(value) as Value;
    if (Array.isArray(value)) return value.map((item) => this.masked(item)) as Value;
    if (typeof value !== "object" || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.masked(item)])) as Value;
  }

  private maskedText(text: string): string {
    this.pattern ??= new RegExp([...this.values].map(patternOf).join("|") || "(?!)", "g");
    return text
      .replace(this.pattern, mask)
      .replace(secretField, (field, start, value) =>
        /^[$?:@]\w*\W*$|^\d{1,6}\W*$/.test(value) && !/['"]$/.test(start)
          ? field
          : start + mask + (/['"]$/.test(start) ? "" : (/[,;)]+$/.exec(value)?.[0] ?? "")),
      );
  }

  private add(value: string, charsMin = 3): void {
    if (keyword.test(value)) return;
    for (const spelling of [value, decoded(value)])
      if (spelling.length >= charsMin && this.values.size < secretsMax) this.values.add(spelling);
    this.pattern = undefined;
  }
}

/** The database holds the id of a signed cookie, such as `s:ID.SIGNATURE`, without the rest. */
function partsOf(cookie: string): string[] {
  return [cookie, ...(decoded(cookie).match(/[\w-]{16,}/g) ?? [])];
}

function patternOf(secret: string): string {
  const escaped = secret
    .slice(0, prefixChars)
    .replace(/[^\w]/g, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return secret.length < prefixChars ? `(?<=['"=/])${escaped}(?![\\w@.-])` : `${escaped}[^\\s"'&,;)]*`;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    // It was not encoded.
    return text;
  }
}
