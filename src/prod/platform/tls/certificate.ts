import { createHash, type KeyObject, randomBytes, sign, type X509Certificate } from "node:crypto";
import * as net from "node:net";

/** The contents of a certificate. Units (OU) are the roles of `tls-identity.ts`. */
export interface CertificatePlan {
  readonly name: string;
  readonly units: readonly string[];
  /** Host names and addresses that the holder serves. */
  readonly hosts: readonly string[];
  readonly usage: "authority" | "node" | "client";
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** The signer. If `certificate` is undefined, the certificate is self-signed. */
export interface Issuer {
  readonly key: KeyObject;
  readonly certificate: X509Certificate | undefined;
}

const organisation = "quorumlog";

/** SHA-256 with ECDSA (RFC 5758 3.2), and with RSA (RFC 4055 5), by the type of the issuer's key. */
const signatures: { readonly [keyType: string]: () => Buffer } = {
  ec: () => sequence(oid("1.2.840.10045.4.3.2")),
  rsa: () => sequence(oid("1.2.840.113549.1.1.11"), tlv(0x05)),
};

/** The supported types of signing key. */
export const signingKeys: readonly string[] = Object.keys(signatures);

/**
 * Creates an X.509 v3 certificate, signed with SHA-256 and a key of a type in `signingKeys`. Node.js can read
 * certificates but not create them, and a cluster needs only these few DER fields of RFC 5280.
 * @returns PEM.
 */
export function makeCertificate(plan: CertificatePlan, publicKey: KeyObject, issuer: Issuer): string {
  const algorithm = signatures[issuer.key.asymmetricKeyType ?? ""]?.();
  if (algorithm === undefined)
    throw new Error(`cannot sign with a key of type ${issuer.key.asymmetricKeyType}`);
  const spki = publicKey.export({ type: "spki", format: "der" });
  const subject = nameOf(plan);
  const body = sequence(
    tlv(0xa0, integer(Buffer.from([2]))),
    integer(serialNumber()),
    algorithm,
    issuer.certificate === undefined ? subject : subjectOf(issuer.certificate),
    sequence(time(plan.notBefore), time(plan.notAfter)),
    subject,
    spki,
    tlv(0xa3, sequence(...extensions(plan, spki, issuer))),
  );
  const signature = sign("sha256", body, { key: issuer.key, dsaEncoding: "der" });
  const whole = sequence(body, algorithm, bits(signature));
  const lines = whole.toString("base64").match(/.{1,64}/g) ?? [];
  return `-----BEGIN CERTIFICATE-----\n${lines.join("\n")}\n-----END CERTIFICATE-----\n`;
}

// ---- DER: a tag, a length, the contents

function tlv(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const contents = Buffer.concat(parts);
  const { length } = contents;
  let head = [length];
  if (length > 0xff) head = [0x82, length >> 8, length & 0xff];
  else if (length > 0x7f) head = [0x81, length];
  return Buffer.concat([Buffer.from([tag, ...head]), contents]);
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => tlv(0x30, ...parts);
const octets = (...parts: readonly Uint8Array[]): Buffer => tlv(0x04, ...parts);
const bits = (bytes: Uint8Array, unused = 0): Buffer => tlv(0x03, Buffer.from([unused]), bytes);
const integer = (bytes: Uint8Array): Buffer => tlv(0x02, bytes);
const derTrue = tlv(0x01, Buffer.from([0xff]));

function oid(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split(".").map(Number);
  const bytes = [first * 40 + second];
  for (const arc of rest) {
    const groups = [arc & 0x7f];
    for (let left = arc >>> 7; left > 0; left >>>= 7) groups.unshift((left & 0x7f) | 0x80);
    bytes.push(...groups);
  }
  return tlv(0x06, Buffer.from(bytes));
}

/** RFC 5280 4.1.2.5: two-digit years through 2049, four-digit years afterwards. */
function time(at: Date): Buffer {
  const text = at.toISOString().replace(/[-:T]|\.\d+/g, "");
  return at.getUTCFullYear() < 2050
    ? tlv(0x17, Buffer.from(text.slice(2), "latin1"))
    : tlv(0x18, Buffer.from(text, "latin1"));
}

/** A positive 128-bit random number, so that serial numbers are unique. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] as number) & 0x7f) | 0x40;
  return bytes;
}

function nameOf({ name, units }: CertificatePlan): Buffer {
  const part = (id: string, value: string): Buffer =>
    tlv(0x31, sequence(oid(id), tlv(0x0c, Buffer.from(value, "utf8"))));
  const parts = [part("2.5.4.10", organisation), ...units.map((unit) => part("2.5.4.11", unit))];
  return sequence(...parts, part("2.5.4.3", name));
}

/** The subject of a certificate, byte for byte: the sixth field of its body. */
export function subjectOf(certificate: X509Certificate): Buffer {
  const der = certificate.raw;
  const body = contentsAt(der, contentsAt(der, 0).start);
  let at = body.start;
  for (let field = 0; field < 5; field++) at = contentsAt(der, at).end;
  return der.subarray(at, contentsAt(der, at).end);
}

/** A certificate's subject key identifier, which CAs may choose freely. Undefined if it has none. */
function subjectKeyId({ raw: der }: X509Certificate): Buffer | undefined {
  const wanted = oid("2.5.29.14");
  const body = contentsAt(der, contentsAt(der, 0).start);
  for (const field of partsOf(der, body)) {
    if (der[field.at] !== 0xa3) continue;
    for (const one of partsOf(der, contentsAt(der, field.start))) {
      const [id, ...rest] = [...partsOf(der, one)];
      const value = rest.at(-1);
      if (id === undefined || value === undefined || !wanted.equals(der.subarray(id.at, id.end))) continue;
      const name = contentsAt(der, value.start);
      return der.subarray(name.start, name.end);
    }
  }
  return undefined;
}

interface Contents {
  readonly start: number;
  readonly end: number;
}

/** The values inside a DER value, each with the offset of its tag. */
function* partsOf(der: Buffer, whole: Contents): Generator<Contents & { readonly at: number }> {
  for (let at = whole.start; at < whole.end;) {
    const part = { at, ...contentsAt(der, at) };
    yield part;
    at = part.end;
  }
}

function contentsAt(der: Buffer, at: number): Contents {
  const first = der.readUInt8(at + 1);
  const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
  const length = lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes);
  const start = at + 2 + lengthBytes;
  return { start, end: start + length };
}

// ---- Extensions

function extensions(plan: CertificatePlan, spki: Buffer, issuer: Issuer): Buffer[] {
  const isCa = plan.usage === "authority";
  // RFC 5280 4.2.1.1: use the issuer's own key identifier, or none.
  const issuerKeyId = issuer.certificate === undefined ? keyId(spki) : subjectKeyId(issuer.certificate);
  const list = [
    extension("2.5.29.19", true, isCa ? sequence(derTrue) : sequence()),
    // keyCertSign and cRLSign, or digitalSignature.
    extension("2.5.29.15", true, isCa ? bits(Buffer.from([0x06]), 1) : bits(Buffer.from([0x80]), 7)),
    extension("2.5.29.14", false, octets(keyId(spki))),
  ];
  if (issuerKeyId !== undefined) list.push(extension("2.5.29.35", false, sequence(tlv(0x80, issuerKeyId))));
  const clientAuth = oid("1.3.6.1.5.5.7.3.2");
  if (plan.usage === "node")
    list.push(extension("2.5.29.37", false, sequence(oid("1.3.6.1.5.5.7.3.1"), clientAuth)));
  if (plan.usage === "client") list.push(extension("2.5.29.37", false, sequence(clientAuth)));
  if (plan.hosts.length > 0) list.push(extension("2.5.29.17", false, sequence(...plan.hosts.map(hostName))));
  return list;
}

function extension(id: string, critical: boolean, value: Buffer): Buffer {
  return sequence(oid(id), ...(critical ? [derTrue] : []), octets(value));
}

function keyId(spki: Buffer): Buffer {
  return createHash("sha1").update(spki).digest();
}

function hostName(host: string): Buffer {
  const kind = net.isIP(host);
  if (kind === 4) return tlv(0x87, Buffer.from(host.split(".").map(Number)));
  if (kind === 6) return tlv(0x87, addressBytes(host));
  return tlv(0x82, Buffer.from(host, "latin1"));
}

/** The 16 bytes of an IPv6 address. */
function addressBytes(host: string): Buffer {
  // The URL parser normalises the address: at most one "::", and no dotted-quad suffix.
  const text = new URL(`http://[${host}]`).hostname.slice(1, -1);
  const [left = "", right] = text.split("::");
  const words = (part: string): string[] => (part === "" ? [] : part.split(":"));
  const [head, tail] = [words(left), words(right ?? "")];
  const zeros = new Array<string>(8 - head.length - tail.length).fill("0");
  const bytes = Buffer.alloc(16);
  [...head, ...zeros, ...tail].forEach((word, at) => {
    bytes.writeUInt16BE(Number.parseInt(word, 16), at * 2);
  });
  return bytes;
}
