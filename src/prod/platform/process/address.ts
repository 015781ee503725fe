import * as net from "node:net";
import { LogError } from "../../../core/base/errors.ts";
import type { Address } from "../../../core/io/network.ts";

/** @throws LogError bad-configuration unless the address is `host:port`. */
export function splitAddress(address: Address): { readonly host: string; readonly port: number } {
  const match = /^\[?([^\]]+?)\]?:(\d{1,5})$/.exec(address);
  const port = Number(match?.[2]);
  if (match?.[1] === undefined || !(port <= 65_535))
    throw new LogError("bad-configuration", `not an address: ${address} (allowed: host:port)`);
  return { host: match[1], port };
}

export function joinAddress(host: string, port: number): Address {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The origin of a URL. RFC 6874 requires the `%` before a zone id to be written as `%25`. */
export function originOf(scheme: "http" | "https", host: string, port: number): string {
  return `${scheme}://${joinAddress(host.replace("%", "%25"), port)}`;
}

/** Whether the address is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127\.\d{1,3}\.\d{1,3}\.\d{1,3}|::1)$/.test(host);
}

/** Whether the text is valid in a certificate: a host name, or an IPv4 or IPv6 address without a zone. */
export function isHost(text: string): boolean {
  if (net.isIP(text) !== 0) return !text.includes("%");
  // A name that ends in a numeric label is a mistyped IP address.
  return (
    text.length <= 253 &&
    /^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}$/.test(text) &&
    !/(^|\.)\d+$/.test(text)
  );
}
