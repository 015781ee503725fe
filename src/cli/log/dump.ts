import { Command, Option } from "commander";
import { BackupFault } from "../../core/backup/fault.ts";
import { LogError } from "../../core/base/errors.ts";
import { readCommittedEntries } from "../../prod/maintenance/backup/committed-entries.ts";
import { currencyCheck, refuseGap } from "../../prod/maintenance/backup/dump-source.ts";
import { type Backup, makeBackup } from "../../prod/maintenance/copy-log/backup.ts";
import { missingEntries } from "../../prod/maintenance/copy-log/missing-entries.ts";
import {
  heldSpan,
  type ReadableLog,
  readClientEntries,
} from "../../prod/maintenance/copy-log/open-to-read.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { onStopSignal, stopExitCodes } from "../../prod/runtime/lifecycle/stop-signals.ts";
import { durationMs, runCommander } from "../command/commander.ts";
import { errorJson } from "../command/error-json.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { indexOf } from "./log-options.ts";
import { entryJson, entryLine, exitIfOutputStalls, write } from "./log-output.ts";

const closing = `
The command prints every entry that was acknowledged before it began, and none that is uncommitted or that a program
refused. Only a running node with a majority knows which those are, so other directories need --raw. The directory is
not modified. \`quorumlog log load\` appends the output of --json to a log.

--out creates a backup: every entry with its index, the client sessions, and the state before the first entry.
\`quorumlog recover --from\` creates a new group from it, and \`quorumlog dump --data\` reads it. Only a running node can
prove that such a backup is current, so other directories need --allow-stale.

Exit codes: 0 done, 1 stale or incomplete, 64 usage, 69 an older version of quorumlog is using the directory, 70 the disk
failed or is full, 74 the output cannot be written, 78 there is no log, or the next record is corrupt (use --from to
skip it), 130 interrupted, 143 terminated.`;

interface Values {
  readonly data: string;
  readonly from?: number;
  readonly out?: string;
  readonly json?: boolean;
  readonly raw?: boolean;
  readonly allowStale?: boolean;
  readonly allowIncomplete?: boolean;
  readonly timeout: number;
}

export function dumpProgram(): Command {
  return new Command("quorumlog dump")
    .description("Read the log from a node's directory, or back it up.")
    .requiredOption("--data <directory>", "the node's data directory (storePathRootDir)")
    .option("--from <n>", "the first index (default: the first retained entry)", indexOf)
    .option("--json", "one JSON object per line")
    .option("--raw", "print all that the directory holds, including uncommitted entries and refused commands")
    .addOption(
      new Option("--out <directory>", "write a backup to this new directory instead").conflicts([
        "from",
        "raw",
      ]),
    )
    .option(
      "--allow-stale",
      "with --out: accept a node that cannot prove that it has every acknowledged entry",
    )
    .option("--allow-incomplete", "accept a dump that starts after entries that the node lacks")
    .addOption(
      new Option("--timeout <time>", "how long the node may take to prove that it is current")
        .argParser(durationMs)
        .default(10_000, "10s"),
    )
    .addHelpText("after", closing);
}

/** `quorumlog dump`. @returns the exit code. */
export async function dumpCommand(args: readonly string[]): Promise<number> {
  const program = dumpProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const { data, from, out, json = false, raw, allowStale, allowIncomplete, timeout } = program.opts<Values>();
  let interrupted: number | undefined;
  let isPrinting = false;
  onStopSignal((signal, again) => {
    interrupted = stopExitCodes[signal];
    // Until output has begun, there is nothing to finish gracefully.
    if (again || !isPrinting) process.exit(interrupted);
    exitIfOutputStalls(interrupted);
  });
  try {
    if (out !== undefined) {
      const refuseStale = await withSlowNotice(
        () => "waiting for the node to prove that it is current",
        () => currencyCheck(data, { allowStale, timeoutMs: timeout }),
      );
      const backup = await withSlowNotice(
        () => `copying the log to ${out}; this may take a while`,
        () =>
          makeBackup(data, out, (log, lost) => {
            refuseStale(log);
            if (!allowIncomplete) refuseGap(log, lost);
          }),
      );
      await write(json ? `${JSON.stringify(backup)}\n` : backupLine(out, backup));
      return exitCodes.ok;
    }
    const check = async (log: ReadableLog): Promise<void> => {
      if (from === undefined && !allowIncomplete) refuseGap(log, await missingEntries(log));
    };
    const entries = raw
      ? readClientEntries(data, async (log) => {
          await check(log);
          return { ...heldSpan(log), ...(from !== undefined && { first: from }) };
        })
      : readCommittedEntries(data, { from, timeoutMs: timeout }, check);
    for await (const entry of entries) {
      isPrinting = true;
      await write(`${json ? entryJson(entry) : entryLine(entry)}\n`);
      if (interrupted !== undefined) break;
    }
    return interrupted ?? exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError || error instanceof BackupFault)) throw error;
    process.stderr.write(
      `quorumlog dump: ${error.code}\n  ${error.message}\n${json ? errorJson(error) : ""}`,
    );
    return error instanceof LogError ? exitCodeOf(error) : exitCodes.failed;
  }
}

function backupLine(out: string, { group, node, first, last }: Backup): string {
  return `${out} holds group ${group}, copied from ${node}: entries ${first} to ${last}.\n`;
}
