import * as path from "node:path";
import { Command, Option } from "commander";
import type { BackupReader } from "../../core/backup/backup-reader.ts";
import { generationsOf } from "../../core/backup/generations.ts";
import type { LedgerContents } from "../../core/backup/manifest.ts";
import type { NodeId } from "../../core/base/brand.ts";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { listed } from "../../operate/inspect/diagnose/wording.ts";
import { isHostBackup, type PartName, partsInBackup } from "../../prod/all-in-one/host-backup.ts";
import { commandAccess, environmentOptions } from "../../prod/clients/common/command-access.ts";
import {
  type ClusterTarget,
  resetLedgers,
  restoreLedgers,
} from "../../prod/maintenance/backup/cluster-target.ts";
import { withBackup } from "../../prod/maintenance/backup/directory.ts";
import type { LogItem } from "../../prod/maintenance/backup/log-backup.ts";
import { restoreLog } from "../../prod/maintenance/backup/log-restore.ts";
import { restoreValues } from "../../prod/maintenance/backup/values-backup.ts";
import { groupAdvice, streamAdvice } from "../../prod/maintenance/copy-log/saved-positions.ts";
import { zkTimeoutMs } from "../../prod/platform/process/defaults.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { namespaceUri, rootOption, serverList } from "../client/addresses.ts";
import { withClusterOptions } from "../client/cluster-options.ts";
import { type ClientRun, exitCodesHelp, runClient } from "../client/run.ts";
import { withCallOptions } from "../command/client-options.ts";
import { type Finish, runActions } from "../command/commander.ts";
import { idOf } from "../log/log-options.ts";
import { generationOption } from "./options.ts";
import { generationsTable, printWarnings, summaryOf, withProgress } from "./output.ts";

const closing = `
Examples:
  quorumlog restore --from backups/all --data /var/lib/quorumlog
  quorumlog restore --from backups/log --data data/n0
  quorumlog restore --from backups/streams --metadata zk1:2181
  quorumlog restore --from backups/log --list
  quorumlog restore --from backups/log --generation 12 --data data/n0

The backup is verified first. An interrupted restore is refused by servers and clients: run the command again.
--timeout limits each wait for a server.
${exitCodesHelp}`;

interface Values {
  readonly from: string;
  readonly generation?: number;
  readonly list?: boolean;
  readonly data?: string;
  readonly selfId?: NodeId;
  readonly metadata?: string;
  readonly namespace?: string;
  readonly root?: string;
  readonly unprotected?: boolean;
  readonly replaceAcls?: boolean;
  readonly reset?: boolean;
  readonly login?: string;
}

/** `quorumlog restore`. @returns the exit code. */
export function restoreCommand(args: readonly string[]): Promise<number> {
  return runActions(restoreProgram, args);
}

export function restoreProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog restore")
    .description("Restore a backup into an empty data directory, or an empty bookie cluster.")
    .requiredOption("--from <directory>", "the backup")
    .addOption(generationOption("restore this generation (default: the newest)"))
    .addOption(
      new Option("--list", "only list the generations").conflicts([
        "generation",
        "data",
        "metadata",
        "namespace",
        "reset",
      ]),
    )
    .addOption(
      new Option(
        "--data <directory>",
        "the data directory of `serve all` or of the first log node, metadata server or broker, or a name server's kvConfigPath",
      ).conflicts(["metadata", "namespace"]),
    )
    .option("--self-id <id>", "its id (default: the node that was backed up)", idOf)
    .option(
      "--metadata <list>",
      "the metadata servers of the bookies (default: the namespace's)",
      serverList(","),
    )
    .option(
      "--namespace <uri>",
      "a namespace of the backup, on its new metadata servers (default: on --metadata)",
      namespaceUri,
    )
    .addOption(rootOption().default(undefined))
    .option("--unprotected", "do not restore the ACLs")
    .option("--replace-acls", "give the login all znodes, instead of restoring their ACLs")
    .addOption(
      new Option(
        "--reset",
        "only delete the ledgers and streams that restored metadata servers list, before new bookies start",
      ).conflicts("data"),
    )
    .option("--yes", "do not ask before --reset deletes them")
    .addHelpText("after", closing);
  return withCallOptions(withClusterOptions(program)).action(async (values: Values) =>
    finish(await runClient(program, (run) => actionFor(values)(run, values))),
  );
}

function actionFor(values: Values): (run: ClientRun, values: Values) => Promise<void> {
  if (isHostBackup(values.from)) return values.list ? listHost : restoreWholeHost;
  return values.list ? list : values.reset ? reset : restore;
}

async function listHost(run: ClientRun, { from }: Values): Promise<void> {
  for (const part of partsInBackup(from)) {
    if (!run.json) await run.print({}, `${part}:`);
    await list(run, { from: path.join(from, part) }, part);
  }
}

async function restoreWholeHost(run: ClientRun, values: Values): Promise<void> {
  const { from, data, unprotected = false, replaceAcls = false, login = environmentOptions().login } = values;
  if (!data || values.selfId || values.root)
    throw new UsageError(
      `${from} holds a whole host: specify only --data DIRECTORY, or restore one part, such as ${path.join(from, "log")}`,
    );
  const parts = partsInBackup(from);
  const open = <T>(part: PartName, use: (backup: BackupReader) => Promise<T>): Promise<T> =>
    withProgress(run, (progress) =>
      // A name server is backed up only once it has values, so its generations have other numbers.
      withBackup(path.join(from, part), progress, (newest) =>
        use(part === "name-server" ? newest : chosen(newest, values)),
      ),
    );
  for (const part of parts)
    await open(part, async (backup) => {
      const { contents } = backup.manifest;
      if (contents.kind === "ledgers" && !unprotected) refuseWiderAccess(contents, replaceAcls);
      await promisedTask(backup.verify());
    });
  const { restoreHost } = await import("../../prod/all-in-one/host-restore.ts");
  await restoreHost({
    directory: data,
    parts,
    open,
    timeoutMs: run.timeoutMs,
    ignoresAcls: unprotected || replaceAcls,
    loginFile: typeof login === "string" ? login : undefined,
    restored(part, manifest) {
      const summary = summaryOf(manifest);
      printWarnings(summary);
      return run.print(
        { part, ...summary.fields },
        `Restored ${summary.text} from generation ${manifest.generation}.`,
      );
    },
  });
  const advice = `Start \`quorumlog serve all\` with ${data}, alone or as the first of three hosts, and the others with empty directories.\nThen restart the clients: new entries reuse the positions of lost ones (docs/operate/backup.md).`;
  await run.print({ advice }, advice);
}

async function list(run: ClientRun, { from }: Values, part?: PartName): Promise<void> {
  const generations = await withBackup(
    from,
    () => undefined,
    async ({ manifest }) => generationsOf(manifest),
  );
  if (!run.json) return await run.print({}, generationsTable(generations));
  for (const one of generations) await run.print({ part, ...summaryOf(one).fields }, "");
}

function chosen(newest: BackupReader, { generation }: Values): BackupReader {
  return generation === undefined ? newest : newest.select(generation);
}

async function restore(run: ClientRun, values: Values): Promise<void> {
  const { from, data, selfId } = values;
  const { fields, text, advice } = await withProgress(run, (progress) =>
    withBackup(from, progress, async (newest) => {
      const backup = chosen(newest, values);
      const { contents } = backup.manifest;
      const described = summaryOf(backup.manifest);
      const summary = {
        ...described,
        text: `${described.text} from generation ${backup.manifest.generation}`,
      };
      printWarnings(summary);
      if (contents.kind === "ledgers") {
        await restoreLedgers(backup, contents, await targetOf(run, contents, values));
        return { ...summary, advice: contents.namespaces.length > 0 ? streamAdvice : undefined };
      }
      if (contents.kind === "values") {
        if (!data)
          throw new UsageError(
            `${from} holds key-value pairs: specify --data with a name server's kvConfigPath`,
          );
        await restoreValues(backup, data);
        return { ...summary, advice: "Start or restart the name server." };
      }
      if (!data)
        throw new UsageError(`${from} holds the log of group ${contents.group}: specify --data DIRECTORY`);
      const node = await restoreLog(backup as BackupReader<LogItem>, data, selfId);
      return {
        advice: groupAdvice(data, contents.last),
        fields: { ...summary.fields, node },
        text: `${summary.text}.\nStart ${node} with ${data} now, then the others with empty directories.\nRestore no other node: each would lead a separate group`,
      };
    }),
  );
  await run.print({ ...fields, advice }, `Restored ${text}.${advice ? `\n${advice}` : ""}`);
}

async function reset(run: ClientRun, values: Values): Promise<void> {
  const { from } = values;
  const { contents, generation } = await withBackup(
    from,
    () => undefined,
    async (newest) => chosen(newest, values).manifest,
  );
  if (contents.kind !== "ledgers")
    throw new UsageError(`--reset needs a backup of ledgers or streams, and ${from} is not one`);
  const target = await targetOf(run, contents, values);
  const namespaces = contents.namespaces.map(({ path }) => path);
  const what = `the metadata of all ledgers and streams in ${listed([target.root, ...namespaces])}`;
  await run.confirm(`Delete ${what}? Only what is in the backup can be restored.`);
  await withProgress(run, (progress) =>
    withBackup(from, progress, (backup) => resetLedgers(backup.select(generation), contents, target)),
  );
  await run.print(
    { root: target.root, namespaces },
    `Deleted ${what}.\nStart the bookies with empty directories, then run the command without --reset.`,
  );
}

async function targetOf(run: ClientRun, contents: LedgerContents, values: Values): Promise<ClusterTarget> {
  const namespace = values.namespace === undefined ? undefined : parseNamespaceUri(values.namespace);
  const { from, metadata: zkServers = namespace?.servers, root = contents.root } = values;
  const paths = contents.namespaces.map(({ path }) => path);
  if (zkServers === undefined)
    throw new UsageError(`${from} holds ledgers: specify --metadata or --namespace`);
  if (namespace !== undefined && !paths.includes(namespace.path))
    throw new UsageError(`a namespace keeps its path, and ${from} holds ${listed(paths) || "none"}`);
  if (!values.unprotected) refuseWiderAccess(contents, values.replaceAcls === true);
  await run.reach(zkServers.split(","), "metadata server", values.metadata ? "--metadata" : "--namespace");
  return {
    metadata: zkServers,
    namespaceServers: namespace?.servers ?? zkServers,
    root,
    zkTimeoutMs,
    timeoutMs: run.timeoutMs,
    ignoresAcls: values.unprotected === true || values.replaceAcls === true,
  };
}

/** Without its ACL from the backup, a znode is open to everyone, or belongs to the login. Bookies need that login too. */
function refuseWiderAccess({ isProtected, owners = [], acls }: LedgerContents, replacesAcls: boolean): void {
  const restoresAcls = acls !== undefined && !replacesAcls;
  if (!isProtected || (restoresAcls && !acls.needsLogin)) return;
  const { zkEnableSecurity, login } = commandAccess();
  if (!zkEnableSecurity || login === undefined)
    throw new UsageError(
      "the znodes in the backup had an ACL: specify --login and --zk-enable-security, or --unprotected",
    );
  if (restoresAcls || replacesAcls || owners.includes(login.user)) return;
  const other = owners.length > 0 ? `log in as ${escapeControls(owners.join(" or "))}, or ` : "";
  throw new UsageError(
    `${login.user} would gain access to znodes whose ACL limited it: ${other}specify --replace-acls and set the ACLs again afterwards`,
  );
}
