import type { Logger } from "pino";
import { second } from "../../../core/base/units.ts";
import type { ClockListener } from "../../../core/io/clock-health.ts";
import type { TaskListener } from "../../../core/io/task-health.ts";
import { LogRateLimiter } from "./logging.ts";

/** The same fault of the same task is logged at most this often. */
const sameFaultMs = 60_000;

export function logClocks(logger: Logger): ClockListener {
  return {
    clockDisagrees: (peer, offset) => {
      const offsetSeconds = Math.round(offset / second);
      const how = `${Math.abs(offsetSeconds)} s ${offset > 0 ? "ahead of" : "behind"}`;
      logger.warn(
        { peer, offsetSeconds },
        `clocks disagree: that of ${peer} is ${how} this server's; synchronize them`,
      );
    },
    clockSettled: (peer) => logger.info({ peer }, `the clock of ${peer} is no longer known to disagree`),
  };
}

/** Logs the faults of background tasks. */
export function logTasks(logger: Logger): TaskListener {
  const rateLimiter = new LogRateLimiter();
  const inWords = (task: string): string => task.replaceAll("-", " ");
  return {
    failed: (task, { code, message }) => {
      const suppressed = rateLimiter.admit(`${task} ${code}`, sameFaultMs);
      if (suppressed === undefined) return;
      const fields = { task, code, ...(suppressed > 0 && { suppressed }) };
      logger.warn(fields, `${inWords(task)} failed, and will be retried: ${message}`);
    },
    recovered: (task) => {
      rateLimiter.forget(`${task} `);
      logger.info({ task }, `${inWords(task)} works again`);
    },
  };
}
