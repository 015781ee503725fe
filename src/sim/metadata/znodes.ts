import type { ByteReader, ByteWriter } from "../../core/base/bytes.ts";
import { openAcl } from "../../core/metadata/acl.ts";
import { createFlags, operations } from "../../core/metadata/codes.ts";
import { buffer, ustring } from "../../core/metadata/jute.ts";
import type { Stat } from "../../core/metadata/records.ts";
import {
  createRequest,
  multiEnd,
  multiHeader,
  pathVersion,
  pathWatch,
  setDataRequest,
  stat,
} from "../../core/metadata/records.ts";

/** The znodes that the clients of a run share, and the requests on them. */
export const counters = ["/count0", "/count1"] as const;
/** These two always change together. */
export const pair = ["/left", "/right"] as const;
export const folders = ["/members", "/queue"] as const;

export interface Value {
  readonly data: string;
  readonly stat: Stat;
}

export function readValue(r: ByteReader): Value {
  const data = new TextDecoder().decode(buffer.get(r) ?? new Uint8Array(0));
  return { data, stat: stat.get(r) };
}

export function putValue(w: ByteWriter, path: string, version: number, data: string): void {
  setDataRequest.put(w, { path, data: new TextEncoder().encode(data), version });
}

function putPart(w: ByteWriter, type: number, put: () => void): void {
  multiHeader.put(w, { type, done: false, err: -1 });
  put();
}

/** Reads both values atomically. */
export function putPairRead(w: ByteWriter): void {
  for (const path of pair) putPart(w, operations.getData, () => pathWatch.put(w, { path, watch: false }));
  multiHeader.put(w, multiEnd);
}

export function readPair(r: ByteReader): readonly [left: Value, right: Value] {
  const next = (): Value => {
    multiHeader.get(r);
    return readValue(r);
  };
  return [next(), next()];
}

/**
 * Writes both values and creates a znode. The last operation fails all of it unless the first value had this
 * version.
 */
export function putPairWrite(w: ByteWriter, version: number, text: string): void {
  for (const path of pair) putPart(w, operations.setData, () => putValue(w, path, -1, text));
  const made = { path: "/queue/m-", data: null, acl: openAcl, flags: createFlags.persistentSequential };
  putPart(w, operations.create, () => createRequest.put(w, made));
  putPart(w, operations.check, () => pathVersion.put(w, { path: pair[0], version: version + 1 }));
  multiHeader.put(w, multiEnd);
}

/** @returns undefined if the multi failed. */
export function readPairWritten(
  r: ByteReader,
): { readonly stats: readonly Stat[]; readonly made: string } | undefined {
  const stats: Stat[] = [];
  for (const _ of pair) {
    if (multiHeader.get(r).type === operations.error) return undefined;
    stats.push(stat.get(r));
  }
  multiHeader.get(r);
  return { stats, made: ustring.get(r) ?? "" };
}
