import { mebibyte } from "../../core/base/units.ts";
import type { ImportSummary } from "../../prod/maintenance/import-zookeeper/import-zookeeper.ts";

const digests = {
  matches: "matches ZooKeeper's",
  differs: "DIFFERS from ZooKeeper's",
  absent: "not recorded by ZooKeeper",
} as const;

const count = (value: number): string => value.toLocaleString("en-US");

export function summaryText(summary: ImportSummary): string {
  const { snapshot, transactions, lastZxid, epoch, znodes, bytes, acls, sessions, ephemerals, digest } =
    summary;
  const rows = [
    ["snapshot", snapshot ?? "none"],
    ["transactions", `${count(transactions)} ${snapshot === null ? "in the logs" : "after the snapshot"}`],
    ["epoch", epoch === null ? "none (a standalone server)" : `${epoch}`],
    ["last zxid", lastZxid],
    ["digest", digests[digest]],
    ["znodes", `${count(znodes)}, with ${(bytes / mebibyte).toFixed(1)} MiB of paths and data`],
    ["ephemerals", count(ephemerals)],
    ["distinct ACLs", count(acls)],
    ["sessions", count(sessions)],
  ];
  return `${rows.map(([label = "", value]) => `${label.padEnd(15)}${value}\n`).join("")}\n${nextSteps(summary)}\n`;
}

function nextSteps({ servers }: ImportSummary): string {
  const start = "quorumlog serve metadata --config zoo.cfg";
  const [first] = servers;
  if (first === undefined) return "The source can be imported. Nothing was written.";
  if (servers.length === 1)
    return `Imported. In zoo.cfg, set dataDir=${first.dataDir} and remove dataLogDir. Then run: ${start}`;
  return [
    "Imported. Move each directory to its server, and keep no copy:",
    ...servers.map(({ id, dataDir }) => `  server.${id}  ${dataDir}`),
    `In each zoo.cfg, set dataDir to that directory and remove dataLogDir. Then run: ${start}`,
  ].join("\n");
}
