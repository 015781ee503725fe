import { addAbortSignal, type Readable } from "node:stream";
import { LogError } from "../../core/base/errors.ts";
import type { LogClient } from "../../prod/index.ts";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import type { LogRequest } from "./log-options.ts";
import { dataFields, isRefusal } from "./log-output.ts";

/**
 * Appends the entries of an input, in order, and prints their indexes.
 * @param entriesOf parses the input.
 * @throws InputError, LogError; both report how many entries were appended.
 */
export async function appendMany(
  client: LogClient,
  { json }: LogRequest,
  input: Readable,
  entriesOf: (input: Readable) => AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<number> {
  const since = performance.now();
  const line = new ProgressLine();
  let entries = 0;
  let refused = 0;
  let firstRefusal: string | undefined;
  let first: number | null = null;
  let last: number | null = null;
  try {
    for await (const { index, outcome } of client.appendAll(entriesOf(addAbortSignal(signal, input)), {
      signal,
    })) {
      entries += 1;
      first ??= index;
      last = index;
      if (isRefusal(outcome)) {
        refused += 1;
        firstRefusal ??= `entry ${entries} of the input, at index ${index}: ${escapeControls(dataFields(outcome as Uint8Array).data)}`;
      }
      line.showOnTerminal(
        () => `${entries} entries, ${Math.round((entries * 1_000) / (performance.now() - since))}/s`,
      );
    }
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
    line.stop();
  }
  const where = entries === 0 ? "" : `, index ${first} to ${last}`;
  process.stdout.write(
    `${json ? JSON.stringify({ entries, first, last, ...(refused > 0 && { refused }) }) : `appended ${entries} entries${where}`}\n`,
  );
  if (refused === 0) return exitCodes.ok;
  process.stderr.write(`The log's program refused ${refused} of them. The first is ${firstRefusal}\n`);
  return exitCodes.failed;
}
