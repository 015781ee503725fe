import type { Application } from "../../../core/commitlog/application.ts";
import type { Trace } from "../../../core/io/trace.ts";
import { runUntilStopped } from "../../runtime/lifecycle/run.ts";
import { notifyParent } from "../../runtime/logging/server-message.ts";
import type { ServerConfig } from "./config.ts";
import { QuorumServer } from "./server.ts";

/**
 * Runs one log node until a signal or the exit of its parent process.
 * @returns the exit code.
 * @throws LogError if the node cannot start.
 */
export function runNode(config: ServerConfig, program?: Application): Promise<number> {
  return runUntilStopped({
    logLevel: config.logLevel,
    stopTimeoutMs: config.stopTimeoutMs,
    // The nodes of `quorumlog start` must not outlive it, however it exits.
    stopsWithParent: true,
    create(logger, logFile) {
      const listener: Trace = {
        detailed: false,
        emit: (event) => {
          if (event.kind === "role") notifyParent({ type: "role", role: event.role, leader: event.leader });
          // The log file may have been lost with the node's other files, and the parent process watches
          // standard error.
          if (event.kind === "standing" && event.standing === "failed" && logFile !== undefined)
            process.stderr.write(`${event.node} has failed: ${event.reason}\n`);
        },
      };
      return new QuorumServer(config, logger, {
        listener,
        slow: () => logFile?.tryOpen(),
        ...(program && { application: () => program }),
      });
    },
  });
}
