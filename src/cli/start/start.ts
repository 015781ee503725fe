import { LogError } from "../../core/base/errors.ts";
import { exitCodeOf } from "../../prod/platform/process/exit-codes.ts";
import { notifyParent } from "../../prod/runtime/logging/server-message.ts";
import { parseStart, type StartRequest } from "./start-options.ts";

/** `quorumlog start`: three nodes, or one. @returns the exit code once they have stopped. */
export async function startCommand(args: readonly string[]): Promise<number> {
  const request = parseStart(args);
  return typeof request === "number" ? request : await runStart("quorumlog start", request);
}

export async function runStart(name: string, request: StartRequest): Promise<number> {
  try {
    // Load only what each mode needs: three nodes starting at once share the CPUs with their parent.
    if (!request.single) {
      const { startCluster } = await import("./start-cluster.ts");
      return await startCluster(request);
    }
    const { loadConfig } = await import("../../prod/servers/log/config.ts");
    const config = loadConfig({ file: request.config, environment: process.env, flags: request.flags });
    // Load the server only now, so that a configuration error is reported immediately.
    const { runNode } = await import("../../prod/servers/log/run-node.ts");
    if (config.program === undefined) return await runNode(config);
    const { loadProgram } = await import("../../prod/servers/log/load-program.ts");
    return await runNode(config, await loadProgram(config.program));
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`${name}: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`);
    notifyParent({ type: "failed", message: error.message });
    return exitCodeOf(error);
  } finally {
    if (process.connected) process.disconnect?.();
  }
}
