import type { Trace, TraceEvent } from "../../../core/io/trace.ts";
import type { IndexSpan } from "../../../core/storage/entry-range.ts";
import { LabelledCounts } from "./counters.ts";
import { DiskCounts } from "./disk-counts.ts";
import { countRare, GroupCounts } from "./group-counts.ts";
import { ProcessMetrics, type ProcessSources } from "./process-metrics.ts";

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
  readonly missing: readonly IndexSpan[];
  readonly lost: readonly IndexSpan[];
  readonly members: readonly { readonly node: string; readonly directory: string }[];
}

/** Fields of `T` that hold a `V`. */
type FieldsOf<T, V> = { [name in keyof T]: T[name] extends V ? name : never }[keyof T];
type Row<T, V> = readonly [name: string, field: FieldsOf<T, V>];

/** A group's numeric gauges. */
const groupGauges: readonly Row<GroupGauges, number>[] = [
  ["quorumlog_term", "term"],
  ["quorumlog_last_index", "lastIndex"],
  ["quorumlog_commit_index", "commitIndex"],
  ["quorumlog_applied_index", "appliedIndex"],
  ["quorumlog_pending_appends", "pendingAppends"],
  ["quorumlog_pending_reads", "pendingReads"],
  ["quorumlog_waiting_tails", "waitingTails"],
  ["quorumlog_uncommitted_bytes", "uncommittedBytes"],
  ["quorumlog_sessions", "sessions"],
];

/** A group's counters. */
const groupCounters: readonly Row<GroupCounts, number>[] = [
  ["quorumlog_votes_total", "votes"],
  ["quorumlog_appended_entries_total", "appendedEntries"],
  ["quorumlog_appended_bytes_total", "appendedBytes"],
  ["quorumlog_syncs_total", "syncs"],
  ["quorumlog_applied_entries_total", "appliedEntries"],
  ["quorumlog_truncations_total", "truncations"],
  ["quorumlog_duplicates_total", "duplicates"],
  ["quorumlog_reads_total", "reads"],
  ["quorumlog_torn_bytes_total", "tornBytes"],
];

/** A group's counters with one label. */
const labelledCounters: readonly (readonly [...Row<GroupCounts, LabelledCounts>, label: string])[] = [
  ["quorumlog_role_changes_total", "roleChanges", "role"],
  ["quorumlog_transfers_total", "transfers", "change"],
  ["quorumlog_peer_changes_total", "peers", "change"],
  ["quorumlog_client_changes_total", "clients", "change"],
  ["quorumlog_session_changes_total", "sessions", "change"],
  ["quorumlog_snapshots_total", "snapshots", "change"],
  ["quorumlog_refusals_total", "refusals", "code"],
  ["quorumlog_disk_faults_total", "diskFaults", "code"],
  ["quorumlog_damaged_records_total", "corruptRecords", "change"],
];

export interface MetricsSources extends ProcessSources {
  readonly groups: () => readonly GroupGauges[];
  /** The number of open client connections. */
  readonly connections: () => number;
  readonly peers: () => Iterable<{ readonly peer: string; readonly connected: boolean }>;
}

/**
 * The node's metrics. Counters are plain fields updated from trace events, gauges are collected at scrape
 * time, and the library only renders them. `docs/reference/metrics.md` describes each one.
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
    this.registry.value("quorumlog_client_connections", connections);
    this.registry.collect("quorumlog_peer_connected", (add) => {
      for (const { peer, connected } of peers()) add(connected ? 1 : 0, { peer });
    });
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
    return this.groups.getOrInsertComputed(group, () => new GroupCounts());
  }

  private defineGroupGauges(): void {
    const gauge = (name: string, read: (group: GroupGauges) => number): void =>
      this.registry.collect(name, (add) => {
        for (const group of this.gauges()) add(read(group), { group: group.group });
      });
    const state = (name: string, label: string, read: (group: GroupGauges) => string): void =>
      this.registry.collect(name, (add) => {
        for (const group of this.gauges()) add(1, { group: group.group, [label]: read(group) });
      });
    state("quorumlog_role", "role", ({ role }) => role);
    state("quorumlog_standing", "standing", ({ standing }) => standing);
    state("quorumlog_intake", "intake", ({ group }) => this.countsOf(group).intake);
    gauge("quorumlog_has_leader", ({ leader }) => (leader === "" ? 0 : 1));
    this.registry.collect("quorumlog_member_vote", (add) => {
      for (const { group, members } of this.gauges())
        for (const { node, directory } of members) add(directory === "" ? 0 : 1, { group, member: node });
    });
    gauge("quorumlog_first_index", ({ group }) => this.countsOf(group).firstIndex);
    const entriesIn = (spans: readonly IndexSpan[]): number =>
      spans.reduce((count, { first, last }) => count + last + 1 - first, 0);
    gauge("quorumlog_missing_entries", ({ missing }) => entriesIn(missing));
    gauge("quorumlog_lost_entries", ({ lost }) => entriesIn(lost));
    for (const [name, field] of groupGauges) gauge(name, (group) => group[field]);
  }

  private defineCounters(): void {
    for (const [name, field, label] of labelledCounters)
      this.registry.collect(name, (add) => {
        for (const [group, counts] of this.groups)
          for (const [value, count] of counts[field].entries()) add(count, { group, [label]: value });
      });
    for (const [name, field] of groupCounters)
      this.registry.collect(name, (add) => {
        for (const [group, counts] of this.groups) add(counts[field], { group });
      });
    this.registry.durations("quorumlog_commit_seconds", (add) => {
      for (const [group, { commits }] of this.groups) add(commits.seconds, { group });
    });
  }

  private defineFiles(): void {
    this.registry.collect("quorumlog_connections_refused_total", (add) => {
      for (const [reason, count] of this.turnedAway.entries()) add(count, { reason });
    });
    this.disk.defineMetrics(this.registry);
  }
}
