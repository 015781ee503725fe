import { setTimeout as pause } from "node:timers/promises";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { logFileVariable } from "../../prod/runtime/logging/log-file.ts";
import type { ServerMessage } from "../../prod/runtime/logging/server-message.ts";
import { ServerProcess, type Started } from "../command/server-process.ts";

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

/** One of the three nodes of `quorumlog start`. */
export class NodeProcess extends ServerProcess {
  readonly plan: NodePlan;
  role = "unknown";
  /** The leader according to this node; empty if unknown. */
  leader = "";
  /** The last of its standard error output before it started. */
  stderr = "";
  /** Called on each change of role or leader. */
  onRole: () => void = () => undefined;

  constructor(plan: NodePlan, args: readonly string[]) {
    super(args, {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      env: { ...process.env, [logFileVariable]: plan.log },
    });
    this.plan = plan;
    let isRunning = false;
    // Once running, it logs to its own file. Standard error carries only startup failures and runtime messages.
    this.child.stderr?.on("data", (bytes: Buffer) => {
      if (isRunning) process.stderr.write(bytes);
      else this.stderr = (this.stderr + bytes.toString()).slice(-stderrCharsMax);
    });
    this.child.on("message", (message: ServerMessage) => {
      if (message.type === "role") {
        this.role = message.role;
        this.leader = message.role === "leader" ? plan.id : message.leader;
        this.onRole();
      } else isRunning = message.type === "started";
    });
  }
}

/**
 * The exit code of the first node that failed to start. A node reports the failure before it exits, so wait
 * for the exit: stopping it first would change the code.
 */
export async function codeOfFailure(
  running: readonly NodeProcess[],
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
