import { LogError } from "../../core/base/errors.ts";
import { exitCodeOf, exitCodes } from "../../prod/base/exit-codes.ts";
import { describeDashOptions, readDashOptions } from "../command/options.ts";
import { UsageError } from "../command/usage-error.ts";
import type { AdminCommands } from "./admin-client.ts";
import { Admin } from "./admin-client.ts";
import { brokerCommands } from "./brokers.ts";
import { messageCommands } from "./messages.ts";
import { topicCommands } from "./topics.ts";

const commands: AdminCommands = { ...brokerCommands, ...topicCommands, ...messageCommands };

function help(name?: string): string {
  const command = name === undefined ? undefined : commands[name];
  if (command !== undefined)
    return `Usage: mqadmin ${name} [options]\n\n${describeDashOptions(command.options)}\n`;
  const lines = Object.entries(commands).map(([one, { about }]) => `  ${one.padEnd(19)} ${about}`);
  return `Usage: mqadmin <command> [options]\n\n${lines.join("\n")}\n\nOptions: mqadmin help <command>\n`;
}

/** `mqadmin COMMAND`. @returns the exit code. */
export async function mqadminCommand([name = "", ...args]: readonly string[]): Promise<number> {
  if (["help", "--help", "-h"].includes(name)) {
    process.stdout.write(help(args[0]));
    return exitCodes.ok;
  }
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) {
    process.stderr.write(name === "" ? help() : `mqadmin: unknown command ${name}\n${help()}`);
    return exitCodes.usage;
  }
  let admin: Admin | undefined;
  try {
    const { options } = readDashOptions(command.options, args);
    admin = new Admin(
      options.get("n") ?? (process.env["NAMESRV_ADDR"]?.split(";")[0]?.trim() || "127.0.0.1:9876"),
    );
    await command.run(admin, options);
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    process.stderr.write(`mqadmin ${name}: ${error.message}\n`);
    if (error instanceof UsageError) process.stderr.write(help(name));
    if (error instanceof UsageError) return exitCodes.usage;
    if (!(error instanceof LogError)) throw error;
    return exitCodeOf(error);
  } finally {
    await admin?.client.close();
  }
}
