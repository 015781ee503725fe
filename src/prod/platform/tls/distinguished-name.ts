import type { X509Certificate } from "node:crypto";
import { subjectOf } from "./certificate.ts";

/** The attributes that RFC 2253 names, by the hexadecimal of their object identifier. */
const keywords: ReadonlyMap<string, string> = new Map([
  ["550403", "CN"],
  ["550406", "C"],
  ["550407", "L"],
  ["550408", "ST"],
  ["550409", "STREET"],
  ["55040a", "O"],
  ["55040b", "OU"],
  ["0992268993f22c640119", "DC"],
  ["0992268993f22c640101", "UID"],
]);

/** DER's string types, by tag. */
const decoders: ReadonlyMap<number, (bytes: Buffer) => string> = new Map([
  [0x0c, (bytes: Buffer) => bytes.toString("utf8")],
  [0x13, (bytes: Buffer) => bytes.toString("latin1")],
  [0x14, (bytes: Buffer) => bytes.toString("latin1")],
  [0x16, (bytes: Buffer) => bytes.toString("latin1")],
  [0x1e, (bytes: Buffer) => Buffer.from(bytes).swap16().toString("utf16le")],
]);

interface Element {
  readonly tag: number;
  readonly content: Buffer;
  readonly whole: Buffer;
}

/** Splits DER that OpenSSL has already validated. */
function elementsOf(der: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length;) {
    const first = der.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes));
    elements.push({
      tag: der.readUInt8(at),
      content: der.subarray(start, end),
      whole: der.subarray(at, end),
    });
    at = end;
  }
  return elements;
}

function dotted(oid: Buffer): string {
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of oid) {
    arc = (arc << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    const top = arc < 80n ? arc / 40n : 2n;
    arcs.push(...(arcs.length === 0 ? [top, arc - top * 40n] : [arc]));
    arc = 0n;
  }
  return arcs.join(".");
}

function attributeText({ content }: Element): string {
  const [type, value] = elementsOf(content) as [Element, Element];
  const keyword = keywords.get(type.content.toString("hex"));
  const text = keyword && decoders.get(value.tag)?.(value.content);
  if (text === undefined) return `${keyword ?? dotted(type.content)}=#${value.whole.toString("hex")}`;
  const escaped = text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replace(/^ +| +$/g, (run) => "\\ ".repeat(run.length));
  return `${keyword}=${escaped}`;
}

/**
 * A certificate's subject as Java's `X500Principal.getName()` prints it (RFC 2253), such as
 * `CN=alice,OU=append,O=quorumlog`. ZooKeeper's `x509` ACLs contain this text.
 * @returns undefined if the subject is empty, or is not valid DER.
 */
export function distinguishedName(certificate: X509Certificate): string | undefined {
  try {
    const [name] = elementsOf(subjectOf(certificate)) as [Element];
    const parts = elementsOf(name.content).map(({ content }) =>
      elementsOf(content).map(attributeText).join("+"),
    );
    return parts.reverse().join(",") || undefined;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
