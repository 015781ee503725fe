import * as path from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { BackupFault } from "../../core/backup/fault.ts";
import { defaultRetention, generationsOf } from "../../core/backup/generations.ts";
import { freshnessOf, type Manifest, type Retention } from "../../core/backup/manifest.ts";
import { isPath } from "../../core/io/znode-path.ts";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { bytesText } from "../../operate/inspect/diagnose/wording.ts";
import { isHostBackup, type PartName, partsInBackup } from "../../prod/all-in-one/host-backup.ts";
import { hasHostRecord } from "../../prod/all-in-one/host-record.ts";
import { backUpLedgers } from "../../prod/maintenance/backup/cluster-source.ts";
import { withBackup } from "../../prod/maintenance/backup/directory.ts";
import { backUpLog } from "../../prod/maintenance/backup/log-backup.ts";
import { backUpValues, isFile } from "../../prod/maintenance/backup/values-backup.ts";
import { zkTimeoutMs } from "../../prod/platform/process/defaults.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { namespaceUri, rootOption, serverList } from "../client/addresses.ts";
import { withClusterOptions } from "../client/cluster-options.ts";
import { type ClientRun, exitCodesHelp, runClient } from "../client/run.ts";
import { withCallOptions } from "../command/client-options.ts";
import { type Finish, runActions, wholeNumber } from "../command/commander.ts";
import { withMetricsFile } from "./metrics-file.ts";
import { generationOption, retentionMs } from "./options.ts";
import { omissionOf, printWarnings, summaryOf, withProgress } from "./output.ts";
import { backUpHost } from "./whole-host.ts";

const closing = `
Examples:
  quorumlog backup --data /var/lib/quorumlog --to backups/all
  quorumlog backup --data data/n1 --to backups/log
  quorumlog backup --namespace distributedlog://zk1:2181/messaging/orders --to backups/streams
  quorumlog backup --verify backups/streams

The service keeps running. Another backup to the same directory copies only what is new, and adds a generation.
A generation is deleted once neither --keep nor --keep-for requires it. The directory remembers both settings.
A backup fails unless it is whole and current. --timeout limits each wait for a server.
${exitCodesHelp}`;

interface Values {
  readonly to?: string;
  readonly verify?: string;
  readonly data?: string | undefined;
  readonly commitLog?: string;
  readonly requireCurrent?: boolean;
  readonly allowStale?: boolean;
  readonly allowIncomplete?: boolean;
  readonly allowRemoved?: boolean;
  readonly excludeNamespace?: readonly string[];
  readonly keep?: number;
  readonly keepFor?: number;
  readonly generation?: number;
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
        "back up `serve all`, or the log node, metadata server or broker with this data directory, or the name server with this kvConfigPath",
      ).conflicts(["namespace", "metadata"]),
    )
    .addOption(
      new Option(
        "--namespace <uri>",
        "back up all ledgers and streams of this namespace's cluster; may be repeated",
      )
        .argParser((uri, earlier: readonly string[] = []) => [...earlier, namespaceUri(uri)])
        .conflicts("metadata"),
    )
    .option(
      "--metadata <list>",
      "back up all ledgers and streams of the cluster with these metadata servers",
      serverList(","),
    )
    .addOption(rootOption())
    .addOption(
      new Option("--exclude-namespace <path>", "omit the streams of this namespace; may be repeated")
        .argParser((text, earlier: readonly string[] = []) => [...earlier, namespacePath(text)])
        .conflicts("data"),
    )
    .option(
      "--keep <count>",
      `keep at least this many generations (default: ${defaultRetention.countMin})`,
      wholeNumber(1),
    )
    .option("--keep-for <time>", "keep all generations of this period, or 0 (default: 7d)", retentionMs)
    .option("--commit-log <directory>", "the storePathCommitLog of a broker with imported messages")
    .option("--allow-stale", "accept a node that cannot prove that it has every acknowledged entry")
    .option("--allow-incomplete", "accept a backup that lacks lost entries, or ACLs that cannot be read")
    // It has become the default.
    .addOption(new Option("--require-current").conflicts(["allowStale", "allowRemoved"]).hideHelp())
    .option("--allow-removed", "back up a node although it is not a member of its group")
    .option("--metrics-file <file>", "write the backup's date to this file, in Prometheus's text format")
    .addOption(
      new Option(
        "--verify <directory>",
        "check every file of every generation of this backup instead",
      ).conflicts([
        "to",
        "metricsFile",
        "data",
        "namespace",
        "metadata",
        "excludeNamespace",
        "keep",
        "keepFor",
      ]),
    )
    .addOption(generationOption("verify only this generation").conflicts("to"))
    .addHelpText("after", closing);
  return withCallOptions(withClusterOptions(program)).action(async (values: Values) =>
    finish(
      await runClient(program, (run) =>
        values.verify === undefined ? backUp(run, values) : verify(run, values.verify, values),
      ),
    ),
  );
}

/** Accepts a namespace's URI too. */
function namespacePath(text: string): string {
  if (text.includes("://")) return parseNamespaceUri(namespaceUri(text)).path;
  if (text !== "/" && isPath(text)) return text;
  throw new InvalidArgumentError("Expected the path of a namespace, such as /messaging/orders.");
}

function retentionOf({ keep, keepFor }: Values): Retention {
  return {
    ...(keep !== undefined && { countMin: keep }),
    ...(keepFor !== undefined && { ageMsMin: keepFor }),
  };
}

/** Such as "generations 3 to 7". */
function generationsText(manifest: Manifest): string {
  const first = generationsOf(manifest)[0]?.generation;
  return first === manifest.generation
    ? `generation ${first}`
    : `generations ${first} to ${manifest.generation}`;
}

const numbersOf = (manifest: Manifest): number[] =>
  generationsOf(manifest).map(({ generation }) => generation);

async function backUp(run: ClientRun, values: Values): Promise<void> {
  const { to, data, namespace, metadata } = values;
  if (!to || !(data || namespace || metadata))
    throw new UsageError(
      "specify --to DIRECTORY and one of --data, --namespace and --metadata; or --verify DIRECTORY",
    );
  await withMetricsFile(values.metricsFile, to, () =>
    data && hasHostRecord(data)
      ? backUpHost(data, to, (part, source) => backUpOne(run, source.to, { ...values, ...source }, part))
      : backUpOne(run, to, values),
  );
}

async function backUpOne(run: ClientRun, to: string, values: Values, part?: PartName): Promise<Manifest> {
  const { data } = values;
  const manifest = await (data
    ? withProgress(run, (progress) =>
        isFile(data)
          ? backUpValues(data, to, progress, retentionOf(values))
          : backUpLog(data, to, progress, {
              ...values,
              retention: retentionOf(values),
              timeoutMs: run.timeoutMs,
            }),
      )
    : backUpBookies(run, to, values));
  const summary = summaryOf(manifest);
  const { fields, text } = summary;
  printWarnings(summary);
  const { copiedBytes } = manifest;
  await run.print(
    { part, ...fields, copiedBytes, generations: numbersOf(manifest) },
    `${to} holds ${text}. Copied ${bytesText(copiedBytes)}. It keeps ${generationsText(manifest)}.`,
  );
  return manifest;
}

async function backUpBookies(run: ClientRun, to: string, values: Values): Promise<Manifest> {
  const {
    namespace: namespaces = [],
    metadata: given,
    root,
    excludeNamespace: excluded,
    allowIncomplete,
  } = values;
  const both = namespaces.find((uri) => excluded?.includes(parseNamespaceUri(uri).path));
  if (both !== undefined)
    throw new UsageError(`${both} is both named and excluded: remove one of the options`);
  const metadata = given ?? parseNamespaceUri(namespaces[0] ?? "").servers;
  await run.reach(metadata.split(","), "metadata server", given ? "--metadata" : "--namespace");
  const source = { namespaces, metadata, root, zkTimeoutMs, timeoutMs: run.timeoutMs };
  const policy = { excluded, allowIncomplete, retention: retentionOf(values) };
  return await withProgress(run, (progress) => backUpLedgers({ ...source, ...policy }, to, progress));
}

async function verify(run: ClientRun, from: string, values: Values): Promise<void> {
  if (!isHostBackup(from)) return await verifyOne(run, from, values);
  for (const part of partsInBackup(from)) await verifyOne(run, path.join(from, part), values, part);
}

async function verifyOne(run: ClientRun, from: string, values: Values, part?: PartName): Promise<void> {
  const manifest = await withProgress(run, (progress) =>
    withBackup(from, progress, async (newest) => {
      const backup = values.generation === undefined ? newest : newest.select(values.generation);
      await promisedTask(backup.verifyAll());
      return backup.manifest;
    }),
  );
  refuseUnaccepted(from, manifest, values);
  const summary = summaryOf(manifest);
  printWarnings(summary);
  await run.print(
    { part, ...summary.fields, generations: numbersOf(manifest) },
    `${from} is intact, and holds ${summary.text}. Verified ${generationsText(manifest)}.`,
  );
}

/** Applies the flags of a backup to its verification. @throws BackupFault not-current, not-whole. */
function refuseUnaccepted(from: string, manifest: Manifest, values: Values): void {
  const { contents } = manifest;
  const { doubt } = freshnessOf(manifest);
  // Version 0.4 recorded nothing, so its backups are not known to be stale.
  const isKnown = contents.kind === "log" && contents.freshness !== undefined;
  if (
    doubt !== undefined &&
    (values.requireCurrent || (isKnown && !values.allowStale && !values.allowRemoved))
  )
    throw new BackupFault(
      "not-current",
      `${from} is intact, but ${doubt}. Back up again, or specify --allow-stale`,
    );
  const omission = omissionOf(manifest);
  if (omission !== undefined && !values.allowIncomplete)
    throw new BackupFault(
      "not-whole",
      `${from} is intact, but ${omission}. To accept that, specify --allow-incomplete`,
    );
}
