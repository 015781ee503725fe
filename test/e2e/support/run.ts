import { spawn } from "node:child_process";
import { hangMsMax } from "#harness/processes";
import { program } from "./cluster.ts";

export interface Run {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
  readonly ms: number;
}

export interface RunOptions {
  readonly input?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly timeoutMs?: number;
  /** The command starts child processes, which must be killed with it on a timeout. */
  readonly group?: boolean;
}

/** Runs the compiled command line to completion. */
export function quorumlog(args: readonly string[], options: RunOptions = {}): Promise<Run> {
  return run(process.execPath, [program, ...args], options);
}

export function run(file: string, args: readonly string[], options: RunOptions = {}): Promise<Run> {
  const begun = performance.now();
  const child = spawn(file, [...args], {
    env: { ...process.env, ...options.env },
    detached: options.group === true,
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
  });
  const late = setTimeout(() => {
    if (options.group === true && child.pid !== undefined) killGroup(child.pid);
    else child.kill("SIGKILL");
  }, options.timeoutMs ?? hangMsMax);
  for (const end of ["close", "error"]) child.once(end, () => clearTimeout(late));
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on("data", (bytes: Buffer) => stdout.push(bytes));
  child.stderr.on("data", (bytes: Buffer) => stderr.push(bytes));
  child.stdin.on("error", () => undefined);
  child.stdin.end(options.input);
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) =>
      resolve({
        code,
        stdout: Buffer.concat(stdout),
        stderr: Buffer.concat(stderr).toString(),
        ms: performance.now() - begun,
      }),
    );
  });
}

/** Kills a detached process and all of its remaining descendants. */
export function killGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

/** The one JSON object that a command printed. */
export function jsonOf<T>(result: Run): T {
  const text = result.stdout.toString();
  if (!/^[^\n]+\n$/.test(text)) throw new Error(`not one line: ${text}\n${result.stderr}`);
  return JSON.parse(text) as T;
}
