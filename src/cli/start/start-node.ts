import { type ChildProcess, spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { logFileVariable } from "../../prod/service/log-file.ts";
import type { ServerMessage } from "../../prod/service/server-message.ts";

/** How long a node that has reported a startup failure may take to exit. */
const exitMsMax = 3_000;
const stderrCharsMax = 8_192;

export interface NodePlan {
  readonly id: string;
  readonly port: number;
  readonly httpPort: number;
  readonly data: string;
  readonly peers: string;
  readonly log: string;
}

export interface Running {
  readonly plan: NodePlan;
  readonly child: ChildProcess;
  /** How it exited; undefined while it is running. */
  ended: string | undefined;
  code: number;
  role: string;
  /** The last of its standard error output before it started. */
  stderr: string;
  /** The leader according to this node; empty if unknown. */
  leader: string;
  /** Called on each change of role or leader. */
  onRole: () => void;
  readonly exited: Promise<void>;
}

export type Started = "started" | { readonly failed: string };

/**
 * Starts a node as a child process.
 * @param args the arguments for Node.js: the program and its options.
 */
export function startNode(
  plan: NodePlan,
  args: readonly string[],
): { readonly node: Running; readonly started: Promise<Started> } {
  // In its own process group, so that Ctrl-C reaches only this process, which then stops the nodes in order.
  const env = { ...process.env, [logFileVariable]: plan.log };
  const child = spawn(process.execPath, args, {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
    detached: true,
    windowsHide: true,
    env,
  });
  let resolveStarted: (started: Started) => void = () => undefined;
  const started = new Promise<Started>((resolve) => {
    resolveStarted = resolve;
  });
  let resolveExited: () => void = () => undefined;
  const exited = new Promise<void>((resolve) => {
    resolveExited = resolve;
  });
  const none = {
    ended: undefined,
    code: 0,
    role: "unknown",
    leader: "",
    stderr: "",
    onRole: () => undefined,
  };
  const node: Running = { plan, child, exited, ...none };
  let isRunning = false;
  // Once running, it logs to its own file. Standard error carries only startup failures and runtime messages.
  child.stderr?.on("data", (bytes: Buffer) => {
    if (isRunning) process.stderr.write(bytes);
    else node.stderr = (node.stderr + bytes.toString()).slice(-stderrCharsMax);
  });
  child.on("message", (message: ServerMessage) => {
    if (message.type === "role") {
      node.role = message.role;
      node.leader = message.role === "leader" ? plan.id : message.leader;
      node.onRole();
      return;
    }
    isRunning = message.type === "started";
    resolveStarted(message.type === "started" ? "started" : { failed: message.message });
  });
  const end = (how: string, code: number): void => {
    node.ended = how;
    node.code = code;
    resolveStarted({ failed: how });
    resolveExited();
  };
  child.once("error", (error) => end(error.message, exitCodes.internal));
  // `close` fires after it has exited and all its output has been read.
  child.once("close", (code, signal) =>
    end(signal === null ? `exited with code ${code}` : `was killed by ${signal}`, code ?? exitCodes.failed),
  );
  return { node, started };
}

/**
 * The exit code of the first node that failed to start. A node reports the failure before it exits, so wait
 * for the exit: stopping it first would change the code.
 */
export async function codeOfFailure(
  running: readonly Running[],
  outcome: readonly Started[],
): Promise<number> {
  const failed = running.filter((_, at) => outcome[at] !== "started");
  // Unreferenced, because a running child keeps this process alive anyway.
  const tooLong = pause(exitMsMax, undefined, { ref: false });
  await Promise.race([Promise.all(failed.map(({ exited }) => exited)), tooLong]);
  const firstExited = failed.find(({ ended }) => ended !== undefined);
  // A node that was stopped during startup exits with 0.
  return firstExited === undefined ? exitCodes.internal : firstExited.code || exitCodes.failed;
}
