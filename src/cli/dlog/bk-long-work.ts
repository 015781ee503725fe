import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { Interrupt } from "../command/interrupt.ts";
import { printError } from "../command/report.ts";

/**
 * Runs work that can be abandoned at any point, and shows its progress.
 * @param interrupted the message to print after Ctrl-C.
 */
export async function withProgress<T>(
  describe: () => string,
  interrupted: string,
  work: () => Promise<T>,
): Promise<T> {
  const line = new ProgressLine(() => escapeControls(describe()));
  const interrupt = new Interrupt();
  interrupt.onRequest(() => {
    line.stop();
    printError(interrupted);
    process.exit(interrupt.exitCode);
  });
  try {
    return await work();
  } finally {
    line.stop();
    interrupt.release();
  }
}
