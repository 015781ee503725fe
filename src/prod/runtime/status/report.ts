import type { StoppedGroup } from "../../../core/broker/consume/stopped-groups.ts";
import {
  boolean,
  InvalidRequest,
  list,
  optional,
  record,
  type Shape,
  text,
} from "../../../core/broker/protocol/shapes.ts";
import type { RetentionReport } from "../../../core/broker/retention/retention-report.ts";
import type { JobsSummary } from "../../../core/jobs/job-store.ts";
import type { Quorums } from "../../../core/ledger/client/schedule.ts";
import type { IndexSpan } from "../../../core/storage/entry-range.ts";
import type { OverdueStreams } from "../../../core/stream/retention-sweep.ts";

/**
 * What a server says about itself to `quorumlog status`, as JSON on its client port. A later version may add
 * optional fields, but must not change these.
 */
export interface ServerReport extends ServiceFacts {
  readonly role: string;
  readonly version: string;
  /** The host name of its machine. */
  readonly machine: string;
  readonly pid: number;
  /** Random, and the same at every address of the process. */
  readonly instance: string;
  readonly uptimeSeconds: number;
  /** The reasons of `/readyz`; empty if it is ready. */
  readonly notReady: readonly string[];
  /** The `NotReadyCode` of each of those reasons. */
  readonly notReadyCodes?: readonly string[] | undefined;
  /** How long its certificate chain remains valid, by its own clock. */
  readonly certificateDays?: number | undefined;
}

export type NotReadyCode = "no-leader" | "no-quorum" | "certificate" | "no-descriptors" | "rival" | "other";

/** Why a server is not ready. A reason has a code of its own if the diagnosis depends on it. */
export type NotReadyReason = string | { readonly code: NotReadyCode; readonly text: string };

/** The part of a report that depends on the kind of server. */
export interface ServiceFacts {
  /** The release to whose formats it is held. */
  readonly compatibleWith?: string | undefined;
  readonly disk?: DiskReport | undefined;
  readonly traffic?: Traffic | undefined;
  readonly raft?: RaftReport | undefined;
  readonly bookie?: BookieReport | undefined;
  readonly broker?: BrokerReport | undefined;
  /** Of a log node with the program `jobs`. */
  readonly jobs?: JobsSummary | undefined;
  /** Of a write proxy: the quorums of new segments. */
  readonly quorums?: Quorums | undefined;
  /** Of a write proxy: the streams that keep records beyond their retention. */
  readonly overdueStreams?: OverdueStreams | undefined;
  /** Of a broker or a gRPC proxy: the name servers in its configuration. */
  readonly nameServers?: readonly string[] | undefined;
  /** Of a name server: the gRPC proxies that use it. */
  readonly proxies?: readonly string[] | undefined;
  /** Of a name server: the groups that it has routes for, but no registered broker. */
  readonly absentGroups?: readonly string[] | undefined;
  /** Of a name server: the `instance` of each of `proxies`; empty if it is not known. */
  readonly proxyInstances?: readonly string[] | undefined;
  /** Of a name server: the groups whose routes `wipeWritePerm` has made read-only. */
  readonly unwritableGroups?: readonly string[] | undefined;
  /** Of a name server: the last client address of each broker, even if it is no longer registered. */
  readonly knownBrokers?: readonly KnownBroker[] | undefined;
  /** Of a proxy: the ids of the bookies, or the addresses of the broker leaders, that do not respond to it. */
  readonly unreachable?: readonly string[] | undefined;
  /** Of a bookie: the instance id of its cluster. Of a write proxy: the id of its namespace. */
  readonly clusterId?: string | undefined;
  /** The background tasks that keep failing. */
  readonly failingTasks?: readonly FailingTaskReport[] | undefined;
  /** The servers whose clocks differ from this one's by more than 30 s. A positive offset means that theirs is ahead. */
  readonly disagreeingClocks?:
    | readonly { readonly peer: string; readonly offsetSeconds: number }[]
    | undefined;
  /** Set while writes wait for long or are refused. The resource is `cpu`, `disk`, `replication` or `bookies`. */
  readonly overload?: { readonly resource: string; readonly waitMs: number } | undefined;
}

export interface FailingTaskReport {
  /** Its name, such as "garbage-collection". */
  readonly task: string;
  /** The number of consecutive rounds that failed. */
  readonly failures: number;
  /** The code and the message of the last fault. */
  readonly code: string;
  readonly message: string;
}

export interface KnownBroker {
  readonly group: string;
  readonly node: string;
  readonly address: string;
}

/** Of several file systems, the fullest. */
export interface DiskReport {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** How long its oldest disk operation has been in flight. */
  readonly stalledSeconds: number;
}

/** Totals since the process started. */
export interface Traffic {
  readonly operations: number;
  /** The number of timed operations, and their total duration. */
  readonly timed: number;
  readonly seconds: number;
}

/** A report lists only this many of the last ranges. */
export const reportedSpansMax = 256;

export interface RaftReport {
  readonly node: string;
  readonly group: string;
  /** Empty until the group is bootstrapped. */
  readonly cluster: string;
  readonly role: string;
  readonly standing: string;
  readonly intake: string;
  readonly term: number;
  readonly leader: string;
  readonly commitIndex: number;
  /** The last entry that is both synced and applied. */
  readonly storedIndex: number;
  /** The retained entries that it lacks. Releases up to 0.4 do not report them. */
  readonly missing?: readonly IndexSpan[] | undefined;
  /** The part of `missing` that no member has. */
  readonly lost?: readonly IndexSpan[] | undefined;
  /** It has no intact snapshot at or before the log's start. */
  readonly lacksBase?: boolean | undefined;
  /** The format version of its directory. */
  readonly format?: number | undefined;
  /** The voters of the latest configuration, committed or not. */
  readonly voters: readonly string[];
  readonly members: readonly RaftMember[];
  /** How its static configuration differs from the members in its log. */
  readonly differences?: readonly MembershipDifference[] | undefined;
}

export interface MembershipDifference {
  /** `not-member`, `not-configured`, `alone`, `has-vote`, `no-vote` or `address`. */
  readonly code: string;
  readonly node: string;
  readonly text: string;
}

export interface RaftMember {
  readonly node: string;
  /** Its peer port. */
  readonly address: string;
  /** Whether it votes in the latest applied configuration. */
  readonly isVoter: boolean;
  readonly isObserver: boolean;
  /** Its client ports, as far as this node knows them, if they differ from the peer port. */
  readonly clientAddresses: readonly string[];
}

export interface BookieReport {
  readonly id: string;
  readonly isReadOnly: boolean;
  /** Whether it refuses new ledgers because its disk has failed, or because it distrusts the metadata. */
  readonly isRefusing?: boolean | undefined;
  readonly corruptLedgers: number;
  /** In the whole cluster. Undefined while that is unknown. */
  readonly underReplicatedLedgers?: number | undefined;
  /** Those of them that have an entry without a reachable copy. */
  readonly unreadableLedgers?: number | undefined;
}

export interface BrokerReport {
  readonly group: string;
  readonly address: string;
  /** Why it refuses sends, if its disk is too full. */
  readonly diskShortage?: string | undefined;
  /** The ranges of its message index that it has yet to rebuild. */
  readonly indexGaps?: number | undefined;
  /** `brokerPermission`. */
  readonly permission?: number | undefined;
  /** On the leader: the unfinished messages that it keeps, and those that its limits delete. */
  readonly retention?: RetentionReport | undefined;
  /** On the leader: the consumer groups that have reached the limit of unacknowledged messages. */
  readonly stoppedGroups?: readonly StoppedGroup[] | undefined;
}

/** The gRPC method of log nodes, peer ports and both kinds of proxy. Its request is empty. */
export const reportPath = "/quorumlog.v1.Server/Report";
/** The header field of a remoting request that asks for the report, and of the response that carries it. */
export const reportField = "quorumlogReport";
/** The header field in which a gRPC proxy gives its address to a name server, the one that withdraws it, and that of its `instance`. */
export const proxyFields = {
  announce: "quorumlogProxy",
  withdraw: "quorumlogProxyStopped",
  instance: "quorumlogProxyInstance",
} as const;

export const listedMax = 1_000;
const name = text(1_024);
const names = list(name, listedMax);
const number: Shape<number> = (value, path) => {
  if (typeof value === "number" && Number.isFinite(value)) return value;
  throw new InvalidRequest(`${path} must be a number`);
};

const backlogs = list(record({ group: name, topic: name, messages: number, bytes: number }), listedMax);
const spans = list(record<IndexSpan>({ first: number, last: number }), reportedSpansMax);

const reportShape = record<ServerReport>({
  role: name,
  version: name,
  machine: name,
  pid: number,
  instance: name,
  uptimeSeconds: number,
  notReady: list(text(65_536), listedMax),
  notReadyCodes: optional(names),
  certificateDays: optional(number),
  compatibleWith: optional(name),
  disk: optional(record({ totalBytes: number, freeBytes: number, stalledSeconds: number })),
  traffic: optional(record({ operations: number, timed: number, seconds: number })),
  raft: optional(
    record({
      node: name,
      group: name,
      cluster: name,
      role: name,
      standing: name,
      intake: name,
      term: number,
      leader: name,
      commitIndex: number,
      storedIndex: number,
      missing: optional(spans),
      lost: optional(spans),
      lacksBase: optional(boolean),
      format: optional(number),
      voters: names,
      members: list(
        record({ node: name, address: name, isVoter: boolean, isObserver: boolean, clientAddresses: names }),
        64,
      ),
      differences: optional(list(record({ code: name, node: name, text: name }), listedMax)),
    }),
  ),
  bookie: optional(
    record({
      id: name,
      isReadOnly: boolean,
      isRefusing: optional(boolean),
      corruptLedgers: number,
      underReplicatedLedgers: optional(number),
      unreadableLedgers: optional(number),
    }),
  ),
  broker: optional(
    record({
      group: name,
      address: name,
      diskShortage: optional(name),
      indexGaps: optional(number),
      permission: optional(number),
      retention: optional(
        record<RetentionReport>({
          overdue: backlogs,
          endangered: backlogs,
          expired: list(record({ group: name, topic: name, messages: number, isRecent: boolean }), listedMax),
          held: optional(record({ cause: name, remedy: name })),
        }),
      ),
      stoppedGroups: optional(
        list(
          record({
            group: name,
            topic: name,
            limit: number,
            longestKey: optional(record({ name: optional(name), blocked: number })),
          }),
          listedMax,
        ),
      ),
    }),
  ),
  jobs: optional(
    record({
      jobs: record({
        waiting: number,
        prioritized: number,
        delayed: number,
        active: number,
        completed: number,
        failed: number,
        "waiting-children": number,
      }),
      queues: number,
      records: number,
      recordsMax: number,
      payloadBytes: number,
      isDiskShort: boolean,
    }),
  ),
  quorums: optional(record({ ensembleSize: number, writeQuorumSize: number, ackQuorumSize: number })),
  overdueStreams: optional(record({ count: number, examples: list(text(65_536), listedMax) })),
  nameServers: optional(names),
  proxies: optional(names),
  absentGroups: optional(names),
  proxyInstances: optional(names),
  unwritableGroups: optional(names),
  knownBrokers: optional(list(record({ group: name, node: name, address: name }), listedMax)),
  unreachable: optional(names),
  clusterId: optional(name),
  overload: optional(record({ resource: name, waitMs: number })),
  disagreeingClocks: optional(list(record({ peer: name, offsetSeconds: number }), listedMax)),
  failingTasks: optional(
    list(record({ task: name, failures: number, code: name, message: text(65_536) }), listedMax),
  ),
});

/** @returns undefined if the text is not a report. */
export function parseReport(json: string): ServerReport | undefined {
  try {
    return reportShape(JSON.parse(json), "report");
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof InvalidRequest) return undefined;
    throw error;
  }
}

/** Why there is no report of a server. */
export interface ReportFailure {
  /**
   * - `down`: nothing accepts connections, or another server has its address.
   * - `silent`: there is no response in time.
   * - `refused`: it rejects the credentials, or speaks another protocol.
   * - `no-report`: it responds, but is an Apache server or an earlier version.
   */
  readonly kind: "down" | "silent" | "refused" | "no-report";
  /** Set where the diagnosis depends on more than the kind. `certificate`: it has expired, or is not valid yet. */
  readonly code?: "closed" | "other-protocol" | "other-server" | "split" | "former" | "certificate";
  readonly why: string;
}
