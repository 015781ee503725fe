import { type ChildProcess, type StdioOptions, spawn, spawnSync } from "node:child_process";
import * as net from "node:net";

/**
 * How long to wait for a process before concluding that it hangs. This is no measure of speed: a server that starts
 * in one second on an idle machine can take over ten while another test starts a cluster.
 */
export const hangMsMax = 120_000;

/** Whether a program is installed. */
export function isInstalled(program: string): boolean {
  return spawnSync("sh", ["-c", 'command -v -- "$1"', "sh", program]).status === 0;
}

/** Processes that this one started and that still run. */
const owned = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of owned) child.kill("SIGKILL");
});

/** Starts a process that does not outlive this one, unless this one is killed. */
export function spawnOwned(
  program: string,
  args: readonly string[],
  stdio: StdioOptions,
  environment: object = {},
): ChildProcess {
  const child = spawn(program, [...args], { stdio, env: { ...process.env, ...environment } });
  owned.add(child);
  child.on("error", (error) => process.stderr.write(`${program}: ${error.message}\n`));
  child.once("exit", () => owned.delete(child));
  return child;
}

/** Kills a process started by `spawnOwned`, and waits for it to exit. */
export function stopOwned(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined)
    return Promise.resolve();
  const gone = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  child.kill("SIGKILL");
  return gone;
}

/** Whether a local port accepts connections. */
export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = net.connect(port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}

/** The operation can never succeed, because its processes were stopped. */
export class Abandoned extends Error {
  override readonly name = "Abandoned";
}

/** Retries until the call succeeds or `msMax` has passed. @throws Abandoned immediately if the call does. */
export async function retry<T>(what: string, call: () => Promise<T>, msMax: number = hangMsMax): Promise<T> {
  const until = performance.now() + msMax;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (error instanceof Abandoned) throw error;
      if (performance.now() > until)
        throw new Error(`${what}: ${(error as Error).message}`, { cause: error });
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}
