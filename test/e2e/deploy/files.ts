import * as fs from "node:fs";
import * as path from "node:path";
import { load } from "js-yaml";
import { projectRoot } from "../../support/sources.ts";

export const deployed = (name: string): string => path.join(projectRoot, "deploy", name);
export const textOf = (name: string): string => fs.readFileSync(deployed(name), "utf8");

export function alertRules(): { alert: string; expr: string }[] {
  return load(textOf("prometheus/alerts.yml")).groups.flatMap((group) => group.rules);
}

export function dashboardQueries(): string[] {
  const { panels } = JSON.parse(textOf("grafana/quorumlog.json"));
  return panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
}

/** The metrics of servers that the alert rules and the dashboard use. */
export function monitoredMetrics(): string[] {
  const queries = [...alertRules().map(({ expr }) => expr), ...dashboardQueries()].join("\n");
  const names = queries.match(/\b(quorumlog|process)_\w+/g) ?? [];
  const served = names.filter((name) => !name.startsWith("quorumlog_backup_"));
  return [...new Set(served.map((name) => name.replace(/_bucket$/, "")))];
}
