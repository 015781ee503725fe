import { second } from "../../core/base/units.ts";
import { anyVersion } from "../../core/io/metadata.ts";
import { requireAccess } from "../../core/ledger/admin/access.ts";
import { enrolledBookies } from "../../core/ledger/admin/cookies.ts";
import { decommission, readOnlyWithin } from "../../core/ledger/admin/decommission.ts";
import {
  type Dependents,
  Evacuation,
  type EvacuationOptions,
  type Progress,
} from "../../core/ledger/admin/evacuation.ts";
import { EvacuationRecord } from "../../core/ledger/admin/evacuation-record.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import type { BookieId } from "../../core/ledger/metadata/ledger-metadata.ts";
import { decommissioningPath, isSwitchSet, setSwitch } from "../../core/ledger/metadata/switches.ts";
import { unlessMissing } from "../../core/ledger/metadata/unless-missing.ts";
import { isResponsive } from "../../core/ledger/repair/copies.ts";
import { LedgerTools } from "../../prod/maintenance/ledgers/ledger-tools.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { confirm } from "../command/confirm.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { table, write } from "../log/log-output.ts";
import {
  type BkCommand,
  type BkShell,
  bookieIdOf,
  integerOption,
  ledgerIdOf,
  ledgerIdText,
} from "./bk-command.ts";
import { withProgress } from "./bk-long-work.ts";

const shownLedgersMax = 20;
const json = { short: "json", long: "json", about: "print JSON" };
const timeout = {
  short: "t",
  long: "timeout",
  value: "seconds",
  about:
    "give up after this long without progress; by default, 90 more than the grace period of open ledgers",
};

/** Commands that move all entries off a bookie. */
export const evacuationCommands: { readonly [name: string]: BkCommand } = {
  decommissionbookie: {
    about: "move a bookie's entries to other bookies, and remove it from the cluster",
    options: [
      {
        short: "bookieid",
        long: "bookieid",
        value: "id",
        about: "the bookie; by default that of the configuration",
      },
      {
        short: "cancel",
        long: "cancel",
        about: "let a bookie whose decommissioning is unfinished take writes again",
      },
      timeout,
      json,
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => decommissionbookie(tools, shell, args)),
  },
  recover: {
    about: "re-replicate the entries of failed bookies now",
    rest: "BOOKIE[,BOOKIE...]",
    options: [
      { short: "q", long: "query", about: "only list the ledgers that name these bookies" },
      { short: "dr", long: "dryrun", about: "also check that there are bookies to move them to" },
      { short: "f", long: "force", about: "do not ask for confirmation" },
      { short: "l", long: "ledger", value: "id", about: "only this ledger" },
      { short: "sk", long: "skipOpenLedgers", about: "leave open ledgers alone" },
      {
        short: "sku",
        long: "skipUnrecoverableLedgers",
        about: "try each ledger once, and report those that fail",
      },
      {
        short: "d",
        long: "deleteCookie",
        about: "delete the bookies' cookies once their entries are moved and verified",
      },
      timeout,
      json,
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => recover(tools, shell, args)),
  },
};

/** Follows an evacuation for the operator. */
class EvacuationWatcher {
  readonly options: EvacuationOptions;
  private readonly shell: BkShell;
  private latest: Progress | undefined;

  constructor(shell: BkShell, args: DashArguments) {
    const { openLedgerGraceMs } = shell.settings;
    this.shell = shell;
    this.options = {
      patience: integerOption(args, "t", Math.ceil(openLedgerGraceMs / 1_000) + 90) * second,
      openLedgerGrace: (openLedgerGraceMs * second) / 1_000,
      progress: (progress) => {
        this.latest = progress;
      },
    };
  }

  describe(): string {
    if (this.latest === undefined) return "Reading the ledgers, and waiting for writers to leave";
    const { ledgers, movedLedgers, copiedEntries, readEntries, verifiedLedgers, remaining } = this.latest;
    const [first] = remaining;
    const waiting = first === undefined ? "" : `; ${this.problemOf(first)}`;
    return `Moved ${movedLedgers} of ${ledgers} ledgers, ${copiedEntries} entries; ${readEntries} reads of copies, ${verifiedLedgers} ledgers verified${waiting}`;
  }

  private problemOf([ledgerId, reason]: readonly [bigint, string]): string {
    return `ledger ${ledgerIdText(ledgerId, this.shell.idFormat)}: ${escapeControls(reason)}`;
  }

  /** @returns whether every ledger was moved. */
  async report(bookies: readonly BookieId[], result: Progress, { options }: DashArguments): Promise<boolean> {
    const { movedLedgers, copiedEntries, verifiedLedgers } = result;
    const left = [...result.remaining];
    const remaining = left.map(([id, reason]) => ({
      ledgerId: ledgerIdText(id, this.shell.idFormat),
      reason,
    }));
    const summary = `Moved ${movedLedgers} ledgers (${copiedEntries} entries) off ${bookies.join(", ")}.`;
    await write(
      `${options.has("json") ? JSON.stringify({ bookies, movedLedgers, copiedEntries, remaining }) : summary}\n`,
    );
    if (left.length === 0) {
      printError(`Read back the new copies of ${verifiedLedgers} ledgers.`);
      return true;
    }
    printError(`Ledgers that could not be moved or verified: ${left.length}`);
    for (const problem of left.slice(0, shownLedgersMax)) printError(`  ${this.problemOf(problem)}`);
    return false;
  }
}

async function decommissionbookie(tools: LedgerTools, shell: BkShell, args: DashArguments): Promise<boolean> {
  const { context } = tools;
  const { port, root } = context.store;
  const id = bookieIdOf(args.options.get("bookieid") ?? shell.settings.id);
  const mark = decommissioningPath(id);
  if (args.options.has("cancel")) {
    const wasSet = await tools.run(isSwitchSet(port, root, mark));
    await tools.run(setSwitch(port, root, mark, false));
    if (args.options.has("json")) await write(`${JSON.stringify({ bookie: id, cancelled: wasSet })}\n`);
    printError(wasSet ? `${id} takes writes again.` : `${id} is not being decommissioned.`);
    return wasSet;
  }
  const watcher = new EvacuationWatcher(shell, args);
  await tools.run(requireAccess(context));
  const unfinished = `${id} is not decommissioned, and may be read-only. Run this command again to continue, or add -cancel.`;
  const result = await withProgress(
    () => watcher.describe(),
    unfinished,
    () => tools.run(decommission(context, id, watcher.options)),
  );
  const isDone = await watcher.report([id], result, args);
  printError(isDone ? `${id} is decommissioned. You can stop it and erase its disks.` : unfinished);
  return isDone;
}

async function recover(tools: LedgerTools, shell: BkShell, args: DashArguments): Promise<boolean> {
  const { options, rest } = args;
  const bookies = [...new Set(rest.flatMap((word) => word.split(",")).filter(Boolean))].map(bookieIdOf);
  if (bookies.length === 0) throw new UsageError("specify the bookies whose entries are to be re-replicated");
  if (options.has("d") && (options.has("l") || options.has("sk")))
    throw new UsageError("-d needs every ledger to be moved, so it excludes -l and -sk");
  const ledgerId = options.has("l") ? ledgerIdOf(options.get("l"), shell.idFormat) : undefined;
  if (ledgerId !== undefined && (await tools.run(tools.versionOf(ledgerId))) === undefined)
    throw new LedgerFault("no-such-ledger", `there is no ledger ${ledgerIdText(ledgerId, shell.idFormat)}`);
  const watcher = new EvacuationWatcher(shell, args);
  const evacuation = new Evacuation(tools.context, bookies, {
    ...watcher.options,
    // The operator has declared the bookies lost, and writers have noticed that by now.
    openLedgerGrace: 0,
    ...(options.has("sku") ? { patience: 0 } : {}),
    ledgerId,
    skipsOpen: options.has("sk"),
  });
  const run = <T>(work: () => Promise<T>): Promise<T> =>
    withProgress(() => watcher.describe(), "Interrupted. Run this command again to continue.", work);
  const dependents = await run(() => tools.run(evacuation.dependents()));
  const enrolled = await tools.run(enrolledBookies(tools.store));
  const unknown = bookies.find((one) => !enrolled.includes(one));
  if (
    dependents.size === 0 &&
    unknown !== undefined &&
    (await tools.run(EvacuationRecord.load(tools.store, unknown))).positions.size === 0
  )
    throw new LedgerFault("bad-arguments", `${unknown} is not a bookie of this cluster`);
  if (options.has("q") || options.has("dr")) {
    await listDependents(dependents, bookies, shell, options.has("json"));
    if (options.has("dr")) await tools.run(evacuation.requireSpares(dependents));
    return true;
  }
  await tools.run(requireAccess(tools.context));
  await tools.run(evacuation.requireSpares(dependents));
  const registered = await tools.run(evacuation.awaitReadOnly(0));
  if (registered !== undefined && (await tools.run(isResponsive(tools.context, registered))))
    throw stillWritable(registered);
  const question = `Move ${dependents.size} ledgers off ${bookies.join(", ")}? Open ones are closed.`;
  if (!options.has("f") && !(await confirm(question, "-f", process.stderr))) return false;
  if (registered !== undefined) printError(`Waiting for the registration of ${registered} to expire.`);
  const writable = await run(() => tools.run(evacuation.awaitReadOnly(readOnlyWithin)));
  if (writable !== undefined) throw stillWritable(writable);
  await run(() => tools.run(evacuation.run(dependents)));
  const isDone = await watcher.report(bookies, evacuation.progress, args);
  const { port, root } = tools.store;
  for (const bookie of isDone && options.has("d") ? bookies : [])
    await tools.run(
      unlessMissing<void>((done) => port.remove(`${root}/cookies/${bookie}`, anyVersion, done)),
    );
  return isDone;
}

function stillWritable(bookie: BookieId): LedgerFault {
  return new LedgerFault(
    "bad-arguments",
    `${bookie} is running and writable. Use decommissionbookie to remove it`,
  );
}

async function listDependents(
  dependents: Dependents,
  bookies: readonly BookieId[],
  { idFormat }: BkShell,
  isJson: boolean,
): Promise<void> {
  const rows = [...dependents]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([id, metadata]) => ({
      ledgerId: ledgerIdText(id, idFormat),
      state: typeof metadata === "string" ? "UNREADABLE" : metadata.state,
      fragments: (typeof metadata === "string" ? [] : metadata.fragments)
        .filter((fragment) => fragment.bookies.some((one) => bookies.includes(one)))
        .map(({ firstEntryId }) => firstEntryId),
    }));
  if (isJson) for (const row of rows) await write(`${JSON.stringify(row)}\n`);
  else if (rows.length === 0) printError(`No ledger names ${bookies.join(" or ")}.`);
  else {
    const cells = rows.map(({ ledgerId, state, fragments }) => [ledgerId, state, fragments.join(" ")]);
    await write(`${table(["ledger", "state", "fragments from entry"], cells)}\n`);
  }
}
