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
  | { readonly fault: StreamFault };

/** Whether the record can be sent to another proxy, because this one has certainly not written it. */
export function isRejected(outcome: ProxyOutcome): boolean {
  return "owner" in outcome || ("fault" in outcome && ["closed", "unavailable"].includes(outcome.fault.code));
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
  /** No events are delivered after this. */
  close(): void;
}

export interface ProxyLinkEvents {
  opened(): void;
  answered(id: number, outcome: ProxyOutcome): void;
  /** The last event. Writes without a response may or may not have been stored. */
  lost(reason: string): void;
  /** The last event, instead of `lost`: the proxy has refused the connection, and has written none of its records. */
  refused(reason: string): void;
}
