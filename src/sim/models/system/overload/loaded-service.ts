import type { GroupId } from "../../../../core/base/brand.ts";
import { QuorumlogError } from "../../../../core/base/errors.ts";
import type { Task } from "../../../../core/base/task.ts";
import { type Micros, mebibyte } from "../../../../core/base/units.ts";
import { defaultLimits, type NodeLimits } from "../../../../core/node/config.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { Role, ServiceWorld } from "../../../engine/service.ts";
import type { Mark } from "./marks.ts";
import type { LaggingAdds } from "./services/lagging-adds.ts";

/** Production's, except for the size of files: preallocating and inspecting them would dominate the cost of a run. */
export const nodeLimits: NodeLimits = {
  ...defaultLimits,
  segmentBytes: 2 * mebibyte,
  reserveBytes: mebibyte / 2,
};

/** What a client learns about a write. One that is `refused` is certainly not stored. */
export interface Outcome {
  readonly kind: "acknowledged" | "refused" | "unknown";
  readonly code: string;
}

export const acknowledged: Outcome = { kind: "acknowledged", code: "" };

/** @throws any error that is a bug. */
export function outcomeOf(error: Error | undefined): Outcome {
  if (error === undefined) return acknowledged;
  if (!(error instanceof QuorumlogError)) throw error;
  return { kind: error.retry === "unknown" ? "unknown" : "refused", code: error.code };
}

/** One client of a service. Its acknowledged writes are stored in call order. */
export interface Writer {
  /** While this is false, further writes wait in the caller, as they do in the client libraries. */
  hasSpaceFor(body: Uint8Array): boolean;
  /**
   * @param done is called in a later turn.
   * @returns if the caller must enforce the timeout, a function that withdraws the write and reports whether it could.
   */
  write(body: Uint8Array, timeout: Micros, done: (outcome: Outcome) => void): (() => boolean) | undefined;
}

/** The servers of one service with production's limits and timeouts, and its clients. */
export interface LoadedService {
  readonly roles: { readonly [kind: string]: Role };
  /** The Raft group that stores the writes, if one does. */
  readonly group?: GroupId;
  /** Set if bookies store the writes. */
  readonly laggingAdds?: LaggingAdds;
  /** The usual timeout of a write. */
  readonly timeout: Micros;
  /** False if a write that has been sent waits for as long as its connection lasts. */
  readonly hasDeadlines: boolean;
  /** How many copies of a write its busiest process sends. */
  readonly copiesSent: number;
  readonly bodyBytesMax: number;
  /** @throws a fault, after which it is called again. */
  connect(host: ClientHost): Task<Writer>;
  /** Reads all stored writes, each client's in their order. @throws a fault, after which it is called again. */
  readBack(host: ClientHost): Task<Mark[]>;
}

export interface LoadOptions {
  /** Whether the log is kept so short that a member that has been down needs a snapshot. */
  readonly needsSnapshots: boolean;
  readonly hasFaults: boolean;
  /** Whether all clients write to the same stream. */
  readonly isShared: boolean;
  /** Whether a client may get its first write before it has found its server. */
  readonly connectsLazily?: boolean;
}

export type CreateLoadedService = (world: ServiceWorld, options: LoadOptions) => LoadedService;
