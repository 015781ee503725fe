import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import { exitCodes, internalErrorLabel } from "../../platform/process/exit-codes.ts";
import { stopMessage } from "../../platform/process/platform.ts";
import { LogFile, logFileVariable } from "../logging/log-file.ts";
import { makeLogger } from "../logging/logging.ts";
import { onRotateSignal } from "../logging/rotate-signals.ts";
import { boundVariable, notifyParent } from "../logging/server-message.ts";
import { tuneGarbageCollection } from "./garbage-collection.ts";
import { exitBySignal, forceExitAfter, onStopSignal, threadsIdle } from "./stop-signals.ts";

/** A server that runs until it is stopped. */
export interface Service {
  /**
   * @param onWaiting receives the reason when startup has long been waiting for other services, which the
   * parent process may have to start next.
   * @throws LogError
   */
  start(onWaiting: (reason: string) => void): Promise<void>;
  stop(): Promise<void>;
  /** Ends the disk I/O of an unfinished startup, because the process is about to exit. */
  abandon?(): Promise<void> | undefined;
  /** The line to log once it is serving. Omit it if the service logs its own start and stop. */
  describe?(): string;
}

export interface ServicePlan {
  readonly logLevel: string;
  /** Configuration warnings to log first. */
  readonly warnings?: readonly string[];
  /** A service that takes longer to stop is killed. Everything that it acknowledged is already on disk. */
  readonly stopTimeoutMs?: number;
  /** For how long it may keep serving after the signal. The default time limit allows for it. */
  readonly drainSeconds?: number;
  /** Stop when the parent process exits, even if it did not set `boundVariable`. */
  readonly stopsWithParent?: boolean;
  /** @param logFile set if the log is a file. It is opened once the service has started. */
  create(logger: Logger, logFile: LogFile | undefined): Service;
}

const stopTimeoutMsDefault = 10_000;
const closeMsMax = 5_000;
/** How long an interrupted startup may keep the thread pool busy before the process is killed. */
const busyMsMax = 500;

/**
 * Runs a service as the main job of this process, until SIGTERM or SIGINT. A second signal exits immediately.
 * @returns the exit code.
 * @throws LogError if the service cannot start.
 */
export async function runUntilStopped(plan: ServicePlan): Promise<number> {
  const {
    drainSeconds = 0,
    stopTimeoutMs = Math.max(stopTimeoutMsDefault, drainSeconds * 1_000 + closeMsMax),
  } = plan;
  tuneGarbageCollection();
  // By default the resolver waits five seconds for an unresponsive DNS server, on every lookup, before trying
  // the next.
  process.env["RES_OPTIONS"] ??= "timeout:1 attempts:2";
  const { logger, logFile } = openLog(plan.logLevel);
  for (const warning of plan.warnings ?? []) logger.warn(warning);
  const requested = stopRequested(plan.stopsWithParent === true || process.env[boundVariable] !== undefined);
  const service = plan.create(logger, logFile);
  const report = (waits?: string): void => {
    logFile?.open();
    notifyParent({ type: "started", waits });
  };
  const early = await Promise.race([service.start(report), requested]);
  if (early !== undefined) {
    // Startup may take long. Nothing has been acknowledged yet, and the next startup begins again.
    logger.info(`${early}: exiting before startup has finished`);
    forceExitAfter(stopTimeoutMs, logger);
    await (service.abandon?.() ?? idleOrKilled());
    process.exit(exitCodes.ok);
  }
  if (service.describe !== undefined) logger.info(service.describe());
  report();
  logger.info(`${await requested}: stopping`);
  const deadline = forceExitAfter(stopTimeoutMs, logger);
  await service.stop();
  deadline.unref();
  if (service.describe !== undefined) logger.info("stopped");
  return exitCodes.ok;
}

/** The log goes to standard error, or to a size-limited file if the parent process names one. */
function openLog(level: string): { readonly logger: Logger; readonly logFile: LogFile | undefined } {
  const path = process.env[logFileVariable];
  const logFile = path === undefined ? undefined : new LogFile(path);
  const logger = makeLogger(level, logFile ?? 2);
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error: unknown) => {
    const message = error instanceof Error ? error.message : String(error);
    logger.fatal({ err: error }, `stopped by an ${internalErrorLabel}: ${message}`);
    process.exit(exitCodes.internal);
  });
  onRotateSignal((signal) => {
    logFile?.reopen();
    const done = logFile === undefined ? "still logging to standard error" : "reopened the log file";
    logger.info(`${signal}: ${done}`);
  });
  return { logger, logFile };
}

/** Resolves with the first reason to stop. A second signal kills the process. */
function stopRequested(stopsWithParent: boolean): Promise<string> {
  return new Promise((resolve) => {
    onStopSignal((signal, again) => {
      if (again) exitBySignal(signal);
      resolve(signal);
    });
    if (stopsWithParent) process.once("disconnect", () => resolve("the parent process has exited"));
    process.on("message", (message) => message === stopMessage && resolve("requested by the parent process"));
    // The listeners alone must not keep a stopped service's process alive.
    process.channel?.unref();
  });
}

/** `process.exit` waits for the thread pool, which may be blocked on a disk or a DNS lookup. */
async function idleOrKilled(): Promise<void> {
  const isIdle = await Promise.race([threadsIdle().then(() => true), pause(busyMsMax, false)]);
  if (!isIdle) exitBySignal("SIGTERM");
}
