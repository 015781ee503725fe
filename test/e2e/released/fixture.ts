import * as path from "node:path";
import type { Processes } from "#harness/servers/processes";
import { projectRoot } from "../../support/sources.ts";
import type { SingleServers } from "../support/servers.ts";

/** A release that contains its own fixtures cannot name them after its commit. */
export const releases = ["54a7d8e", "5c70247", "5d4b7386", "49744951", "0.6.0"];
/** Whether a release has transactions, access keys and SASL. */
export const isExtended = (release: string): boolean => release !== "54a7d8e";
/** Whether a release has `quorumlog backup`. Its fixture then has a plain log too. */
export const hasBackups = (release: string): boolean =>
  releases.indexOf(release) >= releases.indexOf("5d4b7386");
/** Whether a release has `EventClient`. Its fixture then has a log of events too. */
export const hasEvents = (release: string): boolean =>
  releases.indexOf(release) > releases.indexOf("5d4b7386");

/** Whether a release has `serve all`, the backend for BullMQ, and backups that keep their earlier generations. */
export const hasAllServices = (release: string): boolean =>
  releases.indexOf(release) > releases.indexOf("49744951");

type Part = "directories" | "backups" | "clusters" | "all-services";
export const fixtureFileOf = (release: string, part: Part): string =>
  path.join(projectRoot, `test/golden/released-${release}/${part}.json.gz`);

const groups = ["metadata", "broker", "program", "log", "events"] as const;
type Group = (typeof groups)[number];
export type BackupName = Group | "streams";

/** The data directories of the Raft groups. Each has a backup of the same name, and so has `streams`. */
export const groupsOf = (release: string): Group[] =>
  groups.filter((name) => name !== "events" || hasEvents(release));

/** Backs up a service to `backups/NAME`, with the build of `processes`. @returns the summary. */
export async function backUp({ processes, namespace }: SingleServers, name: BackupName, ...more: string[]) {
  const source = name === "streams" ? ["--namespace", namespace] : ["--data", processes.path(name)];
  const target = ["--to", processes.path("backups", name), "--timeout", "60s", "--json"];
  return JSON.parse(await processes.run("quorumlog", "backup", ...source, ...target, ...more));
}

export const adminKeys = { accessKey: "operator", secretKey: "operator-secret" };
/** This account may read every topic but `payments`. */
export const readerKeys = { accessKey: "reader", secretKey: "reader-secret" };

/** The settings that enable access control, if the release has it. */
export function accessSettings(
  processes: Processes,
  release: string,
): { metadata: string[]; broker: string[] } {
  if (!isExtended(release)) return { metadata: [], broker: [] };
  const users =
    'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="password"; };';
  const accounts = [
    { ...adminKeys, admin: true },
    { ...readerKeys, defaultTopicPerm: "SUB", defaultGroupPerm: "SUB", topicPerms: ["payments=DENY"] },
  ];
  return {
    metadata: [`java.security.auth.login.config=${processes.writeConfig("users", [users])}`],
    broker: [
      "aclEnable=true",
      `aclFile=${processes.writeConfig("accounts", [JSON.stringify({ accounts })])}`,
    ],
  };
}

/** Fixed, because the data contains them: in the bookie's id, the namespace's binding and the groups' members. */
export const ports = {
  metadata: 11_810,
  bookie: 11_811,
  proxy: 11_812,
  broker: 11_813,
  brokerPeer: 11_814,
  nameServer: 11_815,
  program: 11_816,
  programHttp: 11_817,
  log: 11_818,
  logHttp: 11_819,
  events: 11_820,
  eventsHttp: 11_821,
};

/** For `loadConfig`. */
export function nodeFlags(root: string, name: "program" | "log" | "events"): Record<string, string> {
  return {
    dLegerSelfId: "n0",
    dLegerPeers: `n0-127.0.0.1:${ports[name]}`,
    storePathRootDir: `${root}/${name}`,
    httpPort: String(ports[`${name}Http`]),
    segmentBytes: "262144",
    reserveBytes: "131072",
    uncommittedBytesMax: "65536",
  };
}
