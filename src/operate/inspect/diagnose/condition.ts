import { permissions } from "../../../core/broker/protocol/codes.ts";
import {
  describeEntries,
  firstAndLast,
  type IndexRange,
  type IndexSpan,
  indexRange,
  subtract,
  union,
} from "../../../core/storage/entry-range.ts";
import type { ServerReport } from "../../../prod/runtime/status/report.ts";
import type { Bookie, RaftGroup, RaftServer, Server } from "../snapshot.ts";
import { counted } from "./wording.ts";

/** An operation that takes this long means that the disk has stalled. */
export const stalledSecondsMin = 5;

const failures = {
  down: "is down",
  silent: "does not respond",
  refused: "cannot be checked",
  "no-report": "gives no report",
} as const;

/** Why a server cannot be relied on, as a predicate such as `is down`; undefined if it is proven to serve. */
export function unfit(server: Server): string | undefined {
  const { report, failure } = server;
  if (failure?.code === "certificate") return "has no valid certificate";
  if (report === undefined) return failures[failure?.kind ?? "silent"];
  if (report.notReady.length > 0) return "is not ready";
  return isStalled(server) ? "has a stalled disk" : undefined;
}

export const isStalled = ({ report }: Server): boolean =>
  (report?.disk?.stalledSeconds ?? 0) >= stalledSecondsMin;

/** Whether a server runs, but no client can open a connection to it. */
export const rejectsConnections = ({ report, failure }: Server): boolean =>
  failure?.code === "certificate" ||
  report?.notReadyCodes?.some((code) => code === "certificate" || code === "no-descriptors") === true;

/** It is read-only because another cluster serves its group, or may. */
export const suspectsRival = ({ report }: Server): boolean =>
  report?.notReadyCodes?.includes("rival") === true;

/** It runs, so it may well serve, but its state is not known. */
export const isOpaque = ({ failure }: Server): boolean =>
  failure?.kind === "no-report" || failure?.kind === "refused";

export const mayServe = (server: Server): boolean =>
  unfit(server) === undefined || server.failure?.kind === "no-report";

/** Unlike `isWritable`, this needs no proof, and includes a bookie that is still fetching its copies. */
export function acceptsEntries(bookie: Bookie): boolean {
  const { registration, report, failure } = bookie;
  if (registration !== "writable" || rejectsConnections(bookie) || isStalled(bookie)) return false;
  if (report?.bookie === undefined) return failure?.kind === "no-report";
  return !report.bookie.isReadOnly && !(report.bookie.isRefusing ?? report.notReady.length > 0);
}

export function unfitBookie(bookie: Bookie): string | undefined {
  const isRegistered = bookie.registration === "writable" || bookie.registration === "read-only";
  return unfit(bookie) ?? (isRegistered ? undefined : "is not registered");
}

export const isWritable = (bookie: Bookie): boolean =>
  unfitBookie(bookie) === undefined &&
  bookie.registration === "writable" &&
  bookie.report?.bookie?.isReadOnly === false;

/** The server that claims to lead in the latest term that any voter knows of. */
export function leaderOf({ servers }: RaftGroup): RaftServer | undefined {
  const voters = servers.filter(({ membership }) => membership === "voter");
  const term = Math.max(...voters.map(({ report }) => report?.raft?.term ?? 0));
  return voters.find(({ report }) => report?.raft?.role === "leader" && report.raft.term === term);
}

/** The committed entries that a member lacks; undefined if that is unknown. */
export function lagOf({ report }: RaftServer, leader: RaftServer | undefined): number | undefined {
  const [own, leading] = [report?.raft, leader?.report?.raft];
  return own && leading && Math.max(0, leading.commitIndex - own.storedIndex);
}

const rangesOf = (spans: readonly IndexSpan[] = []): IndexRange[] =>
  spans.map(({ first, last }) => indexRange(first, last));

/** The retained entries that a member lacks, except those that no member has. */
export function fetchableEntries({ report }: RaftServer): readonly IndexSpan[] {
  return subtract(rangesOf(report?.raft?.missing), rangesOf(report?.raft?.lost)).map(firstAndLast);
}

/** Whether a broker cannot serve some retained messages yet. No broker can index those in lost entries. */
export const lacksIndex = ({ report }: RaftServer): boolean =>
  (report?.broker?.indexGaps ?? 0) > 0 && (report?.raft?.lost ?? []).length === 0;

export function lostEntries({ servers }: RaftGroup): readonly IndexSpan[] {
  const members = servers.filter(({ membership }) => membership !== "outsider");
  return union(members.flatMap(({ report }) => rangesOf(report?.raft?.lost))).map(firstAndLast);
}

/** Why a voter does not count towards a quorum that can commit immediately; undefined if it does. */
export function unfitVoter(server: RaftServer, leader: RaftServer): string | undefined {
  const [own, leading] = [server.report?.raft, leader.report?.raft];
  if (own === undefined) return unfit(server) ?? failures["no-report"];
  if (own.standing === "damaged") return "has corrupt records";
  if (own.standing === "wiped") return "has not caught up with an empty directory";
  if (own.standing !== "member") return "has failed";
  if (own.intake === "full" || server.report?.broker?.diskShortage !== undefined) return "has a full disk";
  if (own.leader !== leader.node || own.term !== (leading ?? own).term) return "does not follow the leader";
  if (server.clientFailure !== undefined) return "cannot be reached by clients";
  const missing = fetchableEntries(server);
  if (missing.length > 0) return `lacks ${describeEntries(missing)}`;
  if (lacksIndex(server)) return "is rebuilding its message index";
  const lag = lagOf(server, leader) ?? 0;
  return lag > 0 ? `is ${counted(lag, "entry", "entries")} behind` : unfit(server);
}

export const majorityOf = (voters: number): number => Math.floor(voters / 2) + 1;

/** The under-replicated ledgers of a cluster; undefined unless that is known. 0 needs every bookie's agreement. */
export function underReplicated(bookies: readonly Bookie[]): number | undefined {
  const counts = bookies.flatMap(({ report }) => (report ? [report.bookie?.underReplicatedLedgers] : []));
  const most = Math.max(0, ...counts.map((count) => count ?? 0));
  return most > 0 || (counts.length > 0 && !counts.includes(undefined)) ? most : undefined;
}

/** True unless the report is that of a broker whose `brokerPermission` forbids the access. */
export const brokerPermits = (report: ServerReport | undefined, access: "read" | "write"): boolean =>
  ((report?.broker?.permission ?? permissions[access]) & permissions[access]) !== 0;
