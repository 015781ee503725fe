import type { Scenario } from "../../sim/engine/scenario.ts";

/**
 * The scenarios that run the real commands and clients with `simulate`. `prod-NAME` is the module
 * `scenarios/prod/NAME.ts`, which is loaded only when it runs.
 */
export const prodScenarios: readonly Pick<Scenario, "name" | "summary">[] = [
  { name: "prod-log", summary: "the real log nodes and LogClient" },
  { name: "prod-all", summary: "the real `serve all` on three hosts" },
  { name: "prod-backup", summary: "the real backup and restore commands" },
  { name: "prod-streams", summary: "the real metadata servers, bookies and write proxies" },
  { name: "prod-brokers", summary: "the real name servers, brokers and gRPC proxy" },
  { name: "prod-status-log", summary: "status, compared with the writers of a log" },
  { name: "prod-status-streams", summary: "status, compared with the writers of streams" },
  { name: "prod-status-brokers", summary: "status, compared with the writers of brokers" },
];
