import type { Overview, ServerRow } from "../../operate/inspect/diagnose/overview.ts";
import { bytesText, counted, listed } from "../../operate/inspect/diagnose/wording.ts";
import type { Verdict } from "../../operate/inspect/verdict.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import type { Colours } from "../command/colours.ts";

const head = ["NAME", "ADDRESS", "STATE", "VERSION", "UP", "LAG", "DISK"];

function uptimeText(seconds: number): string {
  const [size, unit] = (
    [
      [86_400, "d"],
      [3_600, "h"],
      [60, "m"],
    ] as const
  ).find(([one]) => seconds >= 2 * one) ?? [1, "s"];
  return `${Math.floor(seconds / size)}${unit}`;
}

function cellsOf(row: ServerRow): readonly string[] {
  const {
    name,
    address,
    state,
    ready,
    version,
    uptimeSeconds,
    lag,
    diskFreeBytes: free,
    diskTotalBytes: total,
  } = row;
  const peerPort = row.peerAddress === null ? "" : `peer ${row.peerAddress}`;
  const disk =
    free === null || !total ? "" : `${Math.round(100 * (1 - free / total))}%, ${bytesText(free)} free`;
  return [
    name,
    address === name ? "" : (address ?? peerPort),
    ready || version === null ? state : `${state}, not ready`,
    row.compatibleWith === null ? (version ?? "") : `${version}, held at ${row.compatibleWith}`,
    uptimeSeconds === null ? "" : uptimeText(uptimeSeconds),
    lag === null ? "" : String(lag),
    disk,
  ].map(escapeControls);
}

/** The servers of each service in aligned columns, and then the problems. */
export function overviewText({ health, services, problems }: Overview, colours: Colours): string {
  const rows = services.flatMap(({ servers }) => servers);
  const all = [head, ...rows.map(cellsOf)];
  const widths = head.map((_, at) => Math.max(...all.map((cells) => cells[at]?.length ?? 0)));
  const line = (cells: readonly string[]): string =>
    `  ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  ")}`.trimEnd();
  const lines = [colours.dim(line(head))];
  for (const { role, name, title, summary, servers } of services) {
    const own = ["", "default", role].includes(name) || role === "metadata" ? title : `${title} ${name}`;
    lines.push(`${colours.bold(escapeControls(own))}: ${escapeControls(summary)}`);
    for (const row of servers) {
      const paint = row.ready ? String : row.version === null ? colours.red : colours.yellow;
      lines.push(paint(line(cellsOf(row))));
    }
  }
  lines.push("");
  const paints = { critical: colours.red, warning: colours.yellow, note: colours.cyan };
  for (const { severity, text, advice } of problems)
    lines.push(
      `${paints[severity](severity.padEnd(8))}  ${escapeControls(text)}`,
      `          ${escapeControls(advice)}`,
    );
  if (problems.length > 0) lines.push("");
  const isPartial = problems.some(({ code }) => code === "not-examined");
  const rest = isPartial ? ", but part of the cluster could not be examined" : "";
  const ready = `${rows.filter((row) => row.ready).length} of ${counted(rows.length, "server")} ready${rest}.`;
  const word = {
    healthy: colours.green("Healthy"),
    degraded: colours.yellow("Degraded"),
    unavailable: colours.red("Unavailable"),
  }[health];
  return [...lines, `${colours.bold(word)}: ${ready}`].join("\n");
}

export function verdictText({ safe, servers, reasons }: Verdict, colours: Colours): string {
  const what = escapeControls(
    listed(
      servers.map(({ description }) => description),
      Number.POSITIVE_INFINITY,
    ),
  );
  if (safe) return `${colours.green("Safe to stop")} ${what}.`;
  const heading = `${colours.red("Not safe to stop")}${what === "" ? "" : ` ${what}`}:`;
  return [heading, ...reasons.map((reason) => `  ${escapeControls(reason)}`)].join("\n");
}
