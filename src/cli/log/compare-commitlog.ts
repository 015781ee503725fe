import { Command } from "commander";
import { LogError } from "../../core/base/errors.ts";
import type { StoredMessage } from "../../core/broker/protocol/message.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { type Comparison, compareCommitLogs } from "../../prod/servers/broker/import/compare-commit-logs.ts";
import { runCommander } from "../command/commander.ts";

const closing = `
A and B are the store directories (storePathRootDir) of stopped brokers, or their commitlog folders.

Exit codes: 0 they agree, 1 they differ, 64 usage, 70 disk failure, 78 the commit log is missing or corrupt.`;

/** `quorumlog log compare-commitlog A B`. @returns the exit code. */
export async function compareCommand(args: readonly string[]): Promise<number> {
  const program = new Command("quorumlog log compare-commitlog")
    .description("Compare two copies of an Apache RocketMQ broker's commit log, message by message.")
    .argument("<A>", "one copy")
    .argument("<B>", "the other copy")
    .addHelpText("after", closing);
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const [a = "", b = ""] = program.args;
  try {
    const warn = (text: string): void => void process.stderr.write(`${text}\n`);
    const comparison = await compareCommitLogs([a, b], warn);
    process.stdout.write(`${comparisonLines(comparison, [a, b]).join("\n")}\n`);
    const agree = comparison.next === undefined && (comparison.config ?? []).length === 0;
    return agree ? exitCodes.ok : exitCodes.failed;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`quorumlog log compare-commitlog: ${error.code}\n  ${error.message}\n`);
    return exitCodeOf(error);
  }
}

function comparisonLines(
  { same, to, next, config }: Comparison,
  names: readonly [string, string],
): readonly string[] {
  const lines =
    next === undefined
      ? [`the commit logs agree: ${same} messages, up to byte ${to}`]
      : [
          `the commit logs differ at byte ${to}, after ${same} equal messages`,
          ...next.map((message, at) => `  ${names[at]}: ${describeMessage(message)}`),
        ];
  if (config === undefined)
    return [...lines, "the config folders were not compared, because at least one is missing"];
  return [
    ...lines,
    config.length === 0 ? "the config folders agree" : `the config folders differ: ${config.join(", ")}`,
  ];
}

function describeMessage(message: StoredMessage | undefined): string {
  if (message === undefined) return "ends there";
  const { topic, queue, queueOffset, commitLogOffset, storedAt } = message;
  const at = new Date(storedAt).toISOString();
  return `byte ${commitLogOffset}, topic ${topic}, queue ${queue}, offset ${queueOffset}, stored at ${at}`;
}
