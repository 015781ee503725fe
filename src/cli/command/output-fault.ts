import * as fs from "node:fs";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage } from "../../prod/platform/process/host-error.ts";

/**
 * A command's output could not be written, for example on a full disk. It does not indicate a failure of the
 * log, the run or this program.
 */
export class OutputError extends Error {
  override readonly name = "OutputError";

  constructor(what: string, cause: Error) {
    super(`${what} cannot be written: ${hostMessage(cause)}`, { cause });
  }
}

/**
 * @returns undefined for any other error. If standard output is a file, a failed write throws synchronously.
 */
export function outputErrorOf(error: unknown): OutputError | undefined {
  if (error instanceof OutputError) return error;
  if (!(error instanceof Error) || (error as NodeJS.ErrnoException).syscall !== "write") return undefined;
  return new OutputError("standard output", error);
}

/** Prints one line and exits with a dedicated code, which cannot be mistaken for the command's own result. */
export function exitOnOutputError(error: OutputError): never {
  try {
    process.stderr.write(`quorumlog: ${error.message}; the command's effects so far were not undone\n`);
  } catch {
    // Standard error cannot be written either.
  }
  process.exit(exitCodes.output);
}

/** Writes the whole content. @throws OutputError. */
export function writeFully(file: number, what: string, content: string | Uint8Array): void {
  let left = typeof content === "string" ? new TextEncoder().encode(content) : content;
  try {
    // A nearly full disk accepts a partial write, and fails only the next one.
    while (left.length > 0) left = left.subarray(fs.writeSync(file, left));
  } catch (error) {
    throw new OutputError(what, error as Error);
  }
}

/**
 * Node.js ignores short writes when an output stream is a file. This makes it write the remainder.
 * @param isFatal whether a failed write ends the process.
 */
export function ensureFullWrites(
  output: NodeJS.WriteStream & { readonly fd: 1 | 2 },
  what: string,
  isFatal: boolean,
): void {
  const { fd } = output;
  const stat = fs.fstatSync(fd);
  if (!stat.isFile() && (!stat.isCharacterDevice() || output.isTTY)) return;
  output._write = (chunk: Uint8Array, _encoding, done) => {
    try {
      writeFully(fd, what, chunk);
    } catch (error) {
      if (isFatal) throw error;
    }
    done();
  };
}
