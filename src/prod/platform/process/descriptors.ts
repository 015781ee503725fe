import type * as net from "node:net";

/**
 * The file descriptor of a socket, or 0 if it is not available. The kernel assigns the lowest free number, so
 * a high number means that few are left.
 */
export function descriptorOf(socket: net.Socket): number {
  const { _handle: handle } = socket as { _handle?: { readonly fd?: number } | null };
  return Math.max(0, handle?.fd ?? 0);
}

/** File descriptors reserved for the log and the health endpoints: an eighth of the limit, clamped. */
export function descriptorsKept(max: number): number {
  return Math.min(128, Math.max(16, Math.floor(max / 8)));
}
