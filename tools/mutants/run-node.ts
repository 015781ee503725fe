import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";

interface RunOptions {
  readonly signal?: AbortSignal;
  readonly onStart?: (child: ChildProcess) => void;
  readonly env?: NodeJS.ProcessEnv;
}

/** Runs Node.js to completion. An abort interrupts it like Ctrl-C. `output` holds stdout and then stderr. */
export async function runNode(
  args: readonly string[],
  cwd: string,
  { signal, onStart, env }: RunOptions = {},
): Promise<{ readonly code: number; readonly stdout: string; readonly output: string }> {
  const child = spawn(process.execPath, args, { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  onStart?.(child);
  const stop = (): void => void child.kill("SIGINT");
  if (signal?.aborted) stop();
  signal?.addEventListener("abort", stop);
  const [[code], stdout, stderr] = await Promise.all([
    once(child, "close"),
    text(child.stdout),
    text(child.stderr),
  ]);
  signal?.removeEventListener("abort", stop);
  return { code: code ?? 1, stdout, output: stdout + stderr };
}
