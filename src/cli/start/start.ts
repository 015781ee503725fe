import { LogError } from "../../core/base/errors.ts";
import { exitCodeOf } from "../../prod/base/exit-codes.ts";
import { notifyParent } from "../../prod/service/server-message.ts";
import { parseStart } from "./start-options.ts";

/** `quorumlog start`: three nodes, or one. @returns the exit code once they have stopped. */
export async function startCommand(args: readonly string[]): Promise<number> {
  const request = parseStart(args);
  if (typeof request === "number") return request;
  try {
    // Load only what each mode needs: three nodes starting at once share the CPUs with their parent.
    if (!request.single) {
      const { startCluster } = await import("./start-cluster.ts");
      return await startCluster(request);
    }
    const { loadConfig } = await import("../../prod/log/config.ts");
    const config = loadConfig({ file: request.config, environment: process.env, flags: request.flags });
    // Load the server only now, so that a configuration error is reported immediately.
    const { runNode } = await import("../../prod/log/run-node.ts");
    return await runNode(config);
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`quorumlog start: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`);
    notifyParent({ type: "failed", message: error.message });
    return exitCodeOf(error);
  } finally {
    if (process.connected) process.disconnect();
  }
}
