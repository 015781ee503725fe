import { Command } from "commander";
import type { NodeId } from "../../core/base/brand.ts";
import { LogError } from "../../core/base/errors.ts";
import { describeEntries } from "../../core/storage/entry-range.ts";
import { type LogSource, logSourceOf } from "../../prod/maintenance/copy-log/copy-log.ts";
import {
  completedFrom,
  missingEntries,
  whyNotReplayable,
} from "../../prod/maintenance/copy-log/missing-entries.ts";
import {
  finishInterrupted,
  makeNewGroup,
  ownerOf,
  type RecoverableLog,
  recoverableLogOf,
  spaceForCopy,
} from "../../prod/maintenance/copy-log/new-group.ts";
import { openToRead, type ReadableLog } from "../../prod/maintenance/copy-log/open-to-read.ts";
import { groupAdvice } from "../../prod/maintenance/copy-log/saved-positions.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { metadataGroup, serverNamedIn } from "../../prod/servers/metadata/data-directory.ts";
import { runCommander } from "../command/commander.ts";
import { confirm } from "../command/confirm.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { idOf, indexOf } from "../log/log-options.ts";
import { write } from "../log/log-output.ts";
import { candidatesTable, longerThan } from "./compare.ts";
import { outcomeText, type Plan, planText } from "./plan.ts";

const closing = `
Use this when a group has permanently lost the majority of its nodes, or to restore a backup (\`quorumlog dump --out\`).
Stop every node of the group first.

The new group gets a new cluster id. Its first node is the only voter, and keeps every entry with its index. Nodes of the
former group are refused: start them with empty directories, and they join. An existing log in --data is renamed, never deleted.

Exit codes: 0 done, 1 another directory has a longer log, or you answered no, 64 usage, 69 a directory is in use, 70 the disk
failed or is full, 78 the log is missing or corrupt, 130 interrupted, 143 terminated.`;

interface Values {
  readonly data: string;
  readonly from?: string;
  readonly compare?: readonly string[];
  readonly selfId?: NodeId;
  readonly until?: number;
  readonly acceptLoss?: boolean;
  readonly yes?: boolean;
}

export function recoverProgram(): Command {
  return new Command("quorumlog recover")
    .description("Create a new group from one surviving node or from a backup.")
    .requiredOption(
      "--data <directory>",
      "the data directory of the new group's first node (storePathRootDir)",
    )
    .option("--from <directory>", "read the log from here: a backup, or another node's directory")
    .option("--compare <directory...>", "other nodes' directories; fail if one has a longer log")
    .option(
      "--self-id <id>",
      "the id of the new group's first node (default: the owner of --data or its myid, else the node whose log is read)",
      idOf,
    )
    .option("--until <n>", "the last index to keep", indexOf)
    .option(
      "--accept-loss",
      "continue although the directories lack retained entries, or the snapshot before them",
    )
    .option("--yes", "do not ask for confirmation")
    .addHelpText("after", closing);
}

/** `quorumlog recover`. @returns the exit code. */
export async function recoverCommand(args: readonly string[]): Promise<number> {
  const program = recoverProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code;
  const open: ReadableLog[] = [];
  try {
    return await recover(program.opts<Values>(), open);
  } catch (error) {
    if (error instanceof UsageError) {
      process.stderr.write(`quorumlog recover: ${error.message}\n`);
      return exitCodes.usage;
    }
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`quorumlog recover: ${error.code}\n  ${error.message}\n  Nothing was changed.\n`);
    return exitCodeOf(error);
  } finally {
    for (const log of open) await log.close();
  }
}

async function recover(values: Values, open: ReadableLog[]): Promise<number> {
  const { data, from = data, compare = [], selfId, until, yes = false } = values;
  if (from === data && (await finishInterrupted(data))) {
    await write(`An earlier recovery of ${data} was interrupted at its last step, and is now complete.\n`);
    const log = await openToRead(data, "stopped");
    open.push(log);
    // The entries after the last one that was kept are internal, so the end serves as well.
    process.stderr.write(`${groupAdvice(data, log.recovered.end.index)}\n`);
    return exitCodes.ok;
  }
  const found = [];
  for (const directory of new Set([from, ...compare])) {
    const log = await openToRead(directory, "stopped");
    open.push(log);
    found.push({ directory, log, remains: recoverableLogOf(log) });
  }
  const [own, ...others] = found as [(typeof found)[0], ...typeof found];
  if (others.length > 0) await write(candidatesTable(found));
  const longer = longerThan(own, others);
  if (longer !== undefined) {
    const { directory } = longer;
    process.stderr.write(
      `quorumlog recover: ${directory} has a longer log than ${from}: use it with --from ${directory}\n`,
    );
    return exitCodes.failed;
  }
  if (own.remains.cluster === "") {
    const text = `${from} has never been part of a group: there is nothing to recover`;
    throw new LogError("bad-configuration", text);
  }
  const named = own.remains.group === metadataGroup ? serverNamedIn(data) : undefined;
  const node = selfId ?? (await ownerOf(data)) ?? named ?? own.remains.node;
  const last = lastOf(own.remains, until);
  const source = await completeSource(own.log, open, last, values);
  const extraBytes = own.log.recovered.start.pos - source.start.pos;
  const remains = { ...own.remains, first: source.start.index + 1, bytes: own.remains.bytes + extraBytes };
  const plan: Plan = { data, from, node, remains, last, bytes: spaceForCopy(own.log) + extraBytes };
  await write(planText(plan));
  if (!yes && !process.stdin.isTTY)
    throw new UsageError("standard input is not a terminal; use --yes to skip the prompt");
  if (!yes && !(await confirm("Continue?", "--yes"))) return exitCodes.failed;
  const former = await withSlowNotice(
    () => "copying the log; this may take a while",
    () => makeNewGroup(source, plan),
  );
  await write(`${groupAdvice(data, last)}\n`);
  await write(outcomeText(plan, former));
  return exitCodes.ok;
}

/** The log to copy, with any retained entries that it lacks from another directory. @throws LogError damaged. */
async function completeSource(
  log: ReadableLog,
  all: readonly ReadableLog[],
  last: number,
  { acceptLoss }: Values,
): Promise<LogSource> {
  const source = logSourceOf(log, last);
  const missing = await missingEntries(log);
  if (missing === undefined) {
    const obstacle = acceptLoss === true ? undefined : await whyNotReplayable(log, await source.readBase());
    if (obstacle === undefined) return source;
    throw new LogError("damaged", `${obstacle}. Recover from another directory, or use --accept-loss`, {
      retry: "never",
    });
  }
  for (const other of all) {
    const completed = await completedFrom(other, source, missing);
    if (completed !== undefined) return completed;
  }
  if (acceptLoss === true) return source;
  const text = `${log.identity.node} is not a complete copy, so the new group would lack ${describeEntries([missing])}. Add a directory that has them with --compare, or use --accept-loss`;
  throw new LogError("damaged", text, { retry: "never" });
}

/** @throws LogError damaged if entries would be lost without the user's consent. */
function lastOf({ first, last, end, flaw }: RecoverableLog, until: number | undefined): number {
  if (until !== undefined && (until < first - 1 || until > last))
    throw new UsageError(`--until is ${until}; allowed: an index from ${first} to ${last}`);
  if (flaw === undefined || until !== undefined) return until ?? last;
  const text = `${flaw}, but the log continues to ${end}. Recover from another directory, or discard the entries after ${last} with --until ${last}`;
  throw new LogError("damaged", text, { retry: "never" });
}
