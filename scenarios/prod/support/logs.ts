/**
 * Hosts restart when they exit, which would hide a crash. A server may exit because its disk failed, but never
 * because of an uncaught exception.
 */
export function checkNoInternalError(logs: readonly string[]): void {
  const line = logs.find((one) => /internal error/.test(one) && !/\b(EIO|ENOSPC)\b/.test(one));
  if (line !== undefined) throw new Error(line);
}
