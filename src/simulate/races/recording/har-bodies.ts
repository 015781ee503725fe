/** The bodies in a HAR file, which each exporter writes in its own way. */
import { isUtf8 } from "node:buffer";
import * as fs from "node:fs";
import * as path from "node:path";
import type { Fields } from "../../values.ts";
import { type Headers, header, replyCharsMax } from "./exchange.ts";

export interface Exporter {
  /** `log.creator.name`. */
  readonly name: string;
  /** The directory of the HAR file, if it is one. */
  readonly directory: string | undefined;
}

export const bodyMiBMax = 8;

/** Their `params` hold what was typed. Those of Chrome hold what was sent. */
const decodesParameters = /playwright|firefox|mitmproxy|webkit|charles|fiddler/i;
const escapedText = /^([\w.*~+!'()-]|%[\da-f]{2})*$/i;

export function textOf(value: unknown): string {
  return typeof value === "string" || typeof value === "number" ? String(value) : "";
}

export function objectsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.map(Object) : [];
}

/** @returns the body, and its content type, which gains a boundary if the parts are assembled here. */
export function requestBody(
  posted: Fields,
  headers: Headers,
  exporter: Exporter,
): { body: string | Uint8Array; type: string } {
  const [text, params] = [textOf(posted["text"]), objectsOf(posted["params"])];
  const type = header(headers, "content-type");
  const isBase64 = text !== "" && (posted["encoding"] ?? posted["_encoding"]) === "base64";
  const bytes = isBase64 ? Buffer.from(text, "base64") : attachment(posted, exporter, bodyMiBMax * 2 ** 20);
  if (bytes !== undefined) return { body: isUtf8(bytes) ? bytes.toString() : new Uint8Array(bytes), type };
  if (text !== "" || params.length === 0) return { body: text, type };
  if (!/^multipart\//i.test(type)) return { body: formOf(params, headers, exporter), type };
  const boundary = "quorumlog-form-boundary";
  const parts = params.map(({ name, value, fileName, contentType }) => {
    const file = textOf(fileName) && `; filename="${textOf(fileName)}"`;
    const partType = textOf(contentType) && `Content-Type: ${textOf(contentType)}\r\n`;
    return `--${boundary}\r\nContent-Disposition: form-data; name="${textOf(name)}"${file}\r\n${partType}\r\n${textOf(value)}\r\n`;
  });
  return { body: `${parts.join("")}--${boundary}--\r\n`, type: `multipart/form-data; boundary=${boundary}` };
}

export function replyText(content: Fields, exporter: Exporter): string | undefined {
  const { text, encoding, size } = content;
  if (typeof text !== "string" || text === "")
    return attachment(content, exporter, replyCharsMax)?.toString() ?? (Number(size) > 0 ? undefined : "");
  if (text.length > replyCharsMax) return undefined;
  return encoding === "base64" ? Buffer.from(text, "base64").toString() : text;
}

/** `take%20off` may have been typed or sent. The length of the body shows which, or else the exporter's name. */
function formOf(params: readonly Fields[], headers: Headers, exporter: Exporter): string {
  const pairs = params.map(({ name, value }): [string, string] => [textOf(name), textOf(value)]);
  const asSent = pairs.map((pair) => pair.join("=")).join("&");
  const length = header(headers, "content-length");
  const seemsEscaped =
    exporter.name === "WebInspector" ||
    (!decodesParameters.test(exporter.name) && pairs.flat().every((text) => escapedText.test(text)));
  const isAsSent = length === "" ? seemsEscaped : Number(length) === Buffer.byteLength(asSent);
  // A space and the plus sign that stands for it have the same length.
  return isAsSent ? asSent.replaceAll(" ", "+") : new URLSearchParams(pairs).toString();
}

/** Playwright may write a body to a file beside the HAR file. A recording cannot name a file elsewhere. */
function attachment(message: Fields, { directory }: Exporter, bytesMax: number): Buffer | undefined {
  const name = textOf(message["_file"] ?? message["_sha1"]);
  if (directory === undefined || !/^\w[\w.-]{0,200}$/.test(name)) return undefined;
  const file = path.join(directory, name);
  const stats = fs.lstatSync(file, { throwIfNoEntry: false });
  return stats?.isFile() && stats.size <= bytesMax ? fs.readFileSync(file) : undefined;
}
