import * as fs from "node:fs";
import * as path from "node:path";
import { projectRoot } from "./sources.ts";

export interface DescribedMetric {
  readonly name: string;
  readonly type: string;
  /** Undefined where nothing was counted yet, so that no sample shows them. */
  readonly labels: readonly string[] | undefined;
}

const raft = ["Process", "Disk", "Raft group", "Raft throughput", "Raft errors and connections"];

/** The sections of docs/reference/metrics.md that describe each server. */
const sections = {
  log: raft,
  metadata: [...raft, "Metadata server"],
  broker: [...raft, "Broker"],
  bookie: ["Process", "Disk", "Bookie"],
  writeProxy: ["Process", "Write proxy"],
  nameServer: ["Process", "Name server"],
  grpcProxy: ["Process", "gRPC proxy"],
};
export type ServerKind = keyof typeof sections;

/** The rows of docs/reference/metrics.md for one kind of server, sorted. */
export function metricsOfManual(server: ServerKind = "log"): DescribedMetric[] {
  const manual = fs
    .readFileSync(path.join(projectRoot, "docs/reference/metrics.md"), "utf8")
    .split(/^## /m)
    .filter((section) => sections[server].includes(section.slice(0, section.indexOf("\n"))))
    .join("\n");
  const rows = [...manual.matchAll(/^\| `((?:quorumlog|process)_\w+)(?:\{([\w,]+)\})?` \|/gm)];
  return sorted(
    rows.map(([, name = "", listed]) => {
      const labels = listed?.split(",") ?? [];
      const type = name.endsWith("_total") ? "counter" : labels.includes("le") ? "histogram" : "gauge";
      return { name, type, labels };
    }),
  );
}

/** What a page in Prometheus' text format serves, sorted. */
export function metricsOfPage(page: string): DescribedMetric[] {
  const types = [...page.matchAll(/^# TYPE (\w+) (\w+)$/gm)];
  return sorted(
    types.map(([, name = "", type = ""]) => {
      const sample = new RegExp(`^${name}(?:_bucket)?(?:\\{([^}]*)\\})? `, "m").exec(page);
      const labels = [...(sample?.[1] ?? "").matchAll(/(\w+)="/g)].map(([, label = ""]) => label);
      return { name, type, labels: sample === null ? undefined : labels };
    }),
  );
}

function sorted(metrics: DescribedMetric[]): DescribedMetric[] {
  return metrics.sort((a, b) => (a.name < b.name ? -1 : 1));
}
