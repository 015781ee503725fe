import type { Host } from "../guest.ts";
import type { HttpExchange } from "../protocol.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";

/** Only the start of a write is examined. */
const headBytesMax = 2_048;
const bodyCharsMax = 200;

export const requestLine: RegExp = /^([A-Z]{3,12}) (\S+) HTTP\/1\.[01]\r\n/;
const statusLine = /^HTTP\/1\.[01] ([2-5]\d\d|101)/;

/**
 * Records the traffic of one connection in the timeline. It recognizes HTTP/1 on the wire, so it works with
 * every client library and cannot affect the run. Other protocols are recorded write by write, if they are text.
 */
export class HttpLog {
  private readonly caller: Host;
  private readonly to: string;
  private exchange: HttpExchange | undefined;
  private isOtherProtocol = false;
  private isBinary = false;
  /** Neither a TLS handshake nor a plain server's complaint about one counts as an answer. */
  private handshake: "offered" | "accepted" | undefined;

  constructor(caller: Host, to: string) {
    this.caller = caller;
    this.to = to;
  }

  requestSent(bytes: Uint8Array): void {
    const { exchange, caller } = this;
    const record = decodeRecord(bytes);
    if (typeof record === "object") {
      this.handshake ??= "offered";
      return record.rest.length === 0 ? undefined : this.requestSent(record.rest);
    }
    if (this.isOtherProtocol) return this.wrote(caller.name, this.to, bytes);
    const text = headOf(bytes);
    const [, method, path] = requestLine.exec(text) ?? [];
    if (method !== undefined && path !== undefined) {
      const body = bodyOf(text);
      this.exchange = { kind: "http", at: this.now, host: caller.name, to: this.to, method, path, body };
      caller.timeline.request(this.exchange);
    } else if (exchange === undefined) {
      this.isOtherProtocol = true;
      this.wrote(caller.name, this.to, bytes);
    } else if (exchange.body === "") exchange.body = previewOf(text);
  }

  responseSent(bytes: Uint8Array): void {
    const { exchange } = this;
    if (this.handshake !== undefined && typeof decodeRecord(bytes) === "object") {
      this.handshake = "accepted";
      return;
    }
    if (this.handshake === "accepted") this.handshake = undefined;
    if (exchange === undefined || this.isOtherProtocol) return this.wrote(this.to, this.caller.name, bytes);
    if (exchange.response?.body) return;
    const text = headOf(bytes);
    if (exchange.response !== undefined) {
      exchange.response.body = previewOf(text);
      return;
    }
    const [, status] = statusLine.exec(text) ?? [];
    if (status === undefined) return;
    this.isOtherProtocol = status === "101";
    exchange.response = {
      at: this.now,
      status: Number(status),
      body: this.isOtherProtocol ? "" : bodyOf(text),
    };
  }

  /** The caller received bytes. */
  received(): void {
    const { exchange, caller } = this;
    if (this.handshake !== undefined) return;
    if (exchange === undefined) caller.timeline.answered(caller.name, undefined);
    if (exchange?.response === undefined || exchange.end !== undefined) return;
    exchange.end = { at: this.now };
    caller.timeline.answered(caller.name, exchange.response.status);
  }

  /** The caller will receive nothing more. */
  ended(error: string): void {
    if (this.exchange !== undefined) this.exchange.end ??= { at: this.now, error };
  }

  notConnected(address: string, error: string): void {
    const { timeline, name, peers } = this.caller;
    const [, ip, port, loopback] = /^([^:]*):(\d+)(?:\/(.*))?$/.exec(address) ?? [];
    // A Unix socket has a port beyond those of TCP. Refusals there are how programs detect stale locks.
    if (Number(port) > 0xffff) return;
    const target = loopback ?? (peers.get(this.to)?.ip === ip ? this.to : ip);
    const ports = [...(timeline.ports.get(target ?? "") ?? [])];
    let hint = "";
    if (loopback !== undefined && name === clientName)
      hint = "; that is its own machine, so use a host's name";
    else if (ports.length > 0 && !ports.includes(Number(port)))
      hint = `; ${target} listens on ${ports.slice(0, 5).join(", ")}`;
    timeline.notConnected(name, `cannot connect to ${target}:${port} (${error})${hint}`);
  }

  private wrote(from: string, to: string, bytes: Uint8Array): void {
    if (this.isBinary) return;
    const text = headOf(bytes.subarray(0, 4 * bodyCharsMax));
    // The last character may be incomplete.
    this.isBinary = /[^\P{Cc}\t\r\n]|\uFFFD./u.test(text);
    if (!this.isBinary) this.caller.timeline.wrote(from, to, shortened(text));
  }

  private get now(): number {
    return this.caller.world.scheduler.now;
  }
}

function headOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, headBytesMax)).toString();
}

function bodyOf(message: string): string {
  const end = message.indexOf("\r\n\r\n");
  return end < 0 ? "" : previewOf(message.slice(end + 4));
}

/** The start of a body, without the framing of its first chunk. */
function previewOf(text: string): string {
  const [, size, rest = ""] = /^([0-9a-f]{1,8})\r\n(.*)$/s.exec(text) ?? [];
  const body = size === undefined ? text : rest.slice(0, Number.parseInt(size, 16)).replace(/\r\n0?\s*$/, "");
  if (body.includes("\uFFFD") || body.includes("\0")) return "(binary)";
  return shortened(body);
}

function shortened(text: string): string {
  return text.length > bodyCharsMax ? `${text.slice(0, bodyCharsMax)}…` : text;
}
