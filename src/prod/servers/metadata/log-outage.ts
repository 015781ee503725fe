import type { Logger } from "pino";
import type { Metadata } from "../../../core/io/metadata.ts";

const outageNoticeMs = 3_000;

/**
 * Logs when no metadata server has responded for a while, and when one responds again. The outage would
 * otherwise go unnoticed, because open ledgers keep working.
 * @returns a function that stops watching.
 */
export function logMetadataOutage(
  metadata: Pick<Metadata, "onSession">,
  servers: string,
  logger: Pick<Logger, "warn" | "info">,
  afterMs: number = outageNoticeMs,
): () => void {
  let since: number | undefined;
  let isLogged = false;
  let timer: NodeJS.Timeout | undefined;
  const unsubscribe = metadata.onSession((state) => {
    if (state === "suspended" && since === undefined) {
      since = performance.now();
      timer = setTimeout(() => {
        isLogged = true;
        logger.warn(
          `no metadata server has responded at ${servers} for ${afterMs / 1_000} s: open ledgers keep working, but no new ones can be opened`,
        );
      }, afterMs).unref();
    } else if (state === "connected" && since !== undefined) {
      clearTimeout(timer);
      const seconds = Math.round((performance.now() - since) / 1_000);
      if (isLogged) logger.info(`a metadata server is responding again, after ${seconds} s`);
      since = undefined;
      isLogged = false;
    }
  });
  return () => {
    clearTimeout(timer);
    unsubscribe();
  };
}
