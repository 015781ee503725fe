import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import { exitCodes } from "../../platform/process/exit-codes.ts";

export type StopSignal = "SIGINT" | "SIGTERM";

/** The exit codes of a process that a signal ended without a graceful shutdown. */
export const stopExitCodes: { readonly [signal in StopSignal]: number } = {
  SIGINT: exitCodes.interrupted,
  SIGTERM: exitCodes.terminated,
};

/**
 * Signals within this interval count as one: a terminal sends Ctrl-C to npm and to its child, and npm
 * forwards it too.
 */
const sameSignalMs = 500;

/**
 * Calls `listener` on Ctrl-C or SIGTERM. `again` is set for repeated signals, which mean that the user does
 * not want to wait.
 * @returns a function that removes the listener.
 */
export function onStopSignal(listener: (signal: StopSignal, again: boolean) => void): () => void {
  let firstAt: number | undefined;
  const onSignal = (signal: StopSignal): void => {
    const now = performance.now();
    if (firstAt !== undefined && now <= firstAt + sameSignalMs) return;
    const again = firstAt !== undefined;
    firstAt ??= now;
    listener(signal, again);
  };
  process.on("SIGINT", onSignal);
  process.on("SIGTERM", onSignal);
  return () => {
    process.removeListener("SIGINT", onSignal);
    process.removeListener("SIGTERM", onSignal);
  };
}

/**
 * Kills the process with the signal itself, which a shell reports with the same exit code. `process.exit`
 * waits for Node's threads, and one that is blocked on a disk or a named pipe may never finish.
 */
export function exitBySignal(signal: StopSignal): void {
  process.removeAllListeners(signal);
  killSelf(signal);
}

/** @param signal must have no listener in this process. */
export function killSelf(signal: StopSignal | "SIGKILL"): void {
  process.kill(process.pid, signal);
  if (process.pid !== 1) return;
  // Linux ignores signals that a container's PID 1 sends to itself, so abort instead. Avoid a core dump: it
  // would contain keys, and writing it to the working directory may hang.
  process.chdir("/");
  try {
    fs.writeFileSync("/proc/self/coredump_filter", "0");
  } catch {
    // There is no /proc. Abort anyway.
  }
  process.abort();
}

/**
 * Kills the process if it is still running after the timeout. A normal exit would wait for a hung disk or DNS
 * lookup.
 */
export function forceExitAfter(stopTimeoutMs: number, logger: Logger): NodeJS.Timeout {
  return setTimeout(() => {
    logger.error(`not stopped within ${stopTimeoutMs} ms: forcing an exit`);
    killSelf("SIGKILL");
  }, stopTimeoutMs);
}

/** The polling interval for busy threads. */
const idleMs = 5;

/** Waits until Node's thread pool is idle. `process.exit` also waits for it, but cannot be interrupted. */
export async function threadsIdle(): Promise<void> {
  const isBusy = (resource: string): boolean => /^(FSReq|GetAddrInfoReq)/.test(resource);
  while (process.getActiveResourcesInfo().some(isBusy)) await pause(idleMs);
}
