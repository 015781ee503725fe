import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type { Entry } from "../../../../../core/base/entry.ts";
import type { Micros } from "../../../../../core/base/units.ts";
import type {
  DamageEvent,
  RecoveredEvent,
  RestoredEvent,
  Role,
  Standing,
  TraceEvent,
  TraceKind,
} from "../../../../../core/io/trace.ts";
import { type Checker, groupsOf, type Topology } from "../../../../engine/checker.ts";
import { CorruptIndexRanges } from "./corrupt-index-ranges.ts";
import { Directories } from "./directories.ts";
import { EntryTable } from "./entry-table.ts";
import { VoterLists } from "./voter-lists.ts";

/** Deletes the records of one node's members, because its process has exited. */
export function forgetNode(
  noted: { keys(): Iterable<Member>; delete(member: Member): boolean },
  node: NodeId | "",
): void {
  for (const member of noted.keys()) if (member.node === node) noted.delete(member);
}

/** The state of one node in one group, according to the trace. Indexes are -1 before the first entry. */
export class Member {
  readonly node: NodeId;
  readonly group: GroupModel;
  state: Standing = "wiped";
  role: Role = "follower";
  /** Its leader according to its last role event, or "" for none. */
  leader: NodeId | "" = "";
  /** The time of its last role event. */
  roleSince: Micros = 0;
  /** When it last acknowledged its log, which every heartbeat triggers. */
  matchedAt: Micros = Number.NEGATIVE_INFINITY;
  /** The term of the node's last role event or recovery. */
  term = 0;
  /** The log, by index, as the node last described it. */
  readonly terms: number[] = [];
  readonly chainCrcs: number[] = [];
  /** Everything up to here is durable, according to the node's sync events. */
  syncedIndex = -1;
  /** Index and term of the last entry that the node reported as durable and has not truncated since. */
  ackedIndex = -1;
  ackedTerm = 0;
  /** Reset on restart, like `appliedIndex`. */
  commitIndex = -1;
  appliedIndex = -1;
  /** Whether the last append event continued the log without a gap or an overlap. */
  appendFits = true;
  /** What was acknowledged before the last recovery, and therefore had to be recovered. */
  requiredIndex = -1;
  requiredTerm = 0;
  /**
   * Whether the simulator removed data undetectably, so that the last recovery was not required to return
   * anything.
   */
  excused = false;
  readonly directories: Directories = new Directories();
  private diskLostData = false;
  private readonly corrupt = new CorruptIndexRanges();

  constructor(node: NodeId, group: GroupModel) {
    this.node = node;
    this.group = group;
  }

  get hasCorruptRange(): boolean {
    return !this.corrupt.isEmpty;
  }

  /** The id of its directory. */
  get directory(): string {
    return this.directories.now;
  }

  /**
   * Whether the directory was wiped in this run and has not regained its vote. Its log and messages count
   * towards no quorum.
   */
  get wiped(): boolean {
    return !this.group.lists.hasVote(this);
  }

  get lastIndex(): number {
    return this.terms.length - 1;
  }

  /** @returns the term of the entry at `index`: 0 before the first, -1 beyond the end. */
  termAt(index: number): number {
    return index < 0 ? 0 : (this.terms[index] ?? -1);
  }

  chainCrcAt(index: number): number {
    return index < 0 ? 0 : (this.chainCrcs[index] ?? -1);
  }

  holds(index: number, term: number): boolean {
    return index < 0 || this.terms[index] === term;
  }

  /** The node acknowledges its log up to `claimed`. */
  ackUpTo(claimed: number): void {
    const index = Math.min(claimed, this.lastIndex);
    if (index <= this.ackedIndex) return;
    this.ackedIndex = index;
    this.ackedTerm = this.termAt(index);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      // The log-matching checker reports gaps and overlaps. The model keeps its arrays dense.
      this.appendFits = entry.index === this.terms.length;
      if (!this.appendFits) return;
      if (!this.corrupt.isEmpty) this.reconcileCorrupt(entry);
      this.group.entries.note(entry.index, entry.term, entry.chainCrc, this.termAt(entry.index - 1));
      this.terms.push(entry.term);
      this.chainCrcs.push(entry.chainCrc);
      if (entry.kind === "configuration") this.group.lists.note(entry);
    }
  }

  truncate(from: number): void {
    if (from < 0 || from >= this.terms.length) return;
    this.corrupt.truncate(from);
    this.terms.length = from;
    this.chainCrcs.length = from;
    this.forgetAfter(from - 1);
  }

  /**
   * Records a range that the node found corrupt, or repaired from its start. Truncation removes ranges with
   * their records.
   */
  noteCorruption({ change, from, to }: DamageEvent): void {
    if (change === "found") this.corrupt.found(from, to);
    else if (change === "mended") {
      // Repairs are synced as they are written, so the leader's copies of the corrupt records are now
      // durable.
      if (from <= this.syncedIndex + 1)
        this.syncedIndex = Math.max(this.syncedIndex, Math.min(to, this.lastIndex));
      this.corrupt.repaired(from, to);
    }
  }

  /**
   * The node truncated its log inside a corrupt range and continues with the leader's entries. The corrupt
   * records before that point may have differed from the leader's, and the leader's replace them.
   * Acknowledgements of replaced records are withdrawn, as for an explicit truncation.
   */
  private reconcileCorrupt({ index, term }: Entry): void {
    const { entries } = this.group;
    let at = index - 1;
    let before = entries.previousTermAt(index, term);
    while (before > 0 && this.terms[at] !== before && this.corrupt.has(at)) {
      this.terms[at] = before;
      this.chainCrcs[at] = entries.chainCrcAt(at, before);
      before = entries.previousTermAt(at, before);
      at -= 1;
    }
    this.forgetAfter(at);
  }

  /** The node no longer has to keep what it synced and acknowledged after `last`. */
  private forgetAfter(last: number): void {
    this.syncedIndex = Math.min(this.syncedIndex, last);
    if (this.ackedIndex <= last) return;
    this.ackedIndex = last;
    this.ackedTerm = this.termAt(last);
  }

  markDataLoss(): void {
    this.diskLostData = true;
  }

  /** Replaces the directory with a new one. */
  wipe(): void {
    this.directories.replace(this.terms.slice(0, this.ackedIndex + 1));
  }

  /**
   * Whether one of the node's directories counts as holding the entry: it has synced it, or acknowledged it
   * before being replaced.
   */
  countsFor(index: number, term: number, directory: string): boolean {
    if (directory !== this.directory) return this.directories.hadAcked(directory, index, term);
    return this.syncedIndex >= index && this.terms[index] === term;
  }

  /**
   * A restart. The log is what was recovered, which may be an older version if a truncation was not durable.
   */
  recover(event: RecoveredEvent): void {
    this.state = event.standing;
    if (event.directory !== undefined) this.directories.identify(event.directory);
    this.role = "follower";
    this.leader = "";
    this.matchedAt = Number.NEGATIVE_INFINITY;
    this.term = event.term;
    this.commitIndex = -1;
    this.appliedIndex = event.restoredIndex ?? -1;
    this.corrupt.clear();
    this.updateRequired();
    this.resetLogTo(event.lastIndex, event.lastTerm);
    this.syncedIndex = event.lastIndex;
  }

  /** A snapshot replaces everything up to an entry. */
  restore({ index, term, replaced }: RestoredEvent): void {
    this.appliedIndex = index;
    if (!replaced) return;
    this.corrupt.clear();
    // The new start of the log is durable only after the next sync event.
    this.forgetAfter(this.resetLogTo(index, term));
  }

  /** Makes the log the one that ends with this entry. @returns the last index that is unchanged. */
  private resetLogTo(lastIndex: number, lastTerm: number): number {
    const { entries } = this.group;
    const found: number[] = [];
    let index = lastIndex;
    let term = lastTerm;
    while (index >= 0 && this.terms[index] !== term && term >= 0) {
      found.push(term);
      term = entries.previousTermAt(index, term);
      index -= 1;
    }
    this.terms.length = Math.min(this.terms.length, index + 1);
    this.chainCrcs.length = this.terms.length;
    const kept = this.terms.length - 1;
    for (let at = this.terms.length; at <= lastIndex; at++) {
      const termHere = found[lastIndex - at] ?? -1;
      this.terms.push(termHere);
      this.chainCrcs.push(entries.chainCrcAt(at, termHere));
    }
    return kept;
  }

  private updateRequired(): void {
    this.excused = this.diskLostData;
    this.diskLostData = false;
    if (this.excused) {
      this.ackedIndex = -1;
      this.ackedTerm = 0;
    }
    this.requiredIndex = this.ackedIndex;
    this.requiredTerm = this.ackedTerm;
  }
}

/** The state of one group, according to the trace. */
export class GroupModel {
  readonly group: GroupId;
  readonly entries: EntryTable = new EntryTable();
  readonly members: readonly Member[];
  /** The voter lists. */
  readonly lists: VoterLists;
  /** The members that never vote. */
  readonly observers: readonly NodeId[];
  private readonly byNode = new Map<NodeId, Member>();

  /** @param voters the initially configured voters, a subset of `nodes`. */
  constructor(
    group: GroupId,
    nodes: readonly NodeId[],
    voters: readonly NodeId[] = nodes,
    observers: readonly NodeId[] = [],
  ) {
    this.group = group;
    this.observers = observers;
    this.members = [...nodes, ...observers].map((node) => new Member(node, this));
    for (const member of this.members) this.byNode.set(member.node, member);
    this.lists = new VoterLists(
      this.members.filter(({ node }) => voters.includes(node)),
      (node) => this.byNode.get(node as NodeId),
    );
  }

  member(node: NodeId): Member {
    const member = this.byNode.get(node);
    if (member === undefined)
      throw new RangeError(`the trace names ${node}, which is not a voter of ${this.group}`);
    return member;
  }
}

type MemberEvent = Exclude<TraceEvent, { readonly kind: "fault" }>;

/**
 * Faults after which a node may legitimately have lost data. Corruption is not one: a later batch proves what
 * is missing, so the last index, the last term and the vote are still recovered.
 */
const losses: ReadonlySet<string> = new Set(["wipe", "data-loss"]);

/**
 * The cluster as its trace describes it. It checks nothing and comes first among the checkers, so it already
 * reflects an event when a property checker receives it.
 */
export class ClusterModel implements Checker {
  readonly name = "model";
  readonly kinds: readonly TraceKind[] = [
    "recovered",
    "restored",
    "role",
    "append",
    "truncate",
    "sync",
    "match",
    "commit",
    "apply",
    "standing",
    "damage",
    "fault",
  ];
  readonly groups: readonly GroupModel[];
  private readonly byId = new Map<GroupId, GroupModel>();
  private last: Member | undefined;

  constructor(topology: Topology) {
    this.groups = groupsOf(topology).map((group) => {
      const others = topology.others?.get(group);
      return new GroupModel(
        group,
        others ?? topology.nodes,
        others ?? topology.voters,
        topology.observers?.get(group),
      );
    });
    for (const group of this.groups) this.byId.set(group.group, group);
  }

  group(id: GroupId): GroupModel {
    const group = this.byId.get(id);
    if (group === undefined)
      throw new RangeError(`the trace names the group ${id}, which is not in the topology`);
    return group;
  }

  /** Whether the node's current directory has the vote in all groups of the log. */
  countsOn(node: NodeId): boolean {
    return this.groups.every(({ members, lists }) => {
      const member = members.find((one) => one.node === node);
      return member === undefined || lists.countsOn(member, members);
    });
  }

  /**
   * The member that an event is about. Cached, because consecutive events usually concern the same member.
   */
  of(event: MemberEvent): Member {
    const last = this.last;
    if (last !== undefined && last.node === event.node && last.group.group === event.group) return last;
    const member = this.group(event.group).member(event.node);
    this.last = member;
    return member;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    switch (event.kind) {
      case "append":
        this.of(event).append(event.entries);
        break;
      case "sync": {
        const member = this.of(event);
        member.syncedIndex = Math.max(member.syncedIndex, Math.min(event.index, member.lastIndex));
        member.ackUpTo(event.index);
        break;
      }
      case "match": {
        const member = this.of(event);
        member.ackUpTo(event.index);
        member.matchedAt = at;
        break;
      }
      case "commit": {
        const member = this.of(event);
        member.commitIndex = Math.max(member.commitIndex, event.index);
        if (event.leader) member.group.lists.committed(member, event.index);
        break;
      }
      case "apply": {
        const last = event.entries.at(-1);
        if (last !== undefined) this.of(event).appliedIndex = last.index;
        break;
      }
      case "truncate":
        this.of(event).truncate(event.from);
        break;
      case "role": {
        const member = this.of(event);
        member.role = event.role;
        member.leader = event.leader;
        member.roleSince = at;
        member.term = event.term;
        break;
      }
      case "recovered":
        this.of(event).recover(event);
        break;
      case "restored":
        this.of(event).restore(event);
        break;
      case "standing":
        this.of(event).state = event.standing;
        break;
      case "damage":
        this.of(event).noteCorruption(event);
        break;
      case "fault":
        if (losses.has(event.fault)) this.excuse(event.node, event.fault === "wipe");
        break;
      default:
        break;
    }
  }

  private excuse(node: NodeId | "", wiped: boolean): void {
    for (const group of this.groups) {
      for (const member of group.members) {
        if (member.node !== node) continue;
        member.markDataLoss();
        if (wiped) member.wipe();
      }
    }
  }
}
