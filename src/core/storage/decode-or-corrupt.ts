import { LogError } from "../base/errors.ts";

/**
 * Decodes data whose checksum is valid. If its fields are invalid anyway, that is reported as corruption, not
 * as a bug.
 * @throws LogError damaged, naming `what`.
 */
export function decodeOrCorrupt<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof RangeError) && !(cause instanceof LogError)) throw cause;
    const message = `${what} matches its checksum, but not its format: ${cause.message}`;
    throw new LogError("damaged", message, { retry: "never", cause });
  }
}
