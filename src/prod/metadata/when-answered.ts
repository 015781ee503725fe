import { LogError } from "../../core/base/errors.ts";
import type { Metadata } from "../../core/io/metadata.ts";

const patienceMs = 3_000;

/**
 * Waits for the first response from a metadata server.
 * @param notify receives a log line if that takes long.
 * @throws LogError unavailable after `msMax`.
 */
export async function whenAnswered(
  metadata: Metadata,
  servers: string,
  msMax: number,
  tell: (line: string) => void = () => undefined,
  tellAfterMs: number = patienceMs,
): Promise<void> {
  const until = performance.now() + msMax;
  let cause: Error | undefined;
  const answered = async (): Promise<boolean> => {
    do cause = await new Promise<Error | undefined>((resolve) => metadata.exists("/", resolve));
    while (cause !== undefined && performance.now() < until);
    return cause === undefined;
  };
  // A call waits for a connection for up to the session timeout, which may exceed our limit.
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<boolean>((resolve) => {
    timer = setTimeout(resolve, msMax, false);
  });
  const notice = setTimeout(() => tell(`waiting for a metadata server at ${servers}`), tellAfterMs);
  const isAnswered = await Promise.race([answered(), late]);
  clearTimeout(timer);
  clearTimeout(notice);
  if (!isAnswered) throw new LogError("unavailable", `no metadata server responds at ${servers}`, { cause });
}
