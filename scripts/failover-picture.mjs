// Writes docs/images/failover.svg, the README's picture, from the report of a simulated run. Build first.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";

const run = "sim --scenario failover --seed 42 --nodes 3 --duration 20s";
const legend = [
  ["leads", "#7fb5e6", "leader"],
  ["down", "#4b5563", "down"],
  ["frozen", "#a78bda", "paused"],
  ["unfit", "#d06a9c", "not voting"],
  ["full", "#8d7a3f", "disk full"],
  ["still", "#f0b4b4", "appends stall"],
  ["tick", "#c22f2f", "fault"],
];

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-picture-"));
const report = path.join(directory, "run.html");
execFileSync(process.execPath, ["dist/cli/quorumlog.js", ...run.split(" "), "--report", report]);
const page = fs.readFileSync(report, "utf8");
fs.rmSync(directory, { recursive: true });

const [, width, height, lanes] = /<svg class="lanes" viewBox="0 0 (\d+) (\d+)"[^>]*>(.*?)<\/svg>/s.exec(page);
const y = Number(height) + 16;
const keys = legend.map(([kind, , text], at) => {
  const x = 74 + at * 120;
  return `<rect class="${kind}" x="${x}" y="${y}" width="${kind === "tick" ? 2 : 12}" height="12"/><text x="${x + 17}" y="${y + 10}">${text}</text>`;
});
const colours = legend.map(([kind, colour]) => `.${kind}{fill:${colour}}`).join("");
fs.writeFileSync(
  "docs/images/failover.svg",
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${y + 24}" font-family="sans-serif" font-size="13">
<title>quorumlog ${run}</title>
<style>text{fill:#1c2430}.lane{fill:#f0f3f6}.grid{stroke:#d5dbe3}line.tick{stroke:#c22f2f;stroke-width:1.5}${colours}</style>
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<g transform="translate(0 6)">${lanes}</g>
${keys.join("\n")}
</svg>
`,
);
