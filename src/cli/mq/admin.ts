import { dashCommands } from "../command/dash-command.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { dispatch } from "../command/table.ts";
import { Admin, type AdminCommand, type AdminCommands } from "./admin-client.ts";
import { brokerCommands } from "./brokers.ts";
import { groupCommands } from "./groups.ts";
import { messageCommands } from "./messages.ts";
import { serverCommands } from "./servers.ts";
import { statisticsCommands } from "./statistics.ts";
import { topicCommands } from "./topics.ts";

const commands: AdminCommands = {
  ...brokerCommands,
  ...serverCommands,
  ...topicCommands,
  ...groupCommands,
  ...statisticsCommands,
  ...messageCommands,
};

async function run(command: AdminCommand, { options, rest }: DashArguments): Promise<boolean> {
  if (rest.length > 0) printError(`mqadmin: ignoring unexpected arguments: ${rest.join(" ")}`);
  const admin = new Admin(options.get("n") ?? (process.env["NAMESRV_ADDR"]?.trim() || "127.0.0.1:9876"));
  try {
    await command.run(admin, options);
    return true;
  } finally {
    await admin.client.close();
  }
}

/** `mqadmin COMMAND`. @returns the exit code. */
export function mqadminCommand(args: readonly string[]): Promise<number> {
  // Like RocketMQ's, these commands tolerate positional arguments.
  const tolerant = Object.entries(commands).map(
    ([name, command]) => [name, { ...command, rest: "" }] as const,
  );
  return dispatch(
    { name: "mqadmin", commands: dashCommands("mqadmin", Object.fromEntries(tolerant), run) },
    args,
  );
}
