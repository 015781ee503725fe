import type { Logger } from "pino";
import { LogError } from "../core/base/errors.ts";
import { exitCodeOf, exitCodes } from "../prod/base/exit-codes.ts";
import { exitBySignal, forceExitAfter, onStopSignal } from "../prod/service/stop-signals.ts";
import { serviceLog } from "./dlog/service-log.ts";

/** A service that runs until it is stopped. */
export interface Service {
  /**
   * @param onWaiting receives the reason while startup depends on other services, which the caller may have
   * to start next.
   * @throws LogError
   */
  start(onWaiting: (reason: string) => void): Promise<void>;
  stop(): Promise<void>;
  /** The line to log once it is serving. */
  describe(): string;
}

/** A service that takes longer to stop is killed. Everything that it acknowledged is already on disk. */
const stopMsMax = 10_000;

/**
 * Runs a service in the foreground.
 * @param create reads the configuration. A LogError from it or from startup is printed for the user.
 * @returns the exit code once it has stopped.
 */
export async function runService(name: string, create: (logger: Logger) => Service): Promise<number> {
  try {
    const { logger, started } = serviceLog();
    const service = create(logger);
    let isStarted = false;
    const stopRequested = new Promise<string>((resolve) => {
      onStopSignal((signal, again) => {
        // Do not wait for startup, which may take long and is safe to interrupt.
        if (again || !isStarted) exitBySignal(signal);
        resolve(signal);
      });
    });
    await service.start((reason) => started(reason));
    isStarted = true;
    started();
    logger.info(service.describe());
    const signal = await stopRequested;
    logger.info(`${signal}: stopping`);
    const deadline = forceExitAfter(stopMsMax, logger);
    await service.stop();
    deadline.unref();
    logger.info("stopped");
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`${name}: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`);
    return exitCodeOf(error);
  }
}
