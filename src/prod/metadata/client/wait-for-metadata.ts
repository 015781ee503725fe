import { LogError } from "../../../core/base/errors.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import { isMetadataFault } from "../../../core/io/metadata.ts";

const noticeMs = 3_000;

/**
 * Waits for the first response from a metadata server.
 * @param notify receives a log line if that takes long.
 * @throws LogError unavailable after `msMax`.
 */
export async function waitForMetadata(
  metadata: Metadata,
  servers: string,
  msMax: number,
  notify: (line: string) => void = () => undefined,
  notifyAfterMs: number = noticeMs,
): Promise<void> {
  const until = performance.now() + msMax;
  let cause: Error | undefined;
  const poll = async (): Promise<boolean> => {
    do cause = await new Promise<Error | undefined>((resolve) => metadata.exists("/", resolve));
    while (cause !== undefined && !isMetadataFault(cause, "closed") && performance.now() < until);
    return cause === undefined;
  };
  // A call waits for a connection for up to the session timeout, which may exceed our limit.
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<boolean>((resolve) => {
    timer = setTimeout(resolve, msMax, false);
  });
  const notice = setTimeout(() => notify(`waiting for a metadata server at ${servers}`), notifyAfterMs);
  const hasResponded = await Promise.race([poll(), timeout]);
  clearTimeout(timer);
  clearTimeout(notice);
  if (!hasResponded)
    throw new LogError("unavailable", `no metadata server responds at ${servers}`, { cause });
}
