import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { recordBytesMax } from "./record.ts";
import { nameFault } from "./stream-name.ts";

/** A record on its way to a proxy. */
export interface ProxyWrite {
  /** Tells the client which write an answer is for; it rises. */
  readonly id: number;
  /**
   * Rises each time the client sends records of this stream again that a proxy had turned away. A proxy that turned one
   * away turns away all behind it, or they would overtake it.
   */
  readonly attempt: number;
  readonly stream: string;
  /** By default the proxy's time. */
  readonly txid: bigint | undefined;
  readonly payload: Uint8Array;
}

/** Why no proxy can ever write this record; undefined if one can. Clients and proxies both check it first. */
export function writeFault(stream: string, { length }: Uint8Array): StreamFault | undefined {
  if (length <= recordBytesMax) return nameFault(stream);
  return new StreamFault(
    "record-too-large",
    `a record of ${length} bytes, where ${recordBytesMax} are allowed`,
  );
}

/** Where the record is; or that it is not there: who owns the stream, or why it was not written. */
export type ProxyOutcome =
  | { readonly dlsn: Dlsn }
  | { readonly owner: string }
  | { readonly fault: StreamFault };

/** Whether another proxy may take the record: this one has surely not written it. */
export function isTurnedAway(outcome: ProxyOutcome): boolean {
  return "owner" in outcome || ("fault" in outcome && ["closed", "unavailable"].includes(outcome.fault.code));
}

/** How clients reach proxies. */
export interface ProxyNetwork {
  /** @param address `host:port`. The events come later, in turns of their own. */
  dial(address: string, events: ProxyLinkEvents): ProxyLink;
}

export interface ProxyLink {
  /** Only after `opened`. */
  send(write: ProxyWrite): void;
  /** Nothing is told after this. */
  close(): void;
}

export interface ProxyLinkEvents {
  opened(): void;
  answered(id: number, outcome: ProxyOutcome): void;
  /** The last event: what has no answer may have been written or not. */
  lost(reason: string): void;
}
