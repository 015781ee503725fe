/** Visits the values in a request. Everything that the visitor does not change stays as it was, byte for byte. */
import { decoded, type Exchange, header } from "./exchange.ts";
import { nounsOf, ownerBelow, type Slot } from "./names.ts";

export type Request = Pick<Exchange, "method" | "target" | "headers" | "body">;
export interface RequestSlot extends Slot {
  readonly isInPath?: boolean;
}
/** @returns the value to send instead. */
export type Visitor = (value: string, slot: RequestSlot) => string;

/** The strings and numbers of a JSON text. */
export const jsonScalars: RegExp = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const jsonTokens = new RegExp(`(${jsonScalars.source})(\\s*:)?|[{}]`, "g");
/** They describe the browser or the body. Cookies have rules of their own. */
const fixedHeader = /^(accept.*|sec-.*|user-agent|content-type|origin|cookie)$/;

export function mapValues({ method, target, headers, body }: Request, visit: Visitor): Request {
  const owner = nounsOf(target).at(-1) ?? "";
  const mapHeader = (name: string, value: string): string => {
    if (name === "referer") return value.replace(/(?<=^\w+:\/\/[^/]*)\/.*/, (rest) => mapTarget(rest, visit));
    if (fixedHeader.test(name)) return value;
    const [, scheme = "", rest = ""] = /^((?:Bearer|Token|JWT) +)?(.*)$/is.exec(value) ?? [];
    return scheme + visit(rest, { name: name === "if-match" ? "etag" : name, owner });
  };
  return {
    method,
    target: mapTarget(target, visit),
    headers: headers.map(([name, value]) => [name, mapHeader(name, value)]),
    body: mapBody(body, header(headers, "content-type"), owner, visit),
  };
}

function mapTarget(target: string, visit: Visitor): string {
  const [path = "", query] = target.split(/\?(.*)/s);
  const segments = path.split("/").map((segment, index, all) => {
    const [, stem = "", extension = ""] = /^(.*?)(\.json)?$/s.exec(segment) ?? [];
    const slot = { name: "id", owner: all[index - 1] ?? "", isInPath: true };
    return mapEscaped(stem, decoded(stem), slot, visit) + extension;
  });
  return (
    segments.join("/") + (query === undefined ? "" : `?${mapForm(query, nounsOf(path).at(-1) ?? "", visit)}`)
  );
}

function mapEscaped(text: string, value: string, slot: RequestSlot, visit: Visitor): string {
  const mapped = mapText(value, slot, visit);
  return mapped === value ? text : encodeURIComponent(mapped);
}

function mapForm(form: string, owner: string, visit: Visitor): string {
  return form.replace(/(?<=^|&)([^&=]*)=([^&]*)/g, (_, name: string, text: string) => {
    const value = decoded(text.replaceAll("+", " "));
    return `${name}=${mapEscaped(text, value, { name: decoded(name), owner }, visit)}`;
  });
}

/** A parameter or a body may hold JSON, whatever its declared type. */
function mapText(text: string, slot: RequestSlot, visit: Visitor): string {
  if (!/^\s*[[{]/.test(text) || !isJson(text)) return visit(text, slot);
  const outer: Slot[] = [];
  let current: Slot = { name: slot.name, owner: slot.owner };
  return text.replace(jsonTokens, (token, scalar: string | undefined, colon: string | undefined) => {
    if (token === "{") {
      outer.push(current);
      current = { name: "", owner: ownerBelow(current.name, current.owner) };
    } else if (token === "}") current = outer.pop() ?? current;
    if (scalar === undefined) return token;
    const isString = scalar.startsWith('"');
    const value: string = isString ? JSON.parse(scalar) : scalar;
    if (colon !== undefined) current = { name: value, owner: current.owner };
    const mapped = visit(value, colon === undefined ? current : { name: "", owner: "" });
    if (mapped === value) return token;
    return (!isString && /^-?\d+$/.test(mapped) ? mapped : JSON.stringify(mapped)) + (colon ?? "");
  });
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function mapBody(body: Request["body"], type: string, owner: string, visit: Visitor): Request["body"] {
  const boundary = /^multipart\/.*boundary="?([^";]+)/is.exec(type)?.[1];
  if (boundary !== undefined) {
    // Latin-1 maps each byte to one character, so files stay intact.
    const parts = Buffer.from(body).toString("latin1").split(`--${boundary}`);
    return Buffer.from(parts.map((part) => mapPart(part, owner, visit)).join(`--${boundary}`), "latin1");
  }
  if (typeof body !== "string") return body;
  const isForm = /x-www-form-urlencoded/i.test(type) && !isJson(body);
  return isForm ? mapForm(body, owner, visit) : mapText(body, { name: "", owner }, visit);
}

function mapPart(part: string, owner: string, visit: Visitor): string {
  const [, head = "", bytes = "", end = ""] = /^(.*?\r?\n\r?\n)(.*?)(\r?\n)$/s.exec(part) ?? [];
  const name = /\bname="([^"]*)"/i.exec(head)?.[1];
  if (name === undefined || /\bfilename=/i.test(head)) return part;
  const value = Buffer.from(bytes, "latin1").toString();
  const mapped = mapText(value, { name, owner }, visit);
  return mapped === value ? part : head + Buffer.from(mapped).toString("latin1") + end;
}
