import type { Logger } from "pino";
import { LogRateLimiter } from "./logging.ts";

export interface DependencyTimes {
  readonly pollMs: number;
  /** A restarting service is back within this time, so shorter outages are not logged. */
  readonly noticeMs: number;
  readonly repeatMs: number;
}

export const dependencyTimes: DependencyTimes = { pollMs: 500, noticeMs: 3_000, repeatMs: 30_000 };

/**
 * Logs why a service that this server depends on is unavailable, at a limited rate, and logs its return.
 * @param problem undefined while the dependency is available.
 * @returns a function that stops watching.
 */
export function logDependency(
  problem: () => string | undefined,
  logger: Pick<Logger, "info" | "warn">,
  { pollMs, noticeMs, repeatMs }: DependencyTimes = dependencyTimes,
): () => void {
  const rateLimiter = new LogRateLimiter();
  let since: number | undefined;
  let logged: string | undefined;
  const timer = setInterval(() => {
    const reason = problem();
    const now = performance.now();
    since ??= now;
    const seconds = Math.round((now - since) / 1_000);
    if (reason === undefined) {
      if (logged !== undefined) logger.info(`resolved after ${seconds} s: ${logged}`);
      since = undefined;
      logged = undefined;
      rateLimiter.forget("");
    } else if (now - since >= noticeMs && rateLimiter.admit(reason, repeatMs) !== undefined) {
      logged = reason;
      logger.warn({ seconds }, reason);
    }
  }, pollMs).unref();
  return () => clearInterval(timer);
}
