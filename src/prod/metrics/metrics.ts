import type { Trace, TraceEvent } from "../../core/io/trace.ts";
import { LabelledCounts } from "./counters.ts";
import { DiskCounts } from "./disk-counts.ts";
import { countRare, GroupCounts } from "./group-counts.ts";
import type { ProcessSources } from "./process-metrics.ts";
import { ProcessMetrics } from "./process-metrics.ts";

/** A group's current state, for gauges. Indexes are -1 while there is no entry. */
export interface GroupGauges {
  readonly group: string;
  readonly role: string;
  readonly standing: string;
  readonly term: number;
  readonly leader: string;
  readonly commitIndex: number;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  readonly pendingAppends: number;
  readonly pendingReads: number;
  readonly waitingTails: number;
  readonly uncommittedBytes: number;
  readonly sessions: number;
  readonly members: readonly { readonly node: string; readonly directory: string }[];
}

/** Fields of `T` that hold a `V`. */
type FieldsOf<T, V> = { [name in keyof T]: T[name] extends V ? name : never }[keyof T];
type Row<T, V> = readonly [name: string, field: FieldsOf<T, V>, help: string];

/** A group's numeric gauges. */
const groupGauges: readonly Row<GroupGauges, number>[] = [
  ["quorumlog_term", "term", "Raft term"],
  ["quorumlog_last_index", "lastIndex", "Index of the last entry of the log; -1 when empty"],
  ["quorumlog_commit_index", "commitIndex", "Index up to which entries are known to be committed"],
  ["quorumlog_applied_index", "appliedIndex", "Index up to which entries reached the state machine"],
  ["quorumlog_pending_appends", "pendingAppends", "Client appends accepted and not yet acknowledged"],
  ["quorumlog_pending_reads", "pendingReads", "Reads waiting for a majority, or for entries to be applied"],
  ["quorumlog_waiting_tails", "waitingTails", "Tails waiting for an entry"],
  ["quorumlog_uncommitted_bytes", "uncommittedBytes", "Bytes of entries that are not known to be committed"],
  ["quorumlog_sessions", "sessions", "Open client sessions"],
];

/** A group's counters. */
const groupCounters: readonly Row<GroupCounts, number>[] = [
  ["quorumlog_votes_total", "votes", "Votes granted, the node's own included"],
  ["quorumlog_appended_entries_total", "appendedEntries", "Entries added to the node's log"],
  ["quorumlog_appended_bytes_total", "appendedBytes", "Record bytes added to the node's log"],
  ["quorumlog_syncs_total", "syncs", "Syncs that made log entries durable"],
  ["quorumlog_applied_entries_total", "appliedEntries", "Entries applied to the state machine"],
  [
    "quorumlog_truncations_total",
    "truncations",
    "Truncations of uncommitted entries that conflicted with a new leader's",
  ],
  ["quorumlog_duplicates_total", "duplicates", "Retried appends that were deduplicated"],
  ["quorumlog_reads_total", "reads", "Linearizable reads confirmed"],
  ["quorumlog_torn_bytes_total", "tornBytes", "Bytes of torn writes truncated at startup"],
];

/** A group's counters with one label. */
const labelledCounters: readonly (readonly [...Row<GroupCounts, LabelledCounts>, label: string])[] = [
  ["quorumlog_role_changes_total", "roleChanges", "Role changes, by new role", "role"],
  ["quorumlog_transfers_total", "transfers", "Leadership transfers, by step", "change"],
  [
    "quorumlog_peer_changes_total",
    "peers",
    "Peers whose directory id was accepted or lost its vote, or that were rejected",
    "change",
  ],
  ["quorumlog_client_changes_total", "clients", "Clients disconnected", "change"],
  ["quorumlog_session_changes_total", "sessions", "Sessions opened and evicted", "change"],
  [
    "quorumlog_snapshots_total",
    "snapshots",
    "Snapshots written, abandoned, or received from a leader",
    "change",
  ],
  ["quorumlog_refusals_total", "refusals", "Client and peer requests rejected, by code", "code"],
  [
    "quorumlog_disk_faults_total",
    "diskFaults",
    "Disk failures that stopped the node's participation, by code",
    "code",
  ],
  ["quorumlog_damaged_records_total", "damage", "Records found corrupt, or repaired from a peer", "change"],
];

export interface MetricsSources extends ProcessSources {
  readonly groups: () => readonly GroupGauges[];
  /** The number of open client connections. */
  readonly connections: () => number;
  readonly peers: () => Iterable<{ readonly peer: string; readonly connected: boolean }>;
}

/**
 * The node's metrics. Counters are plain fields updated from trace events, gauges are collected at scrape
 * time, and the library only renders them. `docs/METRICS.md` describes each one.
 */
export class Metrics extends ProcessMetrics implements Trace {
  readonly detailed = true;
  readonly disk: DiskCounts = new DiskCounts();
  /** Connections that the port rejected during the handshake, by reason. */
  readonly turnedAway: LabelledCounts = new LabelledCounts();
  private readonly groups = new Map<string, GroupCounts>();
  private readonly gauges: () => readonly GroupGauges[];

  constructor({ groups, connections, peers, ...process }: MetricsSources) {
    super(process);
    this.gauges = groups;
    this.defineGroupGauges();
    this.registry.gauge("quorumlog_client_connections", "Open client connections", [], (add) =>
      add(connections()),
    );
    this.registry.gauge(
      "quorumlog_peer_connected",
      "1 while the node is connected to the peer",
      ["peer"],
      (add) => {
        for (const { peer, connected } of peers()) add(connected ? 1 : 0, { peer });
      },
    );
    this.defineCounters();
    this.defineFiles();
  }

  emit(event: TraceEvent): void {
    if (event.kind === "fault") return;
    const counts = this.countsOf(event.group);
    switch (event.kind) {
      case "role":
        counts.roleChanges.add(event.role);
        counts.commits.roleChanged(event.role === "leader");
        break;
      case "append":
        counts.appendedEntries += event.entries.length;
        for (const entry of event.entries) counts.appendedBytes += entry.size;
        counts.commits.appended(event.entries.at(-1)?.index ?? -1);
        break;
      case "commit":
        counts.commits.committed(event.index);
        break;
      case "apply":
        counts.appliedEntries += event.entries.length;
        break;
      case "sync":
        counts.syncs += 1;
        break;
      default:
        countRare(counts, event);
    }
  }

  countsOf(group: string): GroupCounts {
    let counts = this.groups.get(group);
    if (counts === undefined) {
      counts = new GroupCounts();
      this.groups.set(group, counts);
    }
    return counts;
  }

  private defineGroupGauges(): void {
    const gauge = (name: string, help: string, read: (group: GroupGauges) => number): void =>
      this.registry.gauge(name, help, ["group"], (add) => {
        for (const group of this.gauges()) add(read(group), { group: group.group });
      });
    const state = (name: string, help: string, label: string, read: (group: GroupGauges) => string): void =>
      this.registry.gauge(name, help, ["group", label], (add) => {
        for (const group of this.gauges()) add(1, { group: group.group, [label]: read(group) });
      });
    state("quorumlog_role", "1 for the node's current role in the group", "role", ({ role }) => role);
    state(
      "quorumlog_standing",
      "1 for the node's current state, which determines whether it may vote",
      "standing",
      ({ standing }) => standing,
    );
    state(
      "quorumlog_intake",
      "1 for the node's current write mode",
      "intake",
      ({ group }) => this.countsOf(group).intake,
    );
    gauge("quorumlog_has_leader", "1 while the node knows the leader", ({ leader }) =>
      leader === "" ? 0 : 1,
    );
    const vote = "1 for a voter, 0 for a learner";
    this.registry.gauge("quorumlog_member_vote", vote, ["group", "member"], (add) => {
      for (const { group, members } of this.gauges())
        for (const { node, directory } of members) add(directory === "" ? 0 : 1, { group, member: node });
    });
    const first = "Index of the first retained entry";
    gauge("quorumlog_first_index", first, ({ group }) => this.countsOf(group).firstIndex);
    for (const [name, field, help] of groupGauges) gauge(name, help, (group) => group[field]);
  }

  private defineCounters(): void {
    for (const [name, field, help, label] of labelledCounters)
      this.registry.counter(name, help, ["group", label], (add) => {
        for (const [group, counts] of this.groups)
          for (const [value, count] of counts[field].entries()) add(count, { group, [label]: value });
      });
    for (const [name, field, help] of groupCounters)
      this.registry.counter(name, help, ["group"], (add) => {
        for (const [group, counts] of this.groups) add(counts[field], { group });
      });
    const committed = "Time from an append's arrival in the leader's log until a majority has it on disk";
    this.registry.histogram("quorumlog_commit_seconds", committed, (add) => {
      for (const [group, { commits }] of this.groups) add(commits.seconds, { group });
    });
  }

  private defineFiles(): void {
    const refused = "Connections rejected during the handshake, by reason";
    this.registry.counter("quorumlog_connections_refused_total", refused, ["reason"], (add) => {
      for (const [reason, count] of this.turnedAway.entries()) add(count, { reason });
    });
    const { disk } = this;
    this.registry.counter("quorumlog_disk_written_bytes_total", "Bytes written to files", [], (add) =>
      add(disk.bytesWritten),
    );
    this.registry.counter("quorumlog_disk_read_bytes_total", "Bytes read from files", [], (add) =>
      add(disk.bytesRead),
    );
    const waiting = "How long syncs have been in flight without any completing";
    this.registry.gauge("quorumlog_disk_sync_waiting_seconds", waiting, [], (add) =>
      add(disk.waitingSeconds),
    );
    this.registry.histogram("quorumlog_disk_sync_seconds", "Duration of a sync", (add) =>
      add(disk.syncSeconds),
    );
  }
}
