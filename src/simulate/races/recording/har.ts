/** Reads a HAR 1.2 file as browsers export it. The file holds credentials, so no error quotes its contents. */
import * as fs from "node:fs";
import * as path from "node:path";
import { InputError } from "../../../prod/platform/process/command-fault.ts";
import { hostMessage } from "../../../prod/platform/process/host-error.ts";
import { fileText } from "../../text.ts";
import type { Fields } from "../../values.ts";
import { type Exchange, type Headers, header } from "./exchange.ts";
import { bodyMiBMax, type Exporter, objectsOf, replyText, requestBody, textOf } from "./har-bodies.ts";
import { repairRedirects } from "./safari-redirects.ts";

export interface HarEntry extends Exchange {
  /** Undefined for a URL such as `data:`, which is not requested from a server. */
  readonly origin: string | undefined;
  /** What the browser loaded, such as `script` or `fetch`, if it says so. */
  readonly resourceType: string;
  readonly source: "network" | "cache" | "service-worker";
  /** Why it cannot be replayed, and what to do. That matters only if it is a request to the service. */
  readonly problem: string | undefined;
}

const fileMiBMax = 256;
const token = /^[\w!#$%&'*+.^`|~-]+$/;
const controlCharacter = /(?![\t\x80-\x9f])\p{Cc}/u;
const excludeIt = "Exclude it with --skip, or use a script";
const exportAgain = "Export it again from the Network panel of the browser's developer tools.";

/** @throws InputError */
export function readHar(file: string): HarEntry[] {
  let bytes: Buffer;
  try {
    const stats = fs.statSync(file);
    if (!stats.isFile()) throw new InputError("It is not a regular file.");
    if (stats.size > fileMiBMax * 2 ** 20)
      throw new InputError(
        `It is larger than ${fileMiBMax} MiB. Filter the requests before you export them.`,
      );
    bytes = fs.readFileSync(file);
  } catch (error) {
    throw error instanceof InputError ? error : new InputError(hostMessage(error as Error));
  }
  return parseHar(bytes, path.dirname(file));
}

/**
 * @param directory where bodies in files of their own are.
 * @returns the entries in the order in which they started.
 * @throws InputError
 */
export function parseHar(bytes: Uint8Array, directory?: string): HarEntry[] {
  const { entries, creator } = Object(Object(parseJson(bytes)).log);
  if (!Array.isArray(entries))
    throw new InputError(`It is JSON, but not a HAR file: it has no array log.entries. ${exportAgain}`);
  const exporter: Exporter = { name: textOf(Object(creator).name), directory };
  const listed = entries.map((entry, index) => parseEntry(entry, index + 1, exporter));
  const isSafari = /webkit|safari/i.test(exporter.name) || entries.some((entry) => "_fetchType" in entry);
  const parsed = isSafari ? repairRedirects(listed) : listed;
  if (parsed.some(({ startedMs }) => Number.isNaN(startedMs)))
    return parsed.map((entry) => ({ ...entry, startedMs: 0 }));
  return parsed.sort((a, b) => a.startedMs - b.startedMs);
}

function parseJson(bytes: Uint8Array): unknown {
  const start = bytes.subarray(0, 2).toHex();
  if (start === "1f8b" || start === "504b") throw new InputError("It is compressed. Extract it first.");
  const text = fileText(bytes);
  if (text === undefined) throw new InputError(`It is not UTF-8 text. ${exportAgain}`);
  if (text.trim() === "") throw new InputError(`It is empty. ${exportAgain}`);
  try {
    return JSON.parse(text);
  } catch (error) {
    const position = /at position (\d+)/.exec((error as Error).message)?.[1];
    const line = position && ` at line ${text.slice(0, Number(position)).split("\n").length}`;
    throw new InputError(
      `It is not valid JSON${line ?? ""}, so it is not a complete HAR file. ${exportAgain}`,
    );
  }
}

function parseEntry(value: unknown, entry: number, exporter: Exporter): HarEntry {
  const malformed = (what: string): InputError => new InputError(`Entry ${entry} ${what}. ${exportAgain}`);
  const fields: Fields = Object(value);
  const [request, response]: [Fields, Fields] = [Object(fields["request"]), Object(fields["response"])];
  const [method, address] = [textOf(request["method"]), textOf(request["url"])];
  if (!/^[a-z][a-z\d+.-]*:/i.test(address.trim())) throw malformed("has no absolute request.url");
  // A page may ask for an invalid URL, which reaches no server.
  const url = URL.parse(address) ?? new URL("about:invalid");
  const isNetwork = /^(http|ws)s?:$/.test(url.protocol);
  const status = Number(response["status"] ?? 0);
  const content: Fields = Object(response["content"]);
  const posted: Fields = Object(request["postData"]);
  const headers = withDefaults(parseHeaders(request["headers"]), {
    cookie: cookiesOf(request).join("; "),
    "content-type": textOf(posted["mimeType"]),
  });
  const { body, type } = requestBody(posted, headers, exporter);
  const replyHeaders = withDefaults(parseHeaders(response["headers"]), {
    "set-cookie": cookiesOf(response),
    "content-type": textOf(content["mimeType"]),
    location: textOf(response["redirectURL"]),
  });
  const isCached = Boolean(fields["_fromCache"]) || /cache/i.test(textOf(fields["_fetchType"]));
  const hadBody =
    Number(header(headers, "content-length")) > 0 ||
    "_file" in posted ||
    (Number(request["bodySize"]) > 0 && !/^(GET|HEAD)$/i.test(method));
  const problemOf = (): string | undefined => {
    if (!Number.isInteger(status) || status > 999) return `has an invalid response.status. ${excludeIt}`;
    if (!token.test(method)) return `has no valid request.method. ${excludeIt}`;
    if (!Array.isArray(request["headers"] ?? []) || headers.some(([, text]) => controlCharacter.test(text)))
      return `has invalid request.headers. ${excludeIt}`;
    if (body.length > 0 || !hadBody) return undefined;
    if ("_file" in posted)
      return `has its body in a file that is not beside the recording, or that exceeds ${bodyMiBMax} MiB. Put it there, or record with Playwright's content: "embed"`;
    return `has a body that was not exported. ${exporter.name === "Playwright" ? 'Record with content: "embed"' : excludeIt}`;
  };
  return {
    entry,
    startedMs: Date.parse(textOf(fields["startedDateTime"])),
    origin: isNetwork ? url.origin.replace(/^ws/, "http") : undefined,
    method: method.toUpperCase(),
    target: url.pathname + url.search,
    headers: headers.map(([name, text]) => [name, name === "content-type" ? type : text]),
    body,
    reply: {
      status,
      headers: replyHeaders.filter(([, text]) => !controlCharacter.test(text)),
      text: replyText(content, exporter),
    },
    resourceType: url.protocol.startsWith("ws")
      ? "websocket"
      : (textOf(fields["_resourceType"]) || header(headers, "sec-fetch-dest")).toLowerCase(),
    source: isCached ? "cache" : response["_fetchedViaServiceWorker"] === true ? "service-worker" : "network",
    problem: problemOf(),
  };
}

/**
 * Drops what is not a header: the pseudo-headers of HTTP/2, and the request line that some exporters list. Also drops
 * a cookie that cannot be sent. Firefox joins the values of a repeated header with line breaks.
 */
function parseHeaders(value: unknown): Headers {
  const usableCookies = (text: string): string =>
    text
      .split(";")
      .filter((cookie) => !controlCharacter.test(cookie))
      .join(";");
  return objectsOf(value)
    .map(({ name, value }) => [textOf(name).trim().toLowerCase(), textOf(value)] as const)
    .filter(([name]) => token.test(name))
    .flatMap(([name, text]) =>
      text
        .split(/\r?\n/)
        .map((line) => [name, (name === "cookie" ? usableCookies(line) : line).trim()] as const),
    );
}

/** HAR repeats some headers in fields of their own, and some programs write only those. */
function withDefaults(headers: Headers, defaults: Readonly<Record<string, string | string[]>>): Headers {
  const missing = Object.entries(defaults)
    .filter(([name]) => header(headers, name) === "")
    .flatMap(([name, values]) => [values].flat().map((value) => [name, value] as const));
  return [...headers, ...missing.filter(([, value]) => value !== "" && !/\p{Cc}/u.test(value))];
}

function cookiesOf(message: Fields): string[] {
  return objectsOf(message["cookies"])
    .map(({ name, value }) => `${textOf(name)}=${textOf(value)}`)
    .filter((cookie) => !controlCharacter.test(cookie));
}
