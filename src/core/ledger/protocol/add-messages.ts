import type { OutgoingAdd } from "./add-batch.ts";
import { missingField } from "./protobuf.ts";
import {
  bytesOfBigint,
  bytesOfDelimited,
  bytesOfInteger,
  bytesOfTag,
  lengthDelimited,
  type ProtoReader,
  ProtoWriter,
} from "./protobuf-bytes.ts";
import type { AddRequest } from "./request.ts";
import type { AddResponse } from "./response.ts";
import { type Status, status as statusType } from "./status.ts";

// The bodies of an add and of its response. Unlike the other messages they are coded field by field, because nearly all
// frames are adds, and interpreting a description took a sixth of a client's CPU time.

type Header = Pick<AddRequest, "txnId" | "priority" | "version">;

const requestTags = {
  ledgerId: 1 * 8,
  entryId: 2 * 8,
  masterKey: 3 * 8 + lengthDelimited,
  body: 4 * 8 + lengthDelimited,
  writeFlags: 5 * 8,
  flag: 100 * 8,
} as const;
const recoveryAdd = 1;

/** The numbers of `tailed` and `count` are far from those that later versions of BookKeeper may assign. */
const responseTags = {
  status: 1 * 8,
  ledgerId: 2 * 8,
  entryId: 3 * 8,
  tailed: 2_000 * 8,
  count: 2_001 * 8,
} as const;

/** The size of the fields before the entry's bytes. */
export function bytesOfAddPrefix({ ledgerId, entryId, masterKey, body }: OutgoingAdd): number {
  const ids = bytesOfBigint(ledgerId) + bytesOfInteger(entryId);
  return 4 + ids + bytesOfDelimited(masterKey.length) + bytesOfInteger(body.length);
}

export function putAddPrefix(to: ProtoWriter, { ledgerId, entryId, masterKey, body }: OutgoingAdd): void {
  to.uint32(requestTags.ledgerId).bigint(ledgerId);
  to.uint32(requestTags.entryId).integer(entryId);
  to.uint32(requestTags.masterKey).delimited(masterKey);
  to.uint32(requestTags.body).uint32(body.length);
}

/** The fields after the entry's bytes; undefined if there are none. */
export function encodeAddSuffix({ writeFlags, flag }: OutgoingAdd): Uint8Array | undefined {
  const writeFlagsBytes = writeFlags === undefined ? 0 : 1 + bytesOfInteger(writeFlags);
  const size = writeFlagsBytes + (flag === undefined ? 0 : bytesOfTag(requestTags.flag) + 1);
  if (size === 0) return undefined;
  const to = new ProtoWriter(new Uint8Array(size));
  if (writeFlags !== undefined) to.uint32(requestTags.writeFlags).integer(writeFlags);
  if (flag !== undefined) to.uint32(requestTags.flag).uint32(recoveryAdd);
  return to.finish();
}

/** @throws LogError malformed-frame */
export function getAddRequest(from: ProtoReader, { txnId, priority, version }: Header): AddRequest {
  let ledgerId: bigint | undefined;
  let entryId: number | undefined;
  let masterKey: Uint8Array | undefined;
  let body: Uint8Array | undefined;
  let writeFlags: number | undefined;
  let flag: AddRequest["flag"];
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === requestTags.ledgerId) ledgerId = from.bigint(true);
    else if (tag === requestTags.entryId) entryId = from.integer();
    else if (tag === requestTags.masterKey) masterKey = from.slice();
    else if (tag === requestTags.body) body = from.slice();
    else if (tag === requestTags.writeFlags) writeFlags = from.integer();
    else if (tag === requestTags.flag) flag = from.integer() === recoveryAdd ? "RECOVERY_ADD" : flag;
    else from.skip(tag);
  }
  if (ledgerId === undefined) throw missingField("ledgerId");
  if (entryId === undefined) throw missingField("entryId");
  if (masterKey === undefined) throw missingField("masterKey");
  if (body === undefined) throw missingField("body");
  return { type: "add", txnId, priority, version, ledgerId, entryId, masterKey, body, writeFlags, flag };
}

export const addResponse = {
  sizeOfFields({ status, ledgerId, entryId, tailed, count }: AddResponse): number {
    let size = 3 + statusType.size(status) + bytesOfBigint(ledgerId) + bytesOfInteger(entryId);
    if (count !== undefined) size += bytesOfTag(responseTags.count) + bytesOfInteger(count);
    return tailed === true ? size + bytesOfTag(responseTags.tailed) + 1 : size;
  },
  putFields(to: ProtoWriter, { status, ledgerId, entryId, tailed, count }: AddResponse): void {
    statusType.put(to.uint32(responseTags.status), status);
    to.uint32(responseTags.ledgerId).bigint(ledgerId);
    to.uint32(responseTags.entryId).integer(entryId);
    if (tailed === true) to.uint32(responseTags.tailed).uint32(1);
    if (count !== undefined) to.uint32(responseTags.count).integer(count);
  },
  /** @throws LogError malformed-frame */
  getFields(from: ProtoReader, head: Pick<AddResponse, "txnId" | "status">): AddResponse {
    let status: Status = head.status;
    let ledgerId: bigint | undefined;
    let entryId: number | undefined;
    let tailed = false;
    let count: number | undefined;
    while (from.hasMore) {
      const tag = from.tag();
      if (tag === responseTags.status) status = statusType.get(from) ?? status;
      else if (tag === responseTags.ledgerId) ledgerId = from.bigint(true);
      else if (tag === responseTags.entryId) entryId = from.integer();
      else if (tag === responseTags.tailed) tailed = from.integer() !== 0;
      else if (tag === responseTags.count) count = from.integer();
      else from.skip(tag);
    }
    if (ledgerId === undefined) throw missingField("ledgerId");
    if (entryId === undefined) throw missingField("entryId");
    const { txnId } = head;
    if (count !== undefined) return { type: "add", txnId, status, ledgerId, entryId, tailed, count };
    if (tailed) return { type: "add", txnId, status, ledgerId, entryId, tailed };
    return { type: "add", txnId, status, ledgerId, entryId };
  },
};
