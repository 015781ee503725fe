import { dashCommands } from "../command/dash-command.ts";
import { dispatch } from "../command/table.ts";
import type { ToolCommand } from "./tool-command.ts";
import { recordCommands } from "./tool-records.ts";
import { showCommand } from "./tool-show.ts";
import { streamCommands } from "./tool-streams.ts";

const commands: { readonly [name: string]: ToolCommand } = {
  ...streamCommands,
  show: showCommand,
  ...recordCommands,
};

/** `dlog tool COMMAND`: manages streams. @returns the exit code. */
export function toolCommand(args: readonly string[]): Promise<number> {
  const name = "dlog tool";
  return dispatch(
    { name, commands: dashCommands(name, commands, (command, read) => command.run(read)) },
    args,
  );
}
