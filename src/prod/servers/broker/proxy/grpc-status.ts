import type { LogError } from "../../../../core/base/errors.ts";
import { responseCodes } from "../../../../core/broker/protocol/codes.ts";
import type { RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";

/** Types and status codes shared by the handlers of RocketMQ's gRPC API. */
export interface Named {
  readonly name: string;
}
export type Status = { readonly code: number; readonly message: string };

export const codes = {
  ok: 20_000,
  multipleResults: 30_000,
  badRequest: 40_000,
  invalidTransaction: 40_008,
  invalidFilter: 40_010,
  staleReceipt: 40_013,
  illegalOffset: 40_019,
  forbidden: 40_300,
  noMessage: 40_401,
  noTopic: 40_402,
  noGroup: 40_403,
  noOffset: 40_404,
  tooLarge: 41_301,
  /** The broker is overloaded, and has stored nothing. Clients retry after a backoff. */
  tooManyRequests: 42_900,
  propertiesTooLarge: 43_101,
  /** The request had no effect. */
  unavailable: 50_001,
  /** PROXY_TIMEOUT: the request may or may not have taken effect. */
  outcomeUnknown: 50_400,
  unsupported: 50_500,
} as const;
export const ok: Status = { code: codes.ok, message: "OK" };
export const refusal = (code: number, message: string): Status => ({ code, message });

/** How long a send or an acknowledgement waits for a leader. Clients time out after 3 s by default. */
export const leaderTimeouts = { msMax: 2_800, responseMsMax: 2_800 } as const;
/** Requests to brokers that one call has in flight. */
const concurrencyMax = 256;

export function faultOf({ code, retry, message }: LogError): Status {
  if (code === "not-authorised") return refusal(codes.forbidden, message);
  return refusal(retry === "unknown" ? codes.outcomeUnknown : codes.unavailable, message);
}

/** Converts a broker's error response. */
export function statusOf({ code, remark }: RemotingCommand): Status {
  const message = remark ?? `the broker returned code ${code}`;
  if (code === responseCodes.noTopic) return refusal(codes.noTopic, message);
  if (code === responseCodes.noGroup) return refusal(codes.noGroup, message);
  if (code === responseCodes.invalidFilter) return refusal(codes.invalidFilter, message);
  if (code === responseCodes.staleReceipt) return refusal(codes.staleReceipt, message);
  if (code === responseCodes.forbidden) return refusal(codes.forbidden, message);
  if (code === responseCodes.systemBusy) return refusal(codes.tooManyRequests, message);
  return refusal(codes.badRequest, message);
}

/** The status of a call with several entries. It never reports a failure for an entry that succeeded. */
export function overall(entries: readonly { readonly status: Status }[]): Status {
  const first = entries[0]?.status ?? ok;
  const isUniform = entries.every(({ status }) => status.code === first.code);
  return isUniform ? first : refusal(codes.multipleResults, "the entries have different results");
}

/** Runs the items of a call with bounded concurrency. Skips the remaining items once no broker responds. */
export async function runConcurrently<T>(
  items: readonly T[],
  run: (item: T) => Promise<Status>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < items.length) {
      const { code } = await run(items[next++] as T);
      if (code === codes.unavailable || code === codes.outcomeUnknown) next = items.length;
    }
  };
  await Promise.all(Array.from({ length: Math.min(concurrencyMax, items.length) }, worker));
}
