import { isFault } from "../../core/io/faults.ts";
import type { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { errorJson } from "./error-json.ts";

const unknownAdvice = "The outcome is unknown: check whether the command took effect before you repeat it.";

/** What failed, why, and what to do. With `json`, the last line is for programs. */
export function faultReport(
  command: string,
  { code, retry, message }: Pick<CommandFault, "code" | "retry" | "message">,
  json: boolean,
  advice: string | undefined = retry === "unknown" ? unknownAdvice : undefined,
): string {
  // The message may come from a server, so escape it.
  const lines = [
    `${command}: ${code}`,
    ...message.split("\n").map(escapeControls),
    ...(advice === undefined ? [] : [advice]),
  ];
  const last = json ? errorJson({ code, retry, message }) : "";
  return `${lines.join("\n  ")}\n${last}`;
}

/** The error codes that have an exit code of their own. */
const exitCodeByFault: ReadonlyMap<string, number> = new Map([
  ["unreadable-input", exitCodes.noInput],
  ["bad-configuration", exitCodes.configuration],
  ["unavailable", exitCodes.unavailable],
  ["bookies-unavailable", exitCodes.unavailable],
  ["not-enough-bookies", exitCodes.unavailable],
  ["metadata-unavailable", exitCodes.unavailable],
  ["connection-lost", exitCodes.unavailable],
]);

export const isUnavailable = (code: string): boolean => exitCodeByFault.get(code) === exitCodes.unavailable;

/** The exit code of a client command. */
export function faultExitCode({
  code,
  retry,
  cause,
}: Pick<CommandFault, "code" | "retry" | "cause">): number {
  if (retry === "unknown") return exitCodes.temporary;
  if (code === "timeout" && isFault(cause) && isUnavailable(cause.code)) return exitCodes.unavailable;
  return exitCodeByFault.get(code) ?? (retry === "never" ? exitCodes.failed : exitCodes.temporary);
}
