// Writes the tables of docs/reference/metrics.md from the built src/prod/runtime/metrics/metric-table.ts. With --check it only compares.
import * as fs from "node:fs";
import { metricSections } from "../dist/prod/runtime/metrics/metric-table.js";

const file = new URL("../docs/reference/metrics.md", import.meta.url);
const header = "| metric | meaning |\n|---|---|\n";

function rowOf([name, type, labels, meaning]) {
  const implied = name.endsWith("_total") ? "counter" : labels.includes("le") ? "histogram" : "gauge";
  if (type !== implied) throw new Error(`${name} is a ${type}, but the manual's rule makes it a ${implied}`);
  const listed = labels.length === 0 ? "" : `{${labels.join(",")}}`;
  return `| \`${name}${listed}\` | ${meaning} |\n`;
}

const before = fs.readFileSync(file, "utf8");
let after = before;
for (const [section, metrics] of Object.entries(metricSections)) {
  const heading = after.indexOf(`\n## ${section}\n`);
  if (heading === -1) throw new Error(`docs/reference/metrics.md has no section "${section}"`);
  const rows = after.indexOf(header, heading) + header.length;
  after = after.slice(0, rows) + metrics.map(rowOf).join("") + after.slice(rows).replace(/^(\|.*\n)*/, "");
}
if (!process.argv.includes("--check")) fs.writeFileSync(file, after);
else if (after !== before) throw new Error("docs/reference/metrics.md differs from the metric table");
