import type { Logger } from "pino";
import type { Trace, TraceEvent } from "../../../../core/io/trace.ts";
import { LogRateLimiter, peerLogIntervalMs } from "../../../runtime/logging/logging.ts";

/** Logs an explanation when nodes cannot form a group because their legacy commit logs differ. */
export class LegacyMismatchLog implements Trace {
  readonly detailed = false;
  private readonly logger: Logger;
  private readonly hasLegacy: boolean;
  private readonly rateLimiter = new LogRateLimiter();

  constructor(logger: Logger, hasLegacy: boolean) {
    this.logger = logger;
    this.hasLegacy = hasLegacy;
  }

  emit(event: TraceEvent): void {
    if (event.kind !== "peer" || event.change !== "refused" || !event.reason.startsWith("no group ")) return;
    const { peer } = event;
    if (this.rateLimiter.admit(peer, peerLogIntervalMs) === undefined) return;
    const difference = this.hasLegacy
      ? `${peer} has no copy, or a different copy, of the old commit log that this node imported`
      : `${peer} imported an old commit log that this node does not have, or has a different brokerName`;
    const advice = "every node needs the same commitlog and config folders";
    this.logger.error(`${difference}: ${advice}; quorumlog log compare-commitlog shows where two differ`);
  }
}
