import * as fs from "node:fs";
import * as path from "node:path";
import { UsageError } from "#prod/platform/process/usage-error";
import { command, inSession, printReport } from "./compare/command.ts";
import type { Report } from "./compare/session.ts";
import { zookeeperUsage } from "./metadata/ensembles.ts";
import { natsUsage } from "./peers/nats.ts";
import { backlogUsage } from "./read/systems.ts";
import { chartOf } from "./summary/chart.ts";
import { linesOf } from "./summary/lines.ts";
import { measureRows } from "./summary/measure.ts";
import { rows } from "./summary/rows.ts";
import { summaryMarkdown, summaryText } from "./summary/tables.ts";

const ids = [...new Set(rows.map(({ id }) => id))];
const usage = `Compares the log, the metadata servers, ledgers, streams, brokers and jobs with their peers, by writing and reading
records of 1 KiB. It takes up to thirty minutes. A peer that is not installed is skipped.

  --only ROW,ROW     any of ${ids.join(", ")}
  --from FILE        read the result that --json printed earlier, instead of measuring
  --chart FILE       also write a chart, as SVG
  --markdown FILE    also write the table, as Markdown
${backlogUsage}
${natsUsage}
${zookeeperUsage}`;

/** `npm run bench -- summary`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "summary", usage, args }, async (options) => {
    const only = options.names("only", ids);
    const wanted = rows.filter(({ id }) => only.includes(id));
    const [from, chart, markdown] = ["from", "chart", "markdown"].map((name) => options.text(name));
    for (const file of [chart, markdown])
      if (file !== undefined && !fs.existsSync(path.dirname(file)))
        throw new UsageError(`cannot write ${file}, because its directory does not exist`);
    const report =
      from === undefined
        ? await inSession(options, (session) => measureRows(session, options, wanted))
        : readReport(from);
    const lines = linesOf(wanted, report.cells);
    const summary = lines.map(({ row, inFlight, ours, theirs, ratio }) => ({
      row: row.id,
      work: row.title,
      inFlight,
      ...(row.result === "ready"
        ? { readyMs: ours.readyMs, peerReadyMs: theirs?.readyMs }
        : { ratio, p99Ratio: theirs && ours.p99Ms / theirs.p99Ms }),
    }));
    const withSummary = { ...report, summary };
    const code = printReport(options, withSummary, summaryText(report, lines));
    if (chart !== undefined) fs.writeFileSync(chart, chartOf(lines));
    if (markdown !== undefined) fs.writeFileSync(markdown, summaryMarkdown(report, lines));
    return code;
  });
}

function readReport(file: string): Report {
  try {
    // Without --silent, npm prints the script's command line before its output.
    const report = JSON.parse(fs.readFileSync(file, "utf8").replace(/^> .*$/gm, ""));
    if (!Array.isArray(report?.summary)) throw new Error("it has no summary");
    // Formatting reads every field, so it fails on an incomplete result.
    summaryText(report, linesOf(rows, report.cells));
    return report;
  } catch (error) {
    throw new UsageError(`cannot read ${file} as the output of summary --json: ${(error as Error).message}`);
  }
}
