import type { Logger } from "pino";
import { LogFile, logFileVariable } from "../../prod/service/log-file.ts";
import { makeLogger } from "../../prod/service/logging.ts";
import { onRotateSignal } from "../../prod/service/rotate-signals.ts";

/** Set by a parent process whose services must exit with it. */
export const boundVariable = "DLOG_BOUND_TO_PARENT";

/** A service's log: standard error or, for a daemon, a size-limited file that is reopened after rotation. */
export interface ServiceLog {
  readonly logger: Logger;
  /**
   * The service has started: opens its log file and notifies the parent process.
   * @param waits why it is not serving yet, although it has acquired its own resources.
   */
  started(waits?: string): void;
}

export function serviceLog(): ServiceLog {
  const path = process.env[logFileVariable];
  const file = path === undefined ? undefined : new LogFile(path);
  onRotateSignal(() => file?.reopen());
  if (process.env[boundVariable] !== undefined) {
    process.once("disconnect", () => process.kill(process.pid, "SIGTERM"));
    // The listener alone must not keep a stopped service's process alive.
    process.channel?.unref();
  }
  return {
    logger: makeLogger("info", file ?? 2),
    started(waits) {
      file?.open();
      if (process.connected) process.send?.({ type: "started", waits });
    },
  };
}
