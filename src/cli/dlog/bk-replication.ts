import { requireAccess } from "../../core/ledger/admin/access.ts";
import { enrolledBookies } from "../../core/ledger/admin/cookies.ts";
import { closeAt, findSurvivingEnd } from "../../core/ledger/admin/force-close.ts";
import { findUnderReplicated } from "../../core/ledger/admin/replication-check.ts";
import { recoverLedger } from "../../core/ledger/client/recovery.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import { autoRecoveryDisabledPath, isSwitchSet, setSwitch } from "../../core/ledger/metadata/switches.ts";
import { keysOf, noPassword } from "../../core/ledger/repair/ledger-repair.ts";
import { findForRepair } from "../../core/ledger/repair/unreadable.ts";
import { LedgerTools } from "../../prod/maintenance/ledgers/ledger-tools.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { confirm } from "../command/confirm.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { table, write } from "../log/log-output.ts";
import { type BkCommand, type BkShell, bookieIdOf, ledgerIdOf, ledgerIdText } from "./bk-command.ts";
import { withProgress } from "./bk-long-work.ts";

const json = { short: "json", long: "json", about: "one JSON object per line" };

/** Commands that inspect and control repair. */
export const replicationCommands: { readonly [name: string]: BkCommand } = {
  listunderreplicated: {
    about: "compare every ledger with what its bookies store, and list those that lack copies",
    options: [
      { short: "mr", long: "missingreplica", value: "bookie", about: "only ledgers that this bookie lacks" },
      {
        short: "emr",
        long: "excludingmissingreplica",
        value: "bookie",
        about: "omit ledgers that this bookie lacks",
      },
      { short: "pmr", long: "printmissingreplica", about: "has no effect: the bookies are always shown" },
      { short: "c", long: "onlydisplayledgercount", about: "print only the number of ledgers" },
      json,
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => listunderreplicated(tools, shell, args)),
  },
  autorecovery: {
    about: "show whether the auditor may re-replicate entries, or switch that for the whole cluster",
    options: [
      { short: "e", long: "enable", about: "enable it" },
      { short: "d", long: "disable", about: "disable it, for example during maintenance" },
      json,
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => autorecovery(tools, args)),
  },
  closeledger: {
    about:
      "fence and close a ledger; if its end cannot be proved, offer to close it at the last surviving entry",
    options: [
      { short: "l", long: "ledgerid", value: "id", about: "the ledger; required" },
      { short: "f", long: "force", about: "accept without confirmation that its last entries may be lost" },
      json,
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => closeledger(tools, shell, args)),
  },
};

async function listunderreplicated(
  tools: LedgerTools,
  { idFormat }: BkShell,
  { options }: DashArguments,
): Promise<boolean> {
  await tools.run(requireAccess(tools.context));
  let progress = "Listing the ledgers";
  const found = await withProgress(
    () => progress,
    "Interrupted.",
    () =>
      tools.run(
        findUnderReplicated(tools.context, (checked, all) => {
          progress = `Checked ${checked} of ${all} ledgers`;
        }),
      ),
  );
  const [only, except] = [options.get("mr"), options.get("emr")];
  // A mistyped id must not look like a bookie that lacks nothing.
  const isNamed = found.some(({ bookies }) => bookies.includes(only ?? ""));
  if (only !== undefined && !isNamed && !(await tools.run(enrolledBookies(tools.store))).includes(only))
    throw new LedgerFault("bad-arguments", `${bookieIdOf(only)} is not a bookie of this cluster`);
  const rows = found
    .filter(
      ({ bookies }) => (only === undefined || bookies.includes(only)) && !bookies.includes(except ?? ""),
    )
    .map((one) => ({ ...one, ledgerId: ledgerIdText(one.ledgerId, idFormat) }));
  const { length } = rows;
  if (options.has("c")) await write(`${options.has("json") ? JSON.stringify({ count: length }) : length}\n`);
  else if (options.has("json")) for (const row of rows) await write(`${JSON.stringify(row)}\n`);
  else {
    const cells = rows.map(({ ledgerId, bookies, reason }) =>
      [ledgerId, bookies.join(" "), reason].map(escapeControls),
    );
    if (length > 0) await write(`${table(["ledger", "missing on", "reason"], cells)}\n`);
    printError(`Under-replicated ledgers: ${length}`);
  }
  return true;
}

async function autorecovery(tools: LedgerTools, { options }: DashArguments): Promise<boolean> {
  const { port, root } = tools.store;
  if (options.has("e") && options.has("d")) throw new UsageError("specify -e or -d, not both");
  if (options.has("e") || options.has("d"))
    await tools.run(setSwitch(port, root, autoRecoveryDisabledPath, options.has("d")));
  const enabled = !(await tools.run(isSwitchSet(port, root, autoRecoveryDisabledPath)));
  const text = `Autorecovery is ${enabled ? "enabled" : "disabled"}.`;
  await write(`${options.has("json") ? JSON.stringify({ enabled }) : text}\n`);
  return true;
}

async function closeledger(
  tools: LedgerTools,
  { idFormat }: BkShell,
  { options }: DashArguments,
): Promise<boolean> {
  const { context, store } = tools;
  const id = ledgerIdOf(options.get("l"), idFormat);
  const ledgerId = ledgerIdText(id, idFormat);
  const report = async (lastEntryId: number, proved: boolean): Promise<boolean> => {
    const text = `Ledger ${ledgerId} is closed. Its last entry is ${lastEntryId}.`;
    await write(`${options.has("json") ? JSON.stringify({ ledgerId, lastEntryId, proved }) : text}\n`);
    return true;
  };
  const opened = await tools.run(findForRepair(store, id));
  if (opened === undefined) throw new LedgerFault("no-such-ledger", `there is no ledger ${ledgerId}`);
  const keys = keysOf(id, opened.metadata);
  if (keys === undefined) throw new LedgerFault("bad-metadata", noPassword(id));
  try {
    return await report((await tools.run(recoverLedger(context, keys, opened))).metadata.lastEntryId, true);
  } catch (error) {
    const failures = ["bookies-unavailable", "not-enough-bookies", "no-such-entry", "damaged"];
    if (!(error instanceof LedgerFault) || !failures.includes(error.code)) throw error;
    printError(`Ledger ${ledgerId} cannot be recovered: ${escapeControls(error.message)}.`);
  }
  const current = await tools.run(store.read(id));
  if (current.metadata.state === "CLOSED") return await report(current.metadata.lastEntryId, true);
  const end = await tools.run(findSurvivingEnd(context, keys, current));
  const { lastEntryId, lastStored, unheard } = end;
  printError(`The surviving entries end at ${lastEntryId}.`);
  if (lastStored > lastEntryId)
    printError(`Entries up to ${lastStored} follow a gap, and would be discarded.`);
  if (unheard.length > 0)
    printError(`Later entries may have been acknowledged by ${escapeControls(unheard.join(", "))}.`);
  const question = `Close ledger ${ledgerId} at entry ${lastEntryId}? This cannot be undone.`;
  if (!options.has("f") && !(await confirm(question, "-f", process.stderr))) return false;
  await tools.run(closeAt(context, id, current, end));
  return await report(lastEntryId, false);
}
