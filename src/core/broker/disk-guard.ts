import { type Micros, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { responseCodes } from "./protocol/codes.ts";
import { type RemotingResponse, refuse } from "./protocol/remoting-server.ts";
import type { BrokerGroup } from "./raft-log.ts";

/** Disk use that hovers around the limit must not move the leadership back and forth. */
const handOverInterval: Micros = 600 * second;

export interface DiskGuardOptions {
  readonly clock: Clock;
  readonly group: () => BrokerGroup | undefined;
  /** Describes how the file system exceeds its limit; undefined while it does not. */
  readonly diskShortage?: (() => string | undefined) | undefined;
  readonly diskFreeBytes?: (() => number) | undefined;
  readonly warn: (text: string) => void;
}

/**
 * Refuses sends while the log still has space for the small entries of consumers. That is the case when the
 * file system exceeds its limit, or when it has filled up and the log is left with its preallocated space.
 */
export class DiskGuard {
  private readonly options: DiskGuardOptions;
  private wasShort = false;
  private nextHandOver: Micros = 0;

  constructor(options: DiskGuardOptions) {
    this.options = options;
  }

  /** Why the broker refuses sends as a leader; undefined while it has space. */
  get shortage(): string | undefined {
    const { group, diskShortage } = this.options;
    return group()?.isDiskFull === true ? "the log cannot allocate its next segment" : diskShortage?.();
  }

  /** The free space of the file system. Unlimited if it is not measured. */
  get freeBytes(): number {
    return this.options.diskFreeBytes?.() ?? Number.POSITIVE_INFINITY;
  }

  /** The response to a send, unless there is space for it. */
  get refusal(): RemotingResponse | undefined {
    const { shortage } = this;
    return shortage === undefined
      ? undefined
      : refuse(responseCodes.notServing, `the broker's disk is full: ${shortage}`);
  }

  /**
   * Call periodically. A leader that runs short hands over, in case the others have space. One that was short
   * when it was elected stays, so that a group of full disks keeps a stable leader.
   */
  check(isLeader: boolean): void {
    const { clock, group, warn } = this.options;
    const { shortage, wasShort } = this;
    this.wasShort = shortage !== undefined;
    if (wasShort && shortage === undefined) warn("The disk has space again.");
    if (wasShort || shortage === undefined) return;
    warn(
      `The disk is full: ${shortage}. As the leader, this broker refuses sends and continues to serve consumers. ` +
        "Free some space, lower finishedRetentionHours, or remove the backlogs that quorumlog status names.",
    );
    if (!isLeader || clock.monotonic() < this.nextHandOver) return;
    this.nextHandOver = clock.monotonic() + handOverInterval;
    group()?.handOver();
  }
}
