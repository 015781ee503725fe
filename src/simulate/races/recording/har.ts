/** Reads a HAR 1.2 file as browsers export it. The file holds credentials, so no error quotes its contents. */
import { isUtf8 } from "node:buffer";

import * as fs from "node:fs";
import { InputError } from "../../../prod/platform/process/command-fault.ts";
import { hostMessage } from "../../../prod/platform/process/host-error.ts";
import { fileText } from "../../text.ts";
import type { Fields } from "../../values.ts";
import { decoded, type Exchange, type Headers, header, replyCharsMax } from "./exchange.ts";

export interface HarEntry extends Exchange {
  /** Undefined for a URL such as `data:`, which is not requested from a server. */
  readonly origin: string | undefined;
  /** What the browser loaded, such as `script` or `fetch`, if it says so. */
  readonly resourceType: string;
  readonly source: "network" | "cache" | "service-worker";
  /** Whether the request had a body that the file does not hold. */
  readonly lacksBody: boolean;
}

const fileMiBMax = 256;
const token = /^[\w!#$%&'*+.^`|~-]+$/;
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
  return parseHar(bytes);
}

/** @returns the entries in the order in which they started. @throws InputError */
export function parseHar(bytes: Uint8Array): HarEntry[] {
  const { entries } = Object(Object(parseJson(bytes)).log);
  if (!Array.isArray(entries))
    throw new InputError(`It is JSON, but not a HAR file: it has no array log.entries. ${exportAgain}`);
  const parsed = entries.map((entry, index) => parseEntry(entry, index + 1));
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

function parseEntry(value: unknown, entry: number): HarEntry {
  const malformed = (what: string): InputError => new InputError(`Entry ${entry} ${what}. ${exportAgain}`);
  const fields: Fields = Object(value);
  const [request, response]: [Fields, Fields] = [Object(fields["request"]), Object(fields["response"])];
  const [method, address] = [textOf(request["method"]), textOf(request["url"])];
  if (!URL.canParse(address)) throw malformed("has no absolute request.url");
  const url = new URL(address);
  const isNetwork = /^(http|ws)s?:$/.test(url.protocol);
  const status = Number(response["status"] ?? 0);
  if (!Number.isInteger(status) || status > 999) throw malformed("has an invalid response.status");
  if (isNetwork && status > 0 && !token.test(method)) throw malformed("has no valid request.method");
  const headersOf = (part: string, message: Fields): Headers => {
    const headers = parseHeaders(message["headers"] ?? []);
    if (headers === undefined) throw malformed(`has invalid ${part}.headers`);
    return headers;
  };
  const content: Fields = Object(response["content"]);
  const posted: Fields = Object(request["postData"]);
  const headers = withDefaults(headersOf("request", request), {
    cookie: cookiesOf(request).join("; "),
    "content-type": textOf(posted["mimeType"]),
  });
  const { body, type } = parseBody(posted, header(headers, "content-type"));
  const replyHeaders = withDefaults(headersOf("response", response), {
    "set-cookie": cookiesOf(response),
    "content-type": textOf(content["mimeType"]),
    location: textOf(response["redirectURL"]),
  });
  const isCached = Boolean(fields["_fromCache"]) || /cache/i.test(textOf(fields["_fetchType"]));
  return {
    entry,
    startedMs: Date.parse(textOf(fields["startedDateTime"])),
    origin: isNetwork ? url.origin.replace(/^ws/, "http") : undefined,
    method: method.toUpperCase(),
    target: url.pathname + url.search,
    headers: headers.map(([name, text]) => [name, name === "content-type" ? type : text]),
    body,
    reply: { status, headers: replyHeaders, text: replyText(content) },
    resourceType: url.protocol.startsWith("ws")
      ? "websocket"
      : (textOf(fields["_resourceType"]) || header(headers, "sec-fetch-dest")).toLowerCase(),
    source: isCached ? "cache" : response["_fetchedViaServiceWorker"] === true ? "service-worker" : "network",
    lacksBody: body.length === 0 && Number(header(headers, "content-length")) > 0,
  };
}

function textOf(value: unknown): string {
  return typeof value === "string" || typeof value === "number" ? String(value) : "";
}

function objectsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.map(Object) : [];
}

/** Drops the pseudo-headers of HTTP/2. Firefox joins the values of a repeated header with line breaks. */
function parseHeaders(value: unknown): Headers | undefined {
  const headers = objectsOf(value)
    .map(({ name, value }) => [textOf(name).trim().toLowerCase(), textOf(value)] as const)
    .filter(([name]) => !name.startsWith(":"))
    .flatMap(([name, text]) => text.split(/\r?\n/).map((line) => [name, line.trim()] as const));
  const isValid = headers.every(([name, text]) => token.test(name) && !/(?![\t\x80-\x9f])\p{Cc}/u.test(text));
  return Array.isArray(value) && isValid ? headers : undefined;
}

/** HAR repeats some headers in fields of their own, and some programs write only those. */
function withDefaults(headers: Headers, defaults: Readonly<Record<string, string | string[]>>): Headers {
  const missing = Object.entries(defaults)
    .filter(([name]) => header(headers, name) === "")
    .flatMap(([name, values]) => [values].flat().map((value) => [name, value] as const));
  return [...headers, ...missing.filter(([, value]) => value !== "" && !/\p{Cc}/u.test(value))];
}

function cookiesOf(message: Fields): string[] {
  return objectsOf(message["cookies"]).map(({ name, value }) => `${textOf(name)}=${textOf(value)}`);
}

/** @returns the body, and its content type, which gains a boundary if the parts are assembled here. */
function parseBody(posted: Fields, type: string): { body: string | Uint8Array; type: string } {
  const [text, params] = [textOf(posted["text"]), objectsOf(posted["params"])];
  if ((posted["encoding"] ?? posted["_encoding"]) === "base64") {
    const bytes = Buffer.from(text, "base64");
    return { body: isUtf8(bytes) ? bytes.toString() : new Uint8Array(bytes), type };
  }
  if (text !== "" || params.length === 0) return { body: text, type };
  if (!/^multipart\//i.test(type)) {
    // Chrome writes parameters as they were sent, and Firefox decodes them.
    const escaped = (value: unknown): string =>
      encodeURIComponent(decoded(Buffer.from(textOf(value)).toString()));
    return { body: params.map(({ name, value }) => `${escaped(name)}=${escaped(value)}`).join("&"), type };
  }
  const boundary = "quorumlog-form-boundary";
  const parts = params.map(({ name, value, fileName, contentType }) => {
    const file = textOf(fileName) && `; filename="${textOf(fileName)}"`;
    const partType = textOf(contentType) && `Content-Type: ${textOf(contentType)}\r\n`;
    return `--${boundary}\r\nContent-Disposition: form-data; name="${textOf(name)}"${file}\r\n${partType}\r\n${textOf(value)}\r\n`;
  });
  return { body: `${parts.join("")}--${boundary}--\r\n`, type: `multipart/form-data; boundary=${boundary}` };
}

function replyText({ text, encoding, size }: Fields): string | undefined {
  if (typeof text !== "string" || text === "") return Number(size) > 0 ? undefined : "";
  if (text.length > replyCharsMax) return undefined;
  return encoding === "base64" ? Buffer.from(text, "base64").toString() : text;
}
