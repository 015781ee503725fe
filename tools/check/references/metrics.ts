/** The reference of metrics, from the table that the servers use. */
import { metricSections } from "#prod/runtime/metrics/metric-table";
import { code, table } from "./markdown.ts";

export function metricRegions(): Record<string, string> {
  const sections = Object.entries(metricSections).map(([section, metrics]) => {
    const rows = metrics.map(([name, type, labels, meaning]) => {
      const listed: readonly string[] = labels;
      const implied = name.endsWith("_total") ? "counter" : listed.includes("le") ? "histogram" : "gauge";
      if (type !== implied)
        throw new Error(`${name} is a ${type}, but the manual's rule makes it a ${implied}.`);
      return [code(listed.length === 0 ? name : `${name}{${listed.join(",")}}`), meaning];
    });
    return [section, table(["metric", "meaning"], rows)];
  });
  return Object.fromEntries(sections);
}
