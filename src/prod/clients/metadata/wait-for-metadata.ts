import { LogError } from "../../../core/base/errors.ts";
import { isMetadataFault, type Metadata } from "../../../core/io/metadata.ts";
import { hintToCommand } from "../common/command-access.ts";
import type { Refusal } from "./server-dialler.ts";

const noticeMs = 3_000;
const refusalPollMs = 50;

/**
 * Waits for the first response from a metadata server.
 * @param notify receives a log line if that takes long.
 * @throws LogError unavailable after `msMax`; not-authorised as soon as every server has refused this client.
 */
export async function waitForMetadata(
  metadata: Metadata & { readonly refusal?: Refusal | undefined },
  servers: string,
  msMax: number,
  notify: (line: string) => void = () => undefined,
  notifyAfterMs: number = noticeMs,
): Promise<void> {
  const until = performance.now() + msMax;
  let cause: Error | undefined;
  const isRefused = (): boolean => metadata.refusal?.isCertain === true;
  // The root may be protected, although the client has every right that it needs.
  const hasResponse = (): boolean =>
    cause === undefined || (isMetadataFault(cause, "not-authorised") && !isRefused());
  const poll = async (): Promise<boolean> => {
    do cause = await new Promise<Error | undefined>((resolve) => metadata.exists("/", resolve));
    while (!hasResponse() && !isMetadataFault(cause, "closed") && !isRefused() && performance.now() < until);
    return hasResponse();
  };
  // A call waits for a connection for up to the session timeout, which may exceed our limit.
  let timer: NodeJS.Timeout | undefined;
  let refusals: NodeJS.Timeout | undefined;
  const timeout = new Promise<boolean>((resolve) => {
    timer = setTimeout(resolve, msMax, false);
    refusals = setInterval(() => isRefused() && resolve(false), refusalPollMs);
  });
  const notice = setTimeout(() => {
    notify(`waiting for a metadata server at ${servers}`);
    if (metadata.refusal !== undefined) hintToCommand(metadata.refusal.why);
  }, notifyAfterMs);
  const hasResponded = await Promise.race([poll(), timeout]);
  clearTimeout(timer);
  clearTimeout(notice);
  clearInterval(refusals);
  if (hasResponded) return;
  const { refusal } = metadata;
  if (refusal?.isCertain === true) throw new LogError("not-authorised", refusal.why);
  const why = refusal === undefined ? "" : `: ${refusal.why}`;
  throw new LogError("unavailable", `no metadata server responds at ${servers}${why}`, { cause });
}
