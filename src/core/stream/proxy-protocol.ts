import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { recordBytesMax } from "./record.ts";
import { nameFault } from "./stream-name.ts";

/** A write request to a proxy. */
export interface ProxyWrite {
  /** Matches a response to its write. Ids increase. */
  readonly id: number;
  /**
   * Incremented each time the client resends rejected records of this stream. A proxy that rejects a record
   * also rejects all later ones of the same attempt, which would otherwise overtake it.
   */
  readonly attempt: number;
  readonly stream: string;
  /** Defaults to the proxy's current time. */
  readonly txid: bigint | undefined;
  readonly payload: Uint8Array;
  /** Without it, the record is not deduplicated. */
  readonly origin?: RecordOrigin | undefined;
  /** A proxy that the client cannot reach. If that owns the stream, the receiver takes the stream over. */
  readonly unreachable?: string | undefined;
}

/** Identifies a record across resends. */
export interface RecordOrigin {
  /** The client's random id. */
  readonly writer: string;
  /** Increases with each record of this client and stream. */
  readonly sequence: number;
  /** The client will not resend records before this sequence number. */
  readonly firstPending: number;
  /** Issued by an owner of the stream before the record was first sent. Empty to ask for one. */
  readonly session: string;
}

export function originFault({ writer, sequence, firstPending }: RecordOrigin): StreamFault | undefined {
  if (!/^[!-~]{1,36}$/.test(writer))
    return new StreamFault("bad-arguments", "a writer id has 1 to 36 printable ASCII characters");
  if (Number.isSafeInteger(sequence) && sequence > 0 && firstPending >= 0 && firstPending <= sequence)
    return undefined;
  const allowed = "0 < sequence < 2^53, and first pending <= sequence";
  return new StreamFault(
    "bad-arguments",
    `the sequence number is ${sequence}, and the first pending one ${firstPending}; allowed: ${allowed}`,
  );
}

/** Why no proxy can ever write this record; undefined if one can. Clients and proxies both check it first. */
export function writeFault(stream: string, { length }: Uint8Array): StreamFault | undefined {
  if (length <= recordBytesMax) return nameFault(stream);
  return new StreamFault(
    "record-too-large",
    `the record has ${length} bytes; the limit is ${recordBytesMax}`,
  );
}

/** The record's DLSN, or the stream's owner if that is another proxy, or a fault. */
export type ProxyOutcome =
  | { readonly dlsn: Dlsn }
  | { readonly owner: string }
  /** A new session. The proxy cannot determine whether records of the given one are in the stream. */
  | { readonly session: string }
  | { readonly fault: StreamFault };

/** Whether the record can be sent to another proxy, because this one has certainly not written it. */
export function isRejected(outcome: ProxyOutcome): boolean {
  return "owner" in outcome || ("fault" in outcome && ["closed", "unavailable"].includes(outcome.fault.code));
}

/**
 * Whether the client sends the record again, so that the later records of its attempt must be rejected.
 * @param hasOrigin whether the record is deduplicated, which allows that even if it may have been stored.
 */
export function isRetried(outcome: ProxyOutcome, hasOrigin: boolean): boolean {
  if ("dlsn" in outcome) return false;
  if (!("fault" in outcome) || isRejected(outcome)) return true;
  return hasOrigin && ["pending-full", "stream-taken"].includes(outcome.fault.code);
}

/**
 * Why a proxy must refuse a connection: it has the address of another namespace's proxy, and would write the records to
 * its own streams of the same names. Any proxy of the right namespace will do, because it redirects to the owner.
 * @param wanted the namespace id that the client names, if any.
 */
export function namespaceMismatch(wanted: string | undefined, own: string | undefined): string | undefined {
  if (wanted === undefined || wanted === own) return undefined;
  return own === undefined ? "it is still starting" : "it serves another namespace";
}

/** How clients reach proxies. */
export interface ProxyNetwork {
  /** @param address `host:port`. Events are delivered asynchronously. */
  dial(address: string, events: ProxyLinkEvents, namespaceId?: string): ProxyLink;
}

export interface ProxyLink {
  /** Only after `opened`. */
  send(write: ProxyWrite): void;
  /** Asks the proxy for a sign of life, which does not wait for its records. */
  ping(onResponse: () => void): void;
  /** No events are delivered after this. */
  close(): void;
}

export interface ProxyLinkEvents {
  /** The proxy's name is still being resolved. See `ConnectionEvents.progress`. */
  resolving?(): void;
  /** The proxy has confirmed that it honours `origin`. */
  opened(): void;
  answered(id: number, outcome: ProxyOutcome): void;
  /** The last event. Writes without a response may or may not have been stored. */
  lost(reason: string): void;
  /** The last event, instead of `lost`: the proxy has refused the connection, and has written none of its records. */
  refused(reason: string): void;
}
