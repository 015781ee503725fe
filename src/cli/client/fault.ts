import type { Retry } from "../../core/base/errors.ts";
import { QuorumlogError } from "../../core/base/errors.ts";
import { MetadataFault } from "../../core/io/metadata.ts";
import { escapeControls } from "../../prod/base/escape-controls.ts";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { errorJson } from "../command/error-json.ts";
import { InputError } from "../log/entry-source.ts";

/** A failure of a client command, with the fields that `--json` reports. */
export class CommandFault extends Error {
  override readonly name = "CommandFault";
  readonly code: string;
  readonly retry: Retry;

  constructor(code: string, message: string, retry: Retry = "never") {
    super(message);
    this.code = code;
    this.retry = retry;
  }
}

/** Converts an error of any client. @throws the error itself if it is a bug. */
export function commandFaultOf(error: unknown): CommandFault {
  if (error instanceof CommandFault) return error;
  if (error instanceof QuorumlogError) return new CommandFault(error.code, error.message, error.retry);
  if (error instanceof InputError) return new CommandFault("unreadable-input", error.message);
  if (!(error instanceof MetadataFault)) throw error;
  if (error.code === "not-authorised")
    return new CommandFault(
      error.code,
      `access to ${error.path} was denied: check --login, and the role of the certificate`,
    );
  const isLost = error.code === "connection-lost" || error.code === "session-expired";
  return isLost
    ? new CommandFault("metadata-unavailable", error.message, "unknown")
    : new CommandFault(error.code, error.message);
}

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
