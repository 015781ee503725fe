import * as readline from "node:readline";
import { UsageError } from "../../prod/platform/process/usage-error.ts";

/**
 * Prompts until the answer is yes or no, on a terminal or a pipe.
 * @param flag the option that skips the prompt, for the error message.
 * @throws UsageError at the end of the input.
 */
export async function confirm(
  question: string,
  flag: string,
  output: NodeJS.WriteStream = process.stdout,
): Promise<boolean> {
  const lines = readline.createInterface({ input: process.stdin, terminal: false });
  const ask = (): void => void output.write(`${question} (Y or N) `);
  try {
    ask();
    for await (const line of lines) {
      const answer = line.trim().toLowerCase();
      if (!process.stdin.isTTY) output.write("\n");
      if (answer === "y" || answer === "yes") return true;
      if (answer === "n" || answer === "no") return false;
      output.write(`Invalid input: ${line.trim().slice(0, 100)}\n`);
      ask();
    }
    output.write("\n");
    throw new UsageError(`no answer on standard input; use ${flag} to skip the prompt`);
  } finally {
    lines.close();
  }
}
