/**
 * Makes a signal check its lease whenever it is read. A timer would abort it too late: after a handler has blocked the
 * event loop, or the process was paused, the application's next statement runs first.
 * @param checkLease aborts the signal if the lease has lapsed.
 */
export function checkingLease(signal: AbortSignal, checkLease: () => void): AbortSignal {
  const read = (name: "aborted" | "reason"): unknown => {
    if (!Reflect.get(AbortSignal.prototype, "aborted", signal)) checkLease();
    return Reflect.get(AbortSignal.prototype, name, signal);
  };
  return Object.defineProperties(signal, {
    aborted: { get: () => read("aborted") },
    reason: { get: () => read("reason") },
    throwIfAborted: {
      value: () => {
        if (signal.aborted) throw signal.reason;
      },
    },
  });
}
