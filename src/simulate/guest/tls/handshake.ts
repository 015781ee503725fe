/**
 * The handshake of simulated TLS. It has the round trips of TLS 1.3, and its records start as real ones do, so
 * that a server can distinguish them from plain traffic. Application data follows unchanged.
 */

export type Alert = "TLSV1_ALERT_NO_APPLICATION_PROTOCOL" | "TLSV13_ALERT_CERTIFICATE_REQUIRED";

/**
 * A certificate is in base64, and empty if it could not be parsed. `issuers` is the rest of its chain, and undefined if
 * that is unknown.
 */
export type HandshakeMessage =
  | {
      readonly type: "client-hello";
      readonly servername: string | false;
      readonly protocols: readonly string[];
    }
  | {
      readonly type: "server-hello";
      readonly protocol: string | false;
      readonly certificate: string;
      readonly issuers: readonly string[] | undefined;
      readonly wantsCertificate: boolean;
    }
  | {
      readonly type: "finished";
      readonly certificate: string | undefined;
      readonly issuers: readonly string[] | undefined;
    }
  | { readonly type: "alert"; readonly alert: Alert };

const recordStart = [0x16, 0x03, 0x01];
const headerBytes = 5;

export function encodeRecord(message: HandshakeMessage): Buffer {
  const body = Buffer.from(JSON.stringify(message));
  return Buffer.concat([Uint8Array.of(...recordStart, body.length >> 8, body.length), body]);
}

/** Decodes the record at the start of `bytes`. */
export function decodeRecord(
  bytes: Uint8Array,
): { readonly message: HandshakeMessage; readonly rest: Uint8Array } | "incomplete" | "not-tls" {
  if (recordStart.some((byte, at) => byte !== (bytes[at] ?? byte))) return "not-tls";
  const end = headerBytes + (((bytes[3] ?? 0) << 8) | (bytes[4] ?? 0));
  if (bytes.length < end) return "incomplete";
  try {
    const message = Object(JSON.parse(Buffer.from(bytes.subarray(headerBytes, end)).toString()));
    return { message, rest: bytes.subarray(end) };
  } catch {
    return "not-tls";
  }
}

/** ALPN lists each name after its length (RFC 7301, section 3.1). */
export function decodeProtocols(list: Uint8Array): string[] {
  const [length] = list;
  if (length === undefined) return [];
  const name = String.fromCharCode(...list.subarray(1, 1 + length));
  return [name, ...decodeProtocols(list.subarray(1 + length))];
}

export function encodeProtocols(names: readonly string[]): Buffer {
  return Buffer.from(names.map((name) => String.fromCharCode(name.length) + name).join(""), "latin1");
}
