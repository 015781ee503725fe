import type { QuorumlogError } from "../../core/base/errors.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";

/** The machine-readable error: one line, printed last on standard error. */
export function errorJson({
  code,
  retry,
  message,
}: Pick<QuorumlogError, "code" | "retry" | "message">): string {
  // The escapes are also valid JSON escapes for the same characters.
  return `${escapeControls(JSON.stringify({ error: { code, retry, message } }))}\n`;
}
