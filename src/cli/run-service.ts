import type { Logger } from "pino";
import { LogError } from "../core/base/errors.ts";
import { exitCodeOf, exitCodes } from "../prod/base/exit-codes.ts";
import { endBy, leaveBy, onStopSignal } from "../prod/server/stop-signals.ts";
import { serviceLog } from "./dlog/service-log.ts";

/** A service that runs until it is stopped. */
export interface Service {
  /**
   * @param onWaiting receives the reason while startup depends on other services, which the caller may have
   * to start next.
   * @throws LogError
   */
  start(waits: (reason: string) => void): Promise<void>;
  stop(): Promise<void>;
  /** The line to log once it is serving. */
  serves(): string;
}

/** A service that takes longer to stop is killed. Everything that it acknowledged is already on disk. */
const stopMsMax = 10_000;

/**
 * Runs a service in the foreground.
 * @param create reads the configuration. A LogError from it or from startup is printed for the user.
 * @returns the exit code once it has stopped.
 */
export async function runService(name: string, make: (logger: Logger) => Service): Promise<number> {
  try {
    const { logger, started } = serviceLog();
    const service = make(logger);
    let isStarted = false;
    const asked = new Promise<string>((resolve) => {
      onStopSignal((signal, again) => {
        // Do not wait for startup, which may take long and is safe to interrupt.
        if (again || !isStarted) endBy(signal);
        resolve(signal);
      });
    });
    await service.start((reason) => started(reason));
    isStarted = true;
    started();
    logger.info(service.serves());
    const signal = await asked;
    logger.info(`${signal}: stopping`);
    const late = leaveBy(stopMsMax, logger);
    await service.stop();
    late.unref();
    logger.info("stopped");
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`${name}: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`);
    return exitCodeOf(error);
  }
}
