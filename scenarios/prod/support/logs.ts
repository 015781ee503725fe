import { internalErrorLabel } from "#prod/platform/process/exit-codes";

/**
 * Hosts restart when they exit, which would hide a crash. A server may exit because its disk failed, but never
 * because of an uncaught exception.
 */
export function checkNoInternalError(logs: readonly string[]): void {
  const line = logs.find((one) => one.includes(internalErrorLabel) && !/\b(EIO|ENOSPC)\b/.test(one));
  if (line !== undefined) throw new Error(line);
}
