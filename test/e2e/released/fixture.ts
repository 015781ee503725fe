import * as path from "node:path";
import type { Processes } from "#bench/servers/processes";
import { projectRoot } from "../../support/sources.ts";

export const releases = ["54a7d8e", "5c70247"];
/** Whether a release has transactions, access keys and SASL. */
export const isExtended = (release: string): boolean => release !== "54a7d8e";

export const fixtureFileOf = (release: string): string =>
  path.join(projectRoot, `test/golden/released-${release}/directories.json.gz`);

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
};

/** For `loadConfig`. */
export function programFlags(root: string): Record<string, string> {
  return {
    dLegerSelfId: "n0",
    dLegerPeers: `n0-127.0.0.1:${ports.program}`,
    storePathRootDir: `${root}/program`,
    httpPort: String(ports.programHttp),
    segmentBytes: "262144",
    reserveBytes: "131072",
    uncommittedBytesMax: "65536",
  };
}
