import { Command, InvalidArgumentError } from "commander";
import { LogError } from "../../core/base/errors.ts";
import { importZookeeper } from "../../prod/maintenance/import-zookeeper/import-zookeeper.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { participantsMax } from "../../prod/servers/metadata/server-lines.ts";
import { type Finish, matching, runActions } from "../command/commander.ts";
import { errorJson } from "../command/error-json.ts";
import { Interrupt } from "../command/interrupt.ts";
import { write } from "../log/log-output.ts";
import { summaryText } from "./summary.ts";

const name = "quorumlog import zookeeper";
const closing = `
Note the Zxid that "srvr" reports, and stop every ZooKeeper server. From an ensemble, import the server with the highest epoch and
then the highest zxid, which --dry-run shows. The import keeps data, versions, zxids, times, ACLs, sequence counters and sessions.
It never changes the source.

For one server, --to becomes its dataDir. For several, --to receives a directory server.N for each: move it to that server.

Exit codes: 0 done, 64 usage, 69 ZooKeeper or another import is running, 70 the disk failed or is full, 78 the source is
incomplete or corrupt, or --to is not empty, 130 interrupted, 143 terminated.`;

interface Values {
  readonly from: string;
  readonly fromLog?: string;
  readonly to?: string;
  readonly servers?: readonly number[];
  readonly lastZxid?: number | "unknown";
  readonly dryRun?: boolean;
  readonly snapshotOnly?: boolean;
  readonly logsOnly?: boolean;
  readonly ignoreDigest?: boolean;
  readonly json?: boolean;
}

export function importProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog import").description("Import the data of another system.");
  const directory = matching(/./, "a directory");
  program
    .command("zookeeper")
    .description("Create the data of metadata servers from a stopped Apache ZooKeeper, 3.5 to 3.9.")
    .requiredOption("--from <directory>", "ZooKeeper's dataDir", directory)
    .option("--from-log <directory>", "ZooKeeper's dataLogDir, if it has one", directory)
    .option("--to <directory>", "a new or empty directory for the result", directory)
    .option("--servers <ids>", "the N of each voter's server.N line, such as 1,2,3 (default: 1)", serverIds)
    .option("--last-zxid <zxid>", 'the Zxid that "srvr" reported before the stop, or "unknown"', reportedZxid)
    .option("--dry-run", "verify and describe the source, and write nothing")
    .option("--snapshot-only", "accept a snapshot without its transaction logs")
    .option("--logs-only", "accept an ensemble's transaction logs without a snapshot")
    .option("--ignore-digest", "continue if the tree does not match ZooKeeper's digest")
    .option("--json", "print the summary as one JSON object")
    .addHelpText("after", closing)
    .action(async (values: Values, command: Command) => {
      if (values.to === undefined && values.dryRun !== true)
        command.error("error: give --to <directory>, or --dry-run");
      if (values.lastZxid === undefined && values.dryRun !== true)
        command.error(
          'error: give --last-zxid, with the Zxid that "srvr" reported before ZooKeeper stopped. The files cannot show that ' +
            'their newest transactions are missing. To accept that risk, give "--last-zxid unknown"',
        );
      finish(await run(values));
    });
  return program;
}

/** `quorumlog import`. @returns the exit code. */
export function importCommand(args: readonly string[]): Promise<number> {
  return runActions(importProgram, args);
}

function serverIds(text: string): readonly number[] {
  const ids = text.split(",").map((id) => (/^\s*\d{1,3}\s*$/.test(id) ? Number(id) : -1));
  if (
    ids.length <= participantsMax &&
    new Set(ids).size === ids.length &&
    ids.every((id) => id >= 0 && id <= 255)
  )
    return ids.sort((a, b) => a - b);
  throw new InvalidArgumentError(
    `Allowed: up to ${participantsMax} different ids from 0 to 255, separated by commas. Do not list observers.`,
  );
}

function reportedZxid(text: string): number | "unknown" {
  if (text === "unknown") return text;
  if (/^0x[\da-f]+$/i.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw new InvalidArgumentError('Allowed: a hexadecimal zxid such as 0x2000001a4, or "unknown".');
}

async function run(values: Values): Promise<number> {
  const { from, fromLog = from, to, servers, lastZxid } = values;
  const {
    dryRun = false,
    snapshotOnly = false,
    logsOnly = false,
    ignoreDigest = false,
    json = false,
  } = values;
  const interrupt = new Interrupt();
  const line = new ProgressLine();
  const progress = (step: string, done: number, total: number): void => {
    if (interrupt.requested) throw new LogError("cancelled", "the import was interrupted");
    line.show(() => `${Math.floor((100 * done) / Math.max(total, 1))}% ${escapeControls(step)}`);
  };
  try {
    const options = {
      dataDir: from,
      dataLogDir: fromLog,
      to,
      dryRun,
      servers,
      snapshotOnly,
      logsOnly,
      ignoreDigest,
      reportedZxid: lastZxid === "unknown" ? undefined : lastZxid,
      progress,
    };
    const summary = await importZookeeper(options).finally(() => line.stop());
    for (const warning of summary.warnings) process.stderr.write(`warning: ${escapeControls(warning)}\n`);
    await write(json ? `${JSON.stringify(summary)}\n` : summaryText(summary));
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    const remedy =
      error.code === "damaged" ? " Use the files of another server of the ensemble, or a backup." : "";
    const text = `${name}: ${escapeControls(error.message)}.\nNothing was imported.${remedy}\n`;
    process.stderr.write(json ? errorJson(error) : text);
    return interrupt.requested ? interrupt.exitCode : exitCodeOf(error);
  } finally {
    interrupt.release();
  }
}
