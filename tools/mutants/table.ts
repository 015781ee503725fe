import { columns, costLines, type MutantsReport, rowOf, shrunkColumns, shrunkMedian } from "./result.ts";

/** The report as a Markdown table, which reads well on a terminal too, then the costs and the counts. */
export function tableOf(report: MutantsReport): string {
  const isShrunk = report.mutants.some(({ shrunk }) => shrunk !== undefined);
  const head = isShrunk ? [...columns, ...shrunkColumns] : columns;
  const rows = [head, ...report.mutants.map(rowOf)];
  const widths = head.map((_, column) => Math.max(...rows.map((row) => (row[column] ?? "").length)));
  const line = (cells: readonly string[]): string =>
    `| ${widths.map((width, column) => (cells[column] ?? "").padEnd(width)).join(" | ")} |`;
  const rule = `| ${widths.map((width) => "-".repeat(width)).join(" | ")} |`;
  const [first, ...body] = rows.map(line);
  const counts = `${report.found} found, ${report.survived} survived`;
  return [first, rule, ...body, "", ...costLines(report.mutants), "", counts, ...shrunkLine(report)].join(
    "\n",
  );
}

function shrunkLine({ mutants }: MutantsReport): string[] {
  const median = shrunkMedian(mutants);
  if (median === undefined) return [];
  const { runs, faults, secondsMax } = median;
  return [
    `${runs} failing runs were shrunk, in at most ${secondsMax.toFixed(1)} s; the median has ${faults} faults left`,
  ];
}
