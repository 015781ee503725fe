import type { Role } from "../../core/io/trace.ts";

/**
 * A server's messages to its parent process: it has started (and may be waiting for others), it failed to
 * start, or its role changed. `leader` is "" if unknown.
 */
export type ServerMessage =
  | { readonly type: "started"; readonly waits?: string | undefined }
  | { readonly type: "failed"; readonly message: string }
  | { readonly type: "role"; readonly role: Role; readonly leader: string };
