import { Command, Option } from "commander";
import { BackupFault } from "../../core/backup/fault.ts";
import { freshnessOf, type Manifest } from "../../core/backup/manifest.ts";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { bytesText } from "../../operate/inspect/diagnose/wording.ts";
import { backUpLedgers } from "../../prod/backup/cluster-source.ts";
import { withBackup } from "../../prod/backup/directory.ts";
import { backUpLog } from "../../prod/backup/log-backup.ts";
import { zkTimeoutMs } from "../../prod/base/defaults.ts";
import { escapeControls } from "../../prod/base/escape-controls.ts";
import { promisedTask } from "../../prod/base/promised.ts";
import { UsageError } from "../../prod/base/usage-error.ts";
import { namespaceUri, rootOption, serverList } from "../client/addresses.ts";
import { withClusterOptions } from "../client/cluster-options.ts";
import { type ClientRun, exitCodesHelp, runClient } from "../client/run.ts";
import { withClientOptions } from "../command/client-options.ts";
import { type Finish, runActions } from "../command/commander.ts";
import { printError } from "../command/report.ts";
import { withMetricsFile } from "./metrics-file.ts";
import { printWarnings, summaryOf, withProgress } from "./output.ts";

const closing = `
Examples:
  quorumlog backup --data data/n1 --to backups/log
  quorumlog backup --namespace distributedlog://zk1:2181/messaging/orders --to backups/streams
  quorumlog backup --verify backups/streams

The service keeps running. Another backup to the same directory copies only what is new, and replaces the previous
one once it is complete. --timeout limits each wait for a server.
${exitCodesHelp}`;

interface Values {
  readonly to?: string;
  readonly verify?: string;
  readonly data?: string;
  readonly commitLog?: string;
  readonly requireCurrent?: boolean;
  readonly allowRemoved?: boolean;
  readonly metricsFile?: string;
  readonly namespace?: readonly string[];
  readonly metadata?: string;
  readonly root: string;
}

/** `quorumlog backup`. @returns the exit code. */
export function backupCommand(args: readonly string[]): Promise<number> {
  return runActions(backupProgram, args);
}

export function backupProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog backup")
    .description("Back up a running service to a directory, or verify a backup.")
    .option("--to <directory>", "a new directory, or an earlier backup of the same cluster")
    .addOption(
      new Option(
        "--data <directory>",
        "back up the log node, metadata server or broker with this data directory",
      ).conflicts(["namespace", "metadata"]),
    )
    .addOption(
      new Option(
        "--namespace <uri>",
        "back up these streams, and all ledgers of their bookies; may be repeated",
      )
        .argParser((uri, earlier: readonly string[] = []) => [...earlier, namespaceUri(uri)])
        .conflicts("metadata"),
    )
    .option(
      "--metadata <list>",
      "back up all ledgers of the cluster with these metadata servers",
      serverList(","),
    )
    .addOption(rootOption())
    .option("--commit-log <directory>", "the storePathCommitLog of a broker with imported messages")
    .option("--require-current", "fail unless the source proves that it has every acknowledged entry")
    .option("--allow-removed", "back up a node although it is not a member of its group")
    .option("--metrics-file <file>", "write the backup's date to this file, in Prometheus's text format")
    .addOption(
      new Option("--verify <directory>", "check every file of this backup instead").conflicts([
        "to",
        "metricsFile",
        "data",
        "namespace",
        "metadata",
      ]),
    )
    .addHelpText("after", closing);
  return withClientOptions(withClusterOptions(program)).action(async (values: Values) =>
    finish(
      await runClient(program, (run) =>
        values.verify === undefined ? backUp(run, values) : verify(run, values.verify, values),
      ),
    ),
  );
}

async function backUp(run: ClientRun, values: Values): Promise<void> {
  const { to, data, namespace, metadata } = values;
  if (!to || !(data || namespace || metadata))
    throw new UsageError(
      "specify --to DIRECTORY and one of --data, --namespace and --metadata; or --verify DIRECTORY",
    );
  const manifest = await withMetricsFile(values.metricsFile, to, () =>
    data
      ? withProgress(run, (progress) =>
          backUpLog(data, to, progress, { ...values, timeoutMs: run.timeoutMs }),
        )
      : backUpBookies(run, to, values),
  );
  const summary = summaryOf(manifest);
  const { fields, text } = summary;
  printWarnings(summary);
  const { copiedBytes } = manifest;
  await run.print({ ...fields, copiedBytes }, `${to} holds ${text}. Copied ${bytesText(copiedBytes)}.`);
}

async function backUpBookies(
  run: ClientRun,
  to: string,
  { namespace: namespaces = [], metadata: given, root }: Values,
): Promise<Manifest> {
  const metadata = given ?? parseNamespaceUri(namespaces[0] ?? "").servers;
  await run.reach(metadata.split(","), "metadata server", given ? "--metadata" : "--namespace");
  let foreign: string | undefined;
  const onForeignLedger = (stream: string): void => {
    foreign ??= stream;
  };
  const source = { namespaces, metadata, root, zkTimeoutMs, timeoutMs: run.timeoutMs, onForeignLedger };
  const manifest = await withProgress(run, (progress) => backUpLedgers(source, to, progress));
  if (foreign !== undefined)
    printError(
      `Warning: some ledgers belong to streams that are not in the backup, such as ${escapeControls(foreign)}. Add their --namespace, unless they have been deleted.`,
    );
  return manifest;
}

async function verify(run: ClientRun, from: string, { requireCurrent }: Values): Promise<void> {
  const manifest = await withProgress(run, (progress) =>
    withBackup(from, progress, async (backup) => {
      await promisedTask(backup.verify());
      return backup.manifest;
    }),
  );
  const { doubt } = freshnessOf(manifest);
  if (requireCurrent && doubt !== undefined)
    throw new BackupFault("not-current", `${from} is intact, but ${doubt}`);
  const summary = summaryOf(manifest);
  printWarnings(summary);
  await run.print(summary.fields, `${from} is intact, and holds ${summary.text}.`);
}
