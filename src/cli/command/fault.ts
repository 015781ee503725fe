import type { CommandFault } from "../../prod/base/command-fault.ts";
import { escapeControls } from "../../prod/base/escape-controls.ts";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { errorJson } from "./error-json.ts";

const unknownAdvice = "The outcome is unknown: check whether the command took effect before you repeat it.";

/** What failed and why, in the form of `quorumlog log`. With `json`, the last line is for programs. */
export function faultReport(command: string, { code, retry, message }: CommandFault, json: boolean): string {
  // The message may come from a server, so escape it.
  const lines = [
    `${command}: ${code}`,
    ...message.split("\n").map(escapeControls),
    ...(retry === "unknown" ? [unknownAdvice] : []),
  ];
  const last = json ? errorJson({ code, retry, message }) : "";
  return `${lines.join("\n  ")}\n${last}`;
}

export function faultExitCode({ code, retry }: CommandFault): number {
  if (retry === "unknown") return exitCodes.temporary;
  if (code === "unreadable-input") return exitCodes.noInput;
  if (code === "bad-configuration") return exitCodes.configuration;
  if (code.endsWith("unavailable") || code === "not-enough-bookies") return exitCodes.unavailable;
  return retry === "never" ? exitCodes.failed : exitCodes.temporary;
}
