/** Finds the values of fields whose names suggest a credential. */
import { decoded } from "../../races/recording/exchange.ts";

const secretWord =
  "(?:passw|passphrase|pwd|secret|token|api[-_]?key|authorization|cookie|session|credential|[cx]srf|jwt)";
export const credentialHeader: RegExp = new RegExp(`${secretWord}|^x-auth`, "i");
/** Under these names a number is a credential too, unlike in `tokens: 100`. */
const codeWord = "(?:passw|passcode|pwd|(?<![a-z])(?:pass|pin|t?otp|cv[cv])(?![a-z]))";
const word = `(?:${secretWord}|${codeWord}|private[-_]?key)`;
const [secretName, codeName] = [new RegExp(word, "i"), new RegExp(codeWord, "i")];
/** Deeper JSON is searched as text. */
const depthMax = 64;

const name = String.raw`${word}(?:[\w\[\]-]|%5[bd]){0,40}`;
/** A name in plain text, such as YAML or a log. It ends in its word, unlike `sessions`, and is not a URL's path. */
const plainName = String.raw`(?:${word}|passw(?:or)?d|credentials|(?-i:(?<=[a-z])(?:Pass|Pin|Otp)))(?<!/[\w-]{1,60})`;
/** A line ends an unquoted value, as does the string or the object that contains it. */
const plainEnd = String.raw`\\[nr]|\\?["'](?:[,\]})]|$)|, \w+: | \}`;
const assigns = String.raw`${name}(?:\\?["'])?\s{0,8}[:=]\s{0,8}`;
/** Each captures what precedes a value, and the value up to its closing delimiter or the end of the text. */
const fieldPatterns = [
  // JSON inside a string.
  String.raw`(${assigns}\\")((?:\\\\\\?.|(?!\\").)+)`,
  String.raw`(${assigns}")((?:[^"\\]|\\.)+)`,
  String.raw`(${assigns}')((?:[^'\\]|\\.|'')+)`,
  `(${assigns}\`)([^\`]+)`,
  String.raw`(${codeWord}\w{0,40}\\?"\s{0,8}:\s{0,8})(\d+)`,
  // A part of a multipart body, also with its line breaks replaced by spaces.
  String.raw`(; name="[^"]{0,40}?${name}"\s+)((?:(?!\s+--).)+)`,
  String.raw`(<[\w:]{0,40}?${name}(?: [^<>]{0,200})?>)(<!\[CDATA\[.*?(?:\]\]>|$)|[^<]+)`,
  String.raw`(://[^\s:/@]{0,100}:)([^\s/"']+)(?=@)`,
  String.raw`(${plainName}:[ \t]{1,8}|(?<![^\n])passw(?:or)?d:)(?![\s'"\x60{[]|\\"|(?:null|undefined|true|false)\b)((?:(?!${plainEnd})[^\r\n])+)`,
  // A form, a query or a row. SQL has placeholders and counters here.
  String.raw`(${name}=)(?!['"<\x60]|\\"|null\b|(?:[$?:@]\w*|\d{1,6})(?:[&\s,;)]|$))([^&\s"]*[^&\s",;)])`,
];
const field = new RegExp(fieldPatterns.join("|"), "gis");

export function isSecretName(text: string): boolean {
  return secretName.test(separated(text));
}

/** `userPin` has the word `pin`, and `shipping` does not. */
function separated(text: string): string {
  return text.replace(/([a-z])([A-Z])/g, "$1_$2");
}

/** For text that cannot be parsed, because it is truncated or of an unknown format. */
export function replaceFields(text: string, replace: (value: string) => string): string {
  return text.replace(field, (_, ...groups: unknown[]) => {
    const [start, value] = groups.filter((group) => group !== undefined);
    return `${start}${replace(`${value}`)}`;
  });
}

/** The credentials in a body, decoded and as they were sent. Clients often declare a wrong type, so it is not trusted. */
export function secretsInBody(body: string): string[] {
  const found: string[] = [];
  /** @param outer the secret name that the value is nested in, if any. */
  const visit = (value: unknown, key: string, outer: string, depth: number): void => {
    const isSecret = outer !== "" || isSecretName(key);
    if (typeof value === "number" && codeName.test(separated(`${outer} ${key}`))) found.push(`${value}`);
    else if (typeof value === "string" && isSecret) found.push(value);
    else if (typeof value === "string" && depth < depthMax) search(value, depth + 1);
    else if (typeof value === "object" && value !== null && depth < depthMax)
      for (const [inner, item] of Object.entries(value))
        if (Array.isArray(value)) visit(item, key, outer, depth + 1);
        // A session is a record of ordinary values, unlike `password: { old, new }`.
        else
          visit(
            item,
            fieldName(value, inner),
            outer || (isSecret && !/session/i.test(key) ? key : ""),
            depth + 1,
          );
  };
  const search = (text: string, depth: number): void => {
    const json = parsedJson(text);
    const fields = json === undefined ? (multipartFields(text) ?? formFields(text)) : [["", json] as const];
    for (const [key, value] of fields) visit(value, key, "", depth);
    replaceFields(text, (value) => {
      found.push(value, `${parsedJson(`["${value}"]`) ?? decoded(value)}`);
      return "";
    });
  };
  search(body, 0);
  return found;
}

/** A form may be sent as a list of `{ name, value }`, as by jQuery's `serializeArray`. */
function fieldName(object: { readonly name?: unknown; readonly key?: unknown }, key: string): string {
  const given = object.name ?? object.key;
  return key === "value" && typeof given === "string" ? given : key;
}

/** The credentials in the query of a URL. */
export function secretsInUrl(url: string): string[] {
  return [...secretsInBody(url), ...secretsInBody(url.replace(/^[^?#]*.?/s, ""))];
}

function parsedJson(text: string): object | undefined {
  try {
    return /^\s*[{[]/.test(text) ? JSON.parse(text) : undefined;
  } catch {
    // It is searched as text.
    return undefined;
  }
}

function formFields(text: string): (readonly [string, string])[] {
  return /^[\w%.[\]-]+=/.test(text) ? [...new URLSearchParams(text)] : [];
}

/** Source: RFC 7578. */
function multipartFields(text: string): (readonly [string, string])[] | undefined {
  const [boundary] = /^--[^\r\n]+(?=\r\n)/.exec(text) ?? [];
  if (boundary === undefined) return undefined;
  return text.split(`\r\n${boundary}`).map((part) => {
    const [head = ""] = part.split("\r\n\r\n", 1);
    return [/; name="?([^"\r;]*)/i.exec(head)?.[1] ?? "", part.slice(head.length + 4)];
  });
}
