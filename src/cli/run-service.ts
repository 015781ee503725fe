import { LogError } from "../core/base/errors.ts";
import { exitCodeOf } from "../prod/platform/process/exit-codes.ts";
import { runUntilStopped, type ServicePlan } from "../prod/runtime/lifecycle/run.ts";

/**
 * Runs a service in the foreground.
 * @param plan reads the configuration. A LogError from it or from startup is printed for the user.
 * @returns the exit code once the service has stopped.
 */
export async function runService(name: string, plan: () => ServicePlan): Promise<number> {
  try {
    return await runUntilStopped(plan());
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`${name}: ${error.code}\n${error.message.replace(/^/gm, "  ")}\n`);
    return exitCodeOf(error);
  }
}
