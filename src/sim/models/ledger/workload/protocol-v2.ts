import { concatBytes, viewOf } from "../../../../core/base/bytes.ts";
import type { AddRequest, AuthRequest, ReadRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import { headerOf } from "../model/bookie-state.ts";

// The client's side of version 2 of the bookie protocol, which our own client does not speak.

export interface BatchLimits {
  readonly entriesMax: number;
  readonly bytesMax: number;
}

export interface V2Call {
  readonly request: AddRequest | ReadRequest | AuthRequest;
  readonly batch?: BatchLimits & { readonly requestId: bigint };
}

const operations = { add: 1, read: 2, auth: 3, batch: 7 } as const;
const keyBytes = 20;
const statuses: readonly Status[] = ["EOK", "ENOLEDGER", "ENOENTRY"];
const statusesFrom100: readonly Status[] = [
  "EBADREQ",
  "EIO",
  "EUA",
  "EBADVERSION",
  "EFENCED",
  "EREADONLY",
  "ETOOMANYREQUESTS",
];
/** A plugin name of one letter and an empty payload. */
const authBody = Uint8Array.of(10, 1, 120, 18, 0);

export function int64s(...values: readonly (bigint | number)[]): Uint8Array {
  const bytes = new Uint8Array(8 * values.length);
  for (const [at, value] of values.entries()) viewOf(bytes).setBigInt64(8 * at, BigInt(value));
  return bytes;
}

/** A frame of version 3 starts with the tag of its header. */
export function isV2(frame: Uint8Array): boolean {
  return frame[0] !== 10;
}

/** Master keys are cut or padded to 20 bytes. */
export function encodeV2Call({ request, batch }: V2Call): Uint8Array {
  const version = (request.version ?? 3) === 3 ? 2 : 4;
  const head = (operation: number, flags: number): Uint8Array =>
    Uint8Array.of(version, operation, 0, flags | (request.priority === undefined ? 0 : 4));
  if (request.type === "auth") return concatBytes([head(operations.auth, 0), authBody]);
  const key = new Uint8Array(keyBytes);
  key.set(request.masterKey?.subarray(0, keyBytes) ?? []);
  if (request.type === "add")
    return concatBytes([head(operations.add, request.flag ? 2 : 0), key, request.body]);
  const isFence = request.flag === "FENCE_LEDGER";
  const parts = [
    head(batch ? operations.batch : operations.read, isFence ? 1 : 0),
    int64s(request.ledgerId, request.entryId),
  ];
  if (batch)
    parts.push(int64s(batch.requestId), int64s(batch.entriesMax).subarray(4), int64s(batch.bytesMax));
  return concatBytes(isFence ? [...parts, key] : parts);
}

/** @returns undefined for a malformed frame. */
export function decodeV2Call(frame: Uint8Array): V2Call | undefined {
  const [version = 0, operation, , flags = 0] = frame;
  if (version === 0) return undefined;
  const view = viewOf(frame);
  const common = { txnId: 0n, version: version <= 2 ? 3 : 1, priority: flags & 4 ? 100 : undefined };
  if (operation === operations.auth)
    return { request: { type: "auth", ...common, authPluginName: "", payload: frame.subarray(4) } };
  if (operation === operations.add && frame.length >= 4 + keyBytes + 32) {
    const [masterKey, body] = [frame.subarray(4, 4 + keyBytes), frame.subarray(4 + keyBytes)];
    const { ledgerId, entryId } = headerOf(body);
    const flag = flags & 2 ? "RECOVERY_ADD" : undefined;
    return { request: { type: "add", ...common, ledgerId, entryId, masterKey, body, flag } };
  }
  const keyAt = operation === operations.batch ? 40 : 20;
  const isRead = operation === operations.read || operation === operations.batch;
  if (!isRead || frame.length < keyAt + (flags & 1 ? keyBytes : 0)) return undefined;
  const fence = flags & 1 ? { flag: "FENCE_LEDGER" as const, masterKey: frame.subarray(keyAt) } : {};
  const ids = { ledgerId: view.getBigInt64(4), entryId: Number(view.getBigInt64(12)) };
  const request: ReadRequest = { type: "read", ...common, ...ids, ...fence };
  if (operation === operations.read) return { request };
  const limits = { entriesMax: view.getInt32(28), bytesMax: Number(view.getBigInt64(32)) };
  return { request, batch: { requestId: view.getBigInt64(20), ...limits } };
}

/** Version 2 has no transaction ids. This is what a response has in common with its request. */
export function keyOfV2Call({ request, batch }: V2Call): string {
  if (request.type === "auth") return "auth";
  return `${request.type} ${request.ledgerId} ${request.entryId} ${batch?.requestId ?? ""}`;
}

export interface V2Response {
  readonly key: string;
  /** For a batch, the response for its first entry. */
  readonly response: BookieResponse;
  readonly entries: readonly Uint8Array[];
}

export function decodeV2Response(frame: Uint8Array): V2Response {
  const view = viewOf(frame);
  const operation = frame[1];
  const entries: Uint8Array[] = [];
  if (operation === operations.auth && frame[4] === 10) {
    const authPluginName = new TextDecoder().decode(frame.subarray(6, 6 + (frame[5] ?? 0)));
    const payload = new Uint8Array(0);
    return {
      key: "auth",
      entries,
      response: { type: "auth", txnId: 0n, status: "EOK", authPluginName, payload },
    };
  }
  const code = view.getInt32(4);
  const head = { txnId: 0n, status: statuses[code] ?? statusesFrom100[code - 100] ?? "EUNKNOWNLEDGERSTATE" };
  if (operation === operations.auth)
    return { key: "auth", entries, response: { type: "bare", ...head, operation } };
  const ids = { ledgerId: view.getBigInt64(8), entryId: Number(view.getBigInt64(16)) };
  const isBatch = operation === operations.batch;
  if (isBatch)
    for (let at = 32; at < frame.length; at += 4 + view.getUint32(at))
      entries.push(frame.subarray(at + 4, at + 4 + view.getUint32(at)));
  else if (frame.length > 24) entries.push(frame.subarray(24));
  const response: BookieResponse =
    operation === operations.add
      ? { type: "add", ...head, ...ids }
      : { type: "read", ...head, ...ids, body: entries[0] };
  const key = `${response.type} ${ids.ledgerId} ${ids.entryId} ${isBatch ? view.getBigInt64(24) : ""}`;
  return { key, response, entries };
}
