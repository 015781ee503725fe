import { isatty } from "node:tty";
import { hasRotateSignals } from "../../platform/process/platform.ts";

export type RotateSignal = "SIGHUP" | "SIGUSR1" | "SIGUSR2";

/**
 * Calls `listener` on the signals that log rotation tools send. Without a listener, SIGHUP and SIGUSR2
 * terminate the process, and SIGUSR1 makes Node.js open a debugger port.
 */
export function onRotateSignal(listener: (signal: RotateSignal) => void): void {
  if (!hasRotateSignals()) return;
  // Terminal output is never rotated: there, SIGHUP means that the terminal has closed.
  const signals: readonly RotateSignal[] = isatty(2)
    ? ["SIGUSR1", "SIGUSR2"]
    : ["SIGHUP", "SIGUSR1", "SIGUSR2"];
  for (const signal of signals) process.on(signal, listener);
}
