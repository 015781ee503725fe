import { sameBytes, viewOf } from "../../../../core/base/bytes.ts";
import type { BookieRequest, ReadRequest } from "../../../../core/ledger/protocol/request.ts";
import type { Status } from "../../../../core/ledger/protocol/status.ts";
import { headerOf } from "./bookie-state.ts";

/** The protocol's limits, restated so that a change in the bookie does not change what is expected. */
export const protocolLimits = {
  keyBytesMax: 1_024,
  entryIdMax: 9_007_199_254_740_990,
  entryBytesMin: 32,
  lacBytesMin: 16,
  lacBytesMax: 256,
  overheadBytesMax: 16_384,
  /** The default frame limit of BookKeeper's clients. It applies even if a batch read asks for more. */
  batchBytesMax: 5_242_880,
  urgentPriority: 100,
} as const;

/** The circumstances that let a bookie refuse a valid request. */
export interface Conditions {
  readonly isReadOnly: boolean;
  /** Its disk has been full since it started. */
  readonly wasFull: boolean;
  /** Its disk has returned an error or corrupt data since it started. */
  readonly mayFailReads: boolean;
  readonly hasFailed: boolean;
  readonly metadata: "verified" | "restored" | "foreign";
  /** The request's ledger is in limbo. */
  readonly isInLimbo: boolean;
  /** A read of its metadata has failed at this instant. */
  readonly hasLookupFailed: boolean;
  readonly isOverloaded: boolean;
  readonly hasPollsMax: boolean;
  /** The request may have waited for a lookup, and been executed under other conditions. */
  readonly mayHaveWaited?: boolean;
  readonly isStopping: boolean;
}

export function isFence(request: BookieRequest): request is ReadRequest & { flag: "FENCE_LEDGER" } {
  return request.type === "read" && request.flag === "FENCE_LEDGER";
}

export function isLongPoll(request: BookieRequest): request is ReadRequest & { previousLac: number } {
  return request.type === "read" && request.flag !== "FENCE_LEDGER" && request.previousLac !== undefined;
}

export function isWrite(request: BookieRequest): boolean {
  return (
    request.type === "add" || request.type === "write-lac" || request.type === "force" || isFence(request)
  );
}

function isUrgent(request: BookieRequest): boolean {
  const isRecovery = request.type === "add" && request.flag === "RECOVERY_ADD";
  return isRecovery || (request.priority ?? 0) >= protocolLimits.urgentPriority;
}

/** The status of a request that is invalid whatever the bookie's state; undefined for a valid one. */
export function statusOfInvalid(request: BookieRequest, entryBytesMax: number): Status | undefined {
  if ((request.version ?? 3) !== 3) return "EBADVERSION";
  return isWellFormed(request, entryBytesMax) ? undefined : "EBADREQ";
}

function isWellFormed(request: BookieRequest, entryBytesMax: number): boolean {
  const { keyBytesMax, entryIdMax, entryBytesMin, lacBytesMin, lacBytesMax } = protocolLimits;
  if (request.type === "start-tls" || request.type === "unserved") return false;
  if ("masterKey" in request && (request.masterKey?.length ?? 0) > keyBytesMax) return false;
  if (request.type !== "add" && request.type !== "write-lac") return true;
  const { ledgerId, body } = request;
  const [min, max] = request.type === "add" ? [entryBytesMin, entryBytesMax] : [lacBytesMin, lacBytesMax];
  if (ledgerId < 0n || body.length < min || body.length > max) return false;
  if (viewOf(body).getBigInt64(0) !== ledgerId) return false;
  if (request.type === "write-lac") return request.lac >= -1 && request.lac <= entryIdMax;
  const { entryId, lac } = headerOf(body);
  if (!Number.isSafeInteger(lac) || !Number.isSafeInteger(Number(viewOf(body).getBigInt64(24)))) return false;
  return entryId === request.entryId && entryId >= 0 && entryId <= entryIdMax && lac <= entryIdMax;
}

/** Whether the conditions justify this refusal of a valid request. */
export function mayRefuse(request: BookieRequest, status: Status, conditions: Conditions): boolean {
  const isAdd = request.type === "add";
  const distrustsMetadata = conditions.metadata !== "verified";
  switch (status) {
    case "EREADONLY":
      return (
        isAdd && (conditions.wasFull || distrustsMetadata || (conditions.isReadOnly && !isUrgent(request)))
      );
    case "EIO":
      return (
        conditions.mayFailReads || ((distrustsMetadata || conditions.hasLookupFailed) && isWrite(request))
      );
    case "EUNKNOWNLEDGERSTATE":
      return conditions.isInLimbo && (request.type === "read" || request.type === "read-lac");
    case "ETOOMANYREQUESTS":
      return isAdd ? conditions.isOverloaded : isLongPoll(request) && conditions.hasPollsMax;
    default:
      return false;
  }
}

/** Why the bookie had to refuse a write that arrived under these conditions; undefined if it did not. */
export function reasonToRefuse(
  request: BookieRequest,
  conditions: Conditions,
  isNew: boolean,
): string | undefined {
  if (conditions.mayHaveWaited || !isWrite(request)) return undefined;
  if (conditions.hasFailed) return "its disk has failed";
  if (conditions.metadata === "foreign") return "its metadata is foreign";
  if (conditions.metadata === "restored" && isNew) return "its metadata was restored and the ledger is new";
  if (request.type !== "add") return undefined;
  if (conditions.isReadOnly && !isUrgent(request)) return "it is read-only";
  return conditions.isOverloaded && isNew ? "it is overloaded" : undefined;
}

export function includesKey(keys: readonly Uint8Array[], key: Uint8Array): boolean {
  return keys.some((known) => sameBytes(known, key));
}
