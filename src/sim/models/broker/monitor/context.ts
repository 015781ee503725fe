import type { Micros } from "../../../../core/base/units.ts";
import type { MessagingSettings } from "../../../../core/broker/messaging-settings.ts";
import { codeName } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { type Expected, mismatch, outcomeUnknown, staleReceipt, success } from "../model/responses.ts";
import type { StateModel } from "../model/state.ts";
import type { ClientModel } from "./clients.ts";
import type { Pending } from "./link.ts";
import type { LogTap, Stored, Write } from "./log-tap.ts";
import type { History } from "./replica.ts";
import type { Fail } from "./violations.ts";

/** What the parts of one broker's monitor share. */
export interface MonitorContext {
  readonly history: History;
  readonly log: LogTap;
  readonly fail: Fail;
  /** The broker's address for clients. */
  readonly address: string;
  readonly delayMsMax: number;
  readonly messaging: MessagingSettings;
  readonly releaseBytesMax: number;
  /** This broker's `maxUnacknowledgedMessages`. */
  readonly unacknowledgedMax: number;
  /** Whether `fileReservedTime` is set. */
  readonly expiresUnfinished: boolean;
  /** As in `Setup`. */
  readonly isRetentionUnmonitored: boolean;
  /** Each is called after every applied entry. */
  readonly watchers: Set<() => void>;
  /** The model's state after the entries that this broker has applied. */
  state(): StateModel;
  /** The clients that are registered with this broker. */
  clients(): ClientModel;
  applied(): number;
  /** Whether the broker's index has lacked retained messages since the process started. */
  hasIndexGap(): boolean;
  /** The commit log offset of the first entry that the group's log retains. */
  logStart(): number;
  isServing(): boolean;
  isHandingOver(): boolean;
  isStopped(): boolean;
  /** The number of times that the broker has stopped serving. */
  stepDowns(): number;
  /** Whether the broker is waiting for a barrier entry or a read index. */
  isConfirming(): boolean;
  /** The number of those that succeeded. */
  confirmations(): number;
  /** The number of read indexes that failed. A barrier that fails is no excuse: the disk may be full. */
  failedReadIndexes(): number;
  /** Whether the broker's disk is too full for sends. */
  isDiskShort(): boolean;
  /** The ticks to allow for work that the broker does at this interval. */
  ticksFor(interval: Micros): number;
  /** The broker's clocks. */
  nowMs(): number;
  monotonic(): Micros;
}

/** Expects the response that follows from the result of an append. */
export function afterWrite(
  write: Write,
  respond: (stored: readonly Stored[]) => Expected = () => success,
): Pending {
  return {
    check: (response) => {
      const { result } = write;
      if (result === undefined)
        return `code ${codeName(response.code)} was sent before the request's entry was committed`;
      return mismatch(response, "failure" in result ? result.failure : respond(result.stored));
    },
    mayWait: () => write.result === undefined,
  };
}

/** The response to an entry that presents a receipt. */
export function receiptResponse([entry]: readonly Stored[]): Expected {
  if (entry?.isReported !== true) return outcomeUnknown;
  return entry.outcome === false || entry.outcome === "stale" ? staleReceipt : success;
}

/**
 * Expects a response that reflects every entry that was applied anywhere when the request arrived.
 * @param respond computes it from the state at the time of the response.
 */
export function afterConfirmation(
  context: MonitorContext,
  lateCodes: number | readonly number[],
  respond: () => Expected,
): Pending {
  const [latest, confirmed, failed] = [
    context.history.last,
    context.confirmations(),
    context.failedReadIndexes(),
  ];
  return {
    check: (response, isLate) => {
      if (response.code === codes.notServing && context.failedReadIndexes() > failed) return undefined;
      if (context.applied() < latest || context.confirmations() === confirmed)
        return `code ${codeName(response.code)} was sent without a confirmation of leadership`;
      return isLate && [lateCodes].flat().includes(response.code) ? undefined : mismatch(response, respond());
    },
    mayWait: () => context.isConfirming(),
  };
}
