import { addAbortSignal, type Readable } from "node:stream";
import { LogError } from "../../core/base/errors.ts";
import { InputError } from "../../prod/base/command-fault.ts";
import type { LogClient } from "../../prod/index.ts";

export interface AppendedMany {
  readonly entries: number;
  /** The indexes of the first and last entry; null if there were none. */
  readonly first: number | null;
  readonly last: number | null;
}

export interface ManyOptions {
  readonly signal: AbortSignal;
  /** Called with the number of entries appended so far. */
  readonly progress: (entries: number) => void;
}

/**
 * Appends the entries of an input, in order.
 * @param entriesOf parses the input.
 * @throws InputError, LogError; both report how many entries were appended.
 */
export async function appendMany(
  client: LogClient,
  input: Readable,
  entriesOf: (input: Readable) => AsyncIterable<Uint8Array>,
  { signal, progress }: ManyOptions,
): Promise<AppendedMany> {
  let entries = 0;
  let first: number | null = null;
  let last: number | null = null;
  try {
    for await (const { index } of client.appendAll(entriesOf(addAbortSignal(signal, input)), { signal })) {
      entries += 1;
      first ??= index;
      last = index;
      progress(entries);
    }
    return { entries, first, last };
  } catch (error) {
    const progressText = `${entries} entries of the input were already appended`;
    if (signal.aborted && !(error instanceof LogError)) throw new LogError("cancelled", progressText);
    if (!(error instanceof LogError))
      throw new InputError(`${(error as Error).message}; ${progressText}`, { cause: error });
    throw new LogError(error.code, `${error.message}\n${progressText}`, {
      retry: error.retry,
      cause: error.cause,
    });
  } finally {
    // The writer may never stop, and an open input keeps the process alive.
    input.destroy();
  }
}
