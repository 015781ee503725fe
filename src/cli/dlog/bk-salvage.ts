import type { SalvageReport } from "../../core/ledger/bookie/salvage/salvage.ts";
import { salvageBookie } from "../../prod/maintenance/ledgers/salvage-bookie.ts";
import { ProgressLine } from "../../prod/platform/process/progress-line.ts";
import { printError } from "../command/report.ts";
import { type BkCommand, ledgerIdText } from "./bk-command.ts";

const shownIdsMax = 20;

export const salvageCommand: BkCommand = {
  about: "check a stopped bookie's files, and with -f rebuild them from what is readable",
  options: [
    { short: "f", long: "force", about: "change the files; without it, only report" },
    { short: "json", long: "json", about: "print the report as one JSON object" },
  ],
  run: async ({ settings, idFormat }, { options }) => {
    const force = options.has("f");
    let status = "Reading the journal";
    const progress = new ProgressLine(() => status);
    const found = await salvageBookie(settings, force, (checked, logs) => {
      status = `Checked ${checked} of ${logs} entry logs`;
    }).finally(() => progress.stop());
    const isCorrupt = found.problems.length > 0;
    const report = {
      ...found,
      shortenedLedgers: found.shortenedLedgers.map((id) => ledgerIdText(id, idFormat)),
      setAside: found.setAside.map((path) => `/${path}`),
      changed: force && isCorrupt,
    };
    process.stdout.write(`${options.has("json") ? JSON.stringify(report) : describe(report)}\n`);
    if (!isCorrupt) printError("Found nothing to salvage. Nothing was changed.");
    else if (force) printError("Salvaged. Start the bookie: it fetches what it lost from the other bookies.");
    else
      printError("Nothing was changed. If a volume is not mounted, mount it. Otherwise add -f to salvage.");
    return force || !isCorrupt;
  },
};

function describe(
  report: Omit<SalvageReport, "shortenedLedgers"> & { shortenedLedgers: readonly string[] },
): string {
  const { problems, ledgers, entries, ledgersWithoutKey, shortenedLedgers: shortened, setAside } = report;
  const lines = problems.map(({ where, what }) => `problem:   ${where}: ${what}`);
  lines.push(`readable:  ${entries} entries of ${ledgers} ledgers`);
  if (shortened.length > 0) {
    const more = shortened.length > shownIdsMax ? ", ..." : "";
    lines.push(
      `lost:      the last entries of ${shortened.length} ledgers (${shortened.slice(0, shownIdsMax).join(", ")}${more})`,
    );
  }
  if (ledgersWithoutKey > 0) lines.push(`lost:      the master keys of ${ledgersWithoutKey} ledgers`);
  return [...lines, ...setAside.map((path) => `set aside: ${path}`)].join("\n");
}
