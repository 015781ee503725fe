import { setMaxListeners } from "node:events";
import { type GroupId, groupId, type NodeId, nodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import { checkedHosts, metadataOn, thisMachineOnly } from "../../platform/process/hosts.ts";
import { parsePeers } from "../../platform/process/peer-list.ts";
import { suggestion } from "../../platform/process/suggest.ts";
import type { TlsOptions } from "./client-options.ts";

// Untyped programs also call the library, so arguments are validated and bad ones raise an error with a code.

/** @throws LogError index-out-of-range. */
export function checkedIndex(index: number): number {
  if (Number.isSafeInteger(index) && index >= 0) return index;
  throw new LogError("index-out-of-range", `not an index: ${shown(index)} (allowed: a whole number from 0)`);
}

/** The starts of a tail that every client accepts besides its own positions. */
export function isNamedStart(from: unknown): from is "start" | "last" | "end" {
  return from === "start" || from === "last" || from === "end";
}

/** The entry after which a tail resumes. @throws LogError index-out-of-range. */
export function checkedAfter(
  position: number | { readonly index: number; readonly term: number } | null | undefined,
): {
  readonly after?: number;
  readonly afterTerm?: number;
} {
  if (position === undefined || position === null) return {};
  if (typeof position !== "object") return { after: checkedIndex(position) };
  const { index, term } = position;
  if (Number.isSafeInteger(term) && term >= 0) return { after: checkedIndex(index), afterTerm: term };
  throw new LogError("index-out-of-range", `not a term: ${shown(term)} (allowed: a whole number from 0)`);
}

/** @throws LogError bad-configuration. */
export function checkedGroup(text: string): GroupId {
  checkedText("group", text);
  try {
    return groupId(text);
  } catch {
    throw new LogError(
      "bad-configuration",
      `group is ${shown(text)}; allowed: letters, digits, ".", "_", "-"`,
    );
  }
}

/** @throws LogError unknown-node if the id is malformed. */
export function checkedNode(text: string): NodeId {
  try {
    if (typeof text === "string") return nodeId(text);
  } catch {
    // Reported below.
  }
  throw new LogError(
    "unknown-node",
    `no node has the id ${shown(text)} (allowed: letters, digits, ".", "_")`,
  );
}

/** @throws LogError unknown-node, bad-configuration. */
export function checkedMember(node: string, address: string): PeerAddress {
  const id = checkedNode(node);
  const [member] = parsePeers(`${id}-${checkedText("address", address)}`) ?? [];
  if (member !== undefined && !/[;\s]/.test(address)) return member;
  throw new LogError(
    "bad-configuration",
    `address is ${shown(address)}; allowed: host:port, ports from 1 to 65535`,
  );
}

/** An empty id matches any cluster. @throws LogError bad-configuration. */
export function checkedCluster(text: string): string {
  if (/^([0-9a-f]{32})?$/i.test(checkedText("cluster", text))) return text.toLowerCase();
  throw new LogError("bad-configuration", `cluster is ${shown(text)}; allowed: its 32 hex digits`);
}

/**
 * Entries are copied into shared slabs of this size. One buffer per entry would dominate garbage collection
 * in a busy client.
 */
const slabBytes = 256 * 1_024;
/** Larger entries get their own buffer. */
const sharedBytesMax = 16 * 1_024;

/**
 * Copies entries before they are appended, because a retry resends them and the caller may have reused its
 * buffer.
 */
export class EntryCopies {
  private readonly encoder = new TextEncoder();
  private slab = new Uint8Array(0);
  private used = 0;

  /**
   * Returns a copy of an entry as bytes.
   * @throws LogError bad-configuration for other types, which would be appended as zeros, and for lone
   * surrogates, which would be replaced.
   */
  of(data: Uint8Array | string): Uint8Array {
    if (typeof data === "string") return this.ofText(checkedUnicode(data));
    if (!(data instanceof Uint8Array))
      throw new LogError(
        "bad-configuration",
        `an entry is ${kindOf(data)}; allowed: a string or a Uint8Array`,
      );
    if (data.length > sharedBytesMax) return new Uint8Array(data);
    this.reserve(data.length);
    const copy = this.slab.subarray(this.used, this.used + data.length);
    copy.set(data);
    this.used += data.length;
    return copy;
  }

  private ofText(text: string): Uint8Array {
    if (text.length > sharedBytesMax) return this.encoder.encode(text);
    // A UTF-16 code unit takes at most three bytes.
    this.reserve(3 * text.length);
    const from = this.used;
    this.used += this.encoder.encodeInto(text, this.slab.subarray(from)).written;
    return this.slab.subarray(from, this.used);
  }

  private reserve(bytes: number): void {
    if (this.used + bytes <= this.slab.length) return;
    this.slab = new Uint8Array(slabBytes);
    this.used = 0;
  }

  /** @throws LogError bad-configuration. */
  ofAll(batch: readonly (Uint8Array | string)[]): readonly Uint8Array[] {
    if (Array.isArray(batch)) return Array.from(batch, (data) => this.of(data));
    throw new LogError("bad-configuration", `the entries are ${kindOf(batch)}; allowed: an array of them`);
  }
}

/** @throws LogError bad-configuration, also for a string, which would be iterated by character. */
export function checkedSource<T extends object>(source: T): T {
  const iterable = typeof source === "object" && source !== null;
  if (iterable && (Symbol.asyncIterator in source || Symbol.iterator in source)) return source;
  throw new LogError("bad-configuration", `the entries are ${kindOf(source)}; allowed: an iterable of them`);
}

/** @throws LogError bad-configuration. */
export function checkedUnicode(text: string, what = "an entry"): string {
  if (text.isWellFormed()) return text;
  throw new LogError(
    "bad-configuration",
    `${what} is text with a lone surrogate, which UTF-8 cannot encode; allowed: well-formed text, or bytes`,
  );
}

/** The longest timer delay. Anything longer would fire immediately. */
const timeoutMsMax = 2 ** 31 - 1;

/** @throws LogError bad-configuration unless the time is above 0. */
export function checkedTimeoutMs(timeoutMs: number, what = "timeoutMs"): number {
  if (typeof timeoutMs === "number" && timeoutMs > 0) return Math.min(timeoutMs, timeoutMsMax);
  throw new LogError("bad-configuration", `${what} is ${shown(timeoutMs)}; it must be a number above 0`);
}

/** @throws LogError bad-configuration. */
export function checkedZkServers(options: {
  readonly hosts?: unknown;
  readonly zkServers?: string | undefined;
}): string {
  const hosts = checkedHosts(options, "zkServers") ?? [thisMachineOnly];
  const servers = checkedText("zkServers", options.zkServers ?? metadataOn(hosts));
  const ports = servers.split(",").map((server) => Number(/^[^\s/]+:(\d{1,5})$/.exec(server)?.[1]));
  if (ports.every((port) => port >= 1 && port <= 65_535)) return servers;
  throw new LogError(
    "bad-configuration",
    `zkServers is ${shown(servers)}; allowed: host:port,..., with ports from 1 to 65535`,
  );
}

/** @throws LogError bad-configuration, so that the truthy string "false" cannot enable anything. */
export function checkedSwitch(value: boolean, what = "readOnly"): boolean {
  if (typeof value === "boolean") return value;
  throw new LogError("bad-configuration", `${what} is ${shown(value)}; allowed: true or false`);
}

/** @throws LogError bad-configuration. */
export function checkedObject<T extends object>(what: string, value: T): T {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new LogError("bad-configuration", `${what} is ${kindOf(value)}; allowed: an object`);
}

/** @throws LogError bad-configuration for an unknown key, which would otherwise be ignored silently. */
export function checkKeys(value: object, known: readonly string[]): void {
  const unknown = Object.keys(value).find((key) => !known.includes(key));
  if (unknown !== undefined) throw unknownOption(unknown, known);
}

/** Whether other systems' clients use an option like this to make a write conditional, or to deduplicate it. */
function isWriteCondition(name: string): boolean {
  const condition = /expect|idempoten|dedup|revision|version$|^if(none)?match$|^(msg|message|job)id$/i;
  return condition.test(name.replace(/[_-]/g, ""));
}

function unknownOption(name: string, known: readonly string[]): LogError {
  const advice =
    isWriteCondition(name) && !known.some(isWriteCondition)
      ? " This call cannot check a version or deduplicate by a key: use EventClient.append with expectedVersion."
      : "";
  return new LogError(
    "bad-configuration",
    `unknown option ${shown(name)}.${advice}${suggestion(name, known)}`,
  );
}

/** @throws LogError bad-configuration. */
export function checkedText(what: string, value: string): string {
  if (typeof value === "string") return value;
  throw new LogError("bad-configuration", `${what} is ${kindOf(value)}; allowed: a string`);
}

/**
 * Checks the option names of a call.
 * @param names its options besides `timeoutMs` and `signal`.
 * @throws LogError bad-configuration.
 */
export function checkedSignal(
  options: { readonly signal?: AbortSignal | undefined },
  names: readonly string[] = [],
): AbortSignal | undefined {
  checkKeys(checkedObject("options", options), [...names, "timeoutMs", "signal"]);
  return checkedAbortSignal(options.signal);
}

/** @throws LogError bad-configuration for anything but a signal, which could never cancel the call. */
export function checkedAbortSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  // Concurrent calls share a signal and each add a listener. Node.js would warn of a leak at eleven.
  if (signal instanceof AbortSignal) setMaxListeners(0, signal);
  // A signal from another realm or from a polyfill fails `instanceof`.
  if (signal === undefined || typeof (signal as AbortSignal | null)?.addEventListener === "function")
    return signal;
  throw new LogError("bad-configuration", `signal is ${kindOf(signal)}; allowed: an AbortSignal`);
}

/** @throws LogError bad-configuration. */
export function checkedTls(tls: TlsOptions | undefined): TlsOptions | undefined {
  if (tls === undefined) return undefined;
  const { ca, cert, key } = checkedObject("tls", tls);
  for (const [name, value] of Object.entries({ ca, cert, key })) {
    if (typeof value === "string" || value instanceof Uint8Array) continue;
    if (value === undefined && name !== "ca") continue;
    const allowed = "the path of a PEM file, or its contents";
    throw new LogError("bad-configuration", `tls.${name} is ${kindOf(value)}; allowed: ${allowed}`);
  }
  return tls;
}

/** `undefined`, or `of type Uint16Array`. */
function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  return `of type ${Object.prototype.toString.call(value).slice("[object ".length, -1)}`;
}

/** Formats any value for an error message. */
export function shown(value: unknown): string {
  // `String` throws for an object without a prototype.
  if (typeof value === "object" && value !== null) return kindOf(value);
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length > 80 ? `${text.slice(0, 80)}...` : text;
}

/**
 * A copy for a generator, which reads and validates its options only later, when the caller may have reused
 * the object.
 */
export function copyOptions<T>(options: T): T {
  return typeof options === "object" && options !== null ? { ...options } : options;
}
