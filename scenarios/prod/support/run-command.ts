import { dispatch } from "#cli/command/table";
import { quorumlogTable } from "#cli/quorumlog-table";

/** Runs `quorumlog ARGS` in this process, because child processes are not simulated. @returns the exit code. */
export function runCommand(args: readonly string[]): Promise<number> {
  return dispatch(quorumlogTable, args);
}
