import * as net from "node:net";
import { millisecond } from "../../../core/base/units.ts";
import { lookupReportInterval } from "../../../core/io/network.ts";

interface ConnectTimerOptions {
  readonly host: string;
  readonly timeoutMs: number;
  /** See `ConnectionEvents.progress`. */
  progress?(): void;
  timedOut(): void;
}

/**
 * Limits the time that a new socket takes to connect. It starts once the name is resolved, because time lost to a slow
 * DNS server must not count against the peer.
 * @returns a function that stops the timer.
 */
export function startConnectTimer(socket: net.Socket, options: ConnectTimerOptions): () => void {
  const { host, timeoutMs, progress, timedOut } = options;
  let isSlow = false;
  const report = (): void => {
    isSlow = true;
    progress?.();
  };
  const needsLookup = net.isIP(host) === 0;
  let timer = needsLookup
    ? setInterval(report, lookupReportInterval / millisecond)
    : setTimeout(timedOut, timeoutMs);
  const resolved = (): void => {
    clearInterval(timer);
    timer = setTimeout(timedOut, timeoutMs);
    if (isSlow) progress?.();
  };
  const stop = (): void => {
    clearTimeout(timer);
    socket.off("lookup", resolved);
  };
  if (needsLookup) socket.once("lookup", resolved);
  socket.once("close", stop);
  return stop;
}
