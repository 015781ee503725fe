import { type GroupId, groupId, type NodeId, nodeId } from "../../base/brand.ts";
import { crc32c } from "../../base/crc32c.ts";
import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { replaceFile } from "../../io/replace-file.ts";
import { decodeOrCorrupt } from "../decode-or-corrupt.ts";
import {
  carryingFormatVersion,
  formatVersion,
  indexedBrokerFormatVersion,
  providedAclFormatVersion,
  restoredFormatVersion,
  sharedProgressFormatVersion,
  strictProgramFormatVersion,
  trimmedFormatVersion,
} from "./format.ts";

/** A directory's bootstrap stage. The rules are in `bootstrap.ts` under `core/node`. */
export type Stage = "empty" | "adopted" | "active" | "wiped";
export const stages: readonly Stage[] = ["empty", "adopted", "active", "wiped"];

/** The owner of a data directory. Stored as a small, human-readable text file with a checksum. */
export interface Identity {
  readonly formatVersion: number;
  /** 32 hex digits; empty until the group is bootstrapped. */
  readonly cluster: string;
  readonly group: GroupId;
  readonly node: NodeId;
  /** The directory id: 16 random hex digits. It never changes, because it seeds the log's checksums. */
  readonly directoryId: string;
  /** The voters that the group was bootstrapped with; empty once its log contains a configuration. */
  readonly voters: readonly NodeId[];
  readonly stage: Stage;
}

export const identityName = "identity";
const temporaryName = "identity.tmp";
const identityBytesMax = 65_536;
const firstLine = "quorumlog directory";

export function encodeIdentity(identity: Identity): Uint8Array {
  const text = [
    firstLine,
    `formatVersion=${identity.formatVersion}`,
    `cluster=${identity.cluster}`,
    `group=${identity.group}`,
    `node=${identity.node}`,
    `incarnation=${identity.directoryId}`,
    `voters=${identity.voters.join(",")}`,
    `stage=${identity.stage}`,
    "",
  ].join("\n");
  const crc = crc32c(new TextEncoder().encode(text)).toString(16).padStart(8, "0");
  return new TextEncoder().encode(`${text}crc32c=${crc}\n`);
}

/** @throws LogError damaged if the text is corrupt, wrong-version if it has a later format. */
export function decodeIdentity(bytes: Uint8Array): Identity {
  const text = new TextDecoder().decode(bytes);
  const sum = /crc32c=([0-9a-f]{8})\n$/.exec(text);
  const body = sum === null ? "" : text.slice(0, sum.index);
  if (sum?.[1] !== crc32c(new TextEncoder().encode(body)).toString(16).padStart(8, "0")) {
    throw new LogError("damaged", "the identity file does not match its checksum", { retry: "never" });
  }
  const [first, ...lines] = body.split("\n");
  const fields = new Map<string, string>();
  for (const line of lines) {
    const equals = line.indexOf("=");
    if (equals > 0) fields.set(line.slice(0, equals), line.slice(equals + 1));
  }
  const field = (name: string): string => fields.get(name) ?? "";
  const version = [
    formatVersion,
    trimmedFormatVersion,
    indexedBrokerFormatVersion,
    providedAclFormatVersion,
    carryingFormatVersion,
    restoredFormatVersion,
    sharedProgressFormatVersion,
    strictProgramFormatVersion,
  ].find((one) => field("formatVersion") === String(one));
  if (first !== firstLine || version === undefined) {
    throw new LogError(
      "wrong-version",
      `the identity file has format version ${field("formatVersion")}; this build reads ${formatVersion} to ${strictProgramFormatVersion}`,
    );
  }
  const voters = field("voters");
  const stage = stages.find((one) => one === field("stage"));
  if (stage === undefined)
    throw new LogError("damaged", "the identity file has an unknown stage", { retry: "never" });
  return decodeOrCorrupt("the identity file", () => ({
    formatVersion: version,
    cluster: field("cluster"),
    group: groupId(field("group")),
    node: nodeId(field("node")),
    directoryId: field("incarnation"),
    voters: voters === "" ? [] : voters.split(",").map(nodeId),
    stage,
  }));
}

/** Replaces the file atomically: a crash leaves either the old or the new one. */
export function* writeIdentity(disk: Disk, directory: string, identity: Identity): Task<void> {
  yield* replaceFile(disk, directory, identityName, encodeIdentity(identity), { temporary: temporaryName });
}

export function* readIdentity(disk: Disk, directory: string): Task<Identity> {
  const file = yield* wait<DiskFile>((done) => disk.open(`${directory}/${identityName}`, "existing", done));
  const bytes = yield* wait<Uint8Array>((done) => file.read(0, identityBytesMax, done));
  yield* wait<void>((done) => file.close(done));
  return decodeIdentity(bytes);
}

/** Whether the directory formed a group alone, and has not seen a change of members commit since. */
export function isSoleVoter({ stage, voters, node }: Identity): boolean {
  return stage !== "empty" && voters.join() === node;
}

/** @throws LogError wrong-directory, naming the actual and the expected owner, if they differ. */
export function checkIdentity(
  found: Identity,
  expected: {
    readonly cluster: string;
    readonly group: GroupId;
    readonly node: NodeId;
    readonly voters: readonly NodeId[] | undefined;
    readonly directory: string;
  },
): void {
  const refuse = (what: string, has: string, wants: string): never => {
    throw new LogError(
      "wrong-directory",
      `directory ${expected.directory} belongs to ${what} ${has}, not to ${what} ${wants}`,
    );
  };
  if (found.group !== expected.group) refuse("group", found.group, expected.group);
  if (found.node !== expected.node) refuse("node", found.node, expected.node);
  if (expected.cluster !== "" && found.cluster !== "" && found.cluster !== expected.cluster) {
    refuse("cluster", found.cluster, expected.cluster);
  }
  // Majorities of two different voter lists need not intersect. Before the bootstrap, the list may still
  // change safely.
  const { voters } = expected;
  const bootstrapped = found.stage !== "empty" && found.voters.length > 0;
  // A group of one may list its future members. If each of them could be that one, a list could hide several groups.
  if (voters?.[0] === found.node && isSoleVoter(found)) return;
  if (voters !== undefined && bootstrapped && found.voters.join() !== voters.join()) {
    const kept =
      "; a group keeps the voters that it was bootstrapped with: configure exactly those as its peers, and change them with `quorumlog log add` and `remove`";
    refuse("a group with the voters", found.voters.join(", "), `${voters.join(", ")}${kept}`);
  }
}
