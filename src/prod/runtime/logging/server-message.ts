import type { Role } from "../../../core/io/trace.ts";

/**
 * A server's messages to its parent process: it has started (and may be waiting for others), it failed to
 * start, or its role changed. `leader` is "" if unknown.
 */
export type ServerMessage =
  | { readonly type: "started"; readonly waits?: string | undefined }
  | { readonly type: "failed"; readonly message: string }
  | { readonly type: "role"; readonly role: Role; readonly leader: string };

/** Set by a parent process whose services must exit with it. */
export const boundVariable = "DLOG_BOUND_TO_PARENT";

/** Sends a message to the process that started this server, if there is one. */
export function notifyParent(message: ServerMessage): void {
  // The parent may disconnect at any time. The callback keeps that from raising an error event.
  if (process.connected) process.send?.(message, () => undefined);
}
