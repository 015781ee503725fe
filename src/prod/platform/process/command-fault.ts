import { QuorumlogError, type Retry } from "../../../core/base/errors.ts";
import { MetadataFault } from "../../../core/io/metadata.ts";

/** The entry to append cannot be read. This is an input problem, not a log error. */
export class InputError extends Error {
  override readonly name = "InputError";
}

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
