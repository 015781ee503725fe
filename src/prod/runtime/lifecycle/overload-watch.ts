import type { Logger } from "pino";
import { millisecond } from "../../../core/base/units.ts";
import type { TaskHealth } from "../../../core/io/task-health.ts";
import type { ServerReport } from "../status/report.ts";

const checkIntervalMs = 2_000;
/** An overload ends after this many checks without one, so that an intermittent one is logged once. */
const calmChecksMin = 5;
/** If the event loop is this busy, it is what writes are waiting for. */
const busyLoopShare = 0.9;

/** Finds out whether a server is overloaded, and which resource limits it, for its log and `quorumlog status`. */
export class OverloadWatch {
  private readonly queues: TaskHealth["queues"];
  private readonly logger: Pick<Logger, "warn" | "info">;
  private timer: NodeJS.Timeout | undefined;
  /** The event loop's totals at the last two checks, so that a report covers at least one interval. */
  private loopTotals = [performance.eventLoopUtilization()];
  /** Checks since the last overload. It is `calmChecksMin` or more unless an overload has been logged and has not ended. */
  private calmChecks = calmChecksMin;
  /** The last sample of an overload that has not ended. */
  private lasting: ServerReport["overload"];

  constructor(queues: TaskHealth["queues"], logger: Pick<Logger, "warn" | "info">) {
    this.queues = queues;
    this.logger = logger;
  }

  start(): void {
    this.timer ??= setInterval(() => this.check(), checkIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.timer);
  }

  /** Queues empty and fill again during an overload, so it is reported until it has ended in the log too. */
  report(): ServerReport["overload"] {
    return this.sample() ?? this.lasting;
  }

  private sample(): ServerReport["overload"] {
    const loads = [...this.queues.values()].map((load) => load()).filter(({ isOverloaded }) => isOverloaded);
    const [first] = loads;
    if (first === undefined) return undefined;
    const isLoopBusy = performance.eventLoopUtilization(this.loopTotals[0]).utilization >= busyLoopShare;
    return {
      resource: isLoopBusy ? "cpu" : first.resource,
      waitMs: Math.round(Math.max(...loads.map(({ expectedWait }) => expectedWait)) / millisecond),
    };
  }

  check(): void {
    const overload = this.sample();
    this.loopTotals = [...this.loopTotals.slice(-1), performance.eventLoopUtilization()];
    if (overload !== undefined && this.calmChecks >= calmChecksMin)
      this.logger.warn(overload, "overloaded: writes wait for their turn, or are refused");
    this.calmChecks = overload === undefined ? this.calmChecks + 1 : 0;
    this.lasting = this.calmChecks < calmChecksMin ? (overload ?? this.lasting) : undefined;
    if (this.calmChecks === calmChecksMin) this.logger.info("no longer overloaded");
  }
}
