import type { NodeId } from "../../../core/base/brand.ts";
import type { TraceEvent, TraceKind } from "../../../core/io/trace.ts";
import type { History, KeyedLog } from "../../engine/history.ts";
import { type Situation, situationNames } from "../../engine/situations.ts";
import type { TraceReader } from "../../world/trace-sink.ts";
import type { ClusterModel, Member } from "./checker/model/cluster-model.ts";
import { memberSituations } from "./member-situations.ts";

/** The state tracked for one member. */
interface Seen {
  readonly ledTerms: Set<number>;
  /** The term that it leads, or 0. */
  leads: number;
  /** Index of its no-op while that is not committed; -1 otherwise. */
  openNoOp: number;
  /** It is a candidate in a term with no known leader. */
  campaigning: boolean;
  /** The term of its current campaign, or 0. */
  campaignTerm: number;
  intake: "open" | "read-only" | "full";
  /** It is writing a snapshot. */
  writes: boolean;
  /** The state of its corruption: `cut` if its log was truncated since, with no later repair. */
  corruption: "none" | "open" | "cut";
}

/** The situation for a completed transfer, by the leader's write mode. */
const handedOver = {
  open: "transfer-done",
  "read-only": "read-only-handed-over",
  full: "full-handed-over",
} as const;

/**
 * Counts rare situations in the trace and the client history. It receives each event before the model does.
 */
export class Situations implements TraceReader {
  readonly kinds: readonly TraceKind[] = [
    "truncate",
    "recovered",
    "duplicate",
    "reads-aborted",
    "vote-refused",
    "role",
    "transfer",
    "session",
    "damage",
    "standing",
    "intake",
    "refuse",
    "snapshot",
    "start",
    "restored",
    "gaps",
    "commit",
    "fault",
  ];
  private readonly model: ClusterModel;
  private readonly counts = new Map<Situation, number>();
  private readonly seen = new Map<Member, Seen>();
  private readonly paused = new Set<NodeId | "">();
  /** Leaders that are paused while another node leads. */
  private readonly deposedWhilePaused = new Set<NodeId | "">();
  private readonly wiped = new Set<NodeId | "">();

  constructor(model: ClusterModel) {
    this.model = model;
  }

  get counted(): Readonly<Partial<Record<Situation, number>>> {
    return Object.fromEntries(situationNames.flatMap((name) => this.pair(name)));
  }

  private pair(name: Situation): (readonly [Situation, number])[] {
    const count = this.counts.get(name);
    return count === undefined ? [] : [[name, count]];
  }

  private count(name: Situation): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  private of(member: Member): Seen {
    return this.seen.getOrInsertComputed(member, () => ({
      ledTerms: new Set(),
      leads: 0,
      openNoOp: -1,
      campaigning: false,
      campaignTerm: 0,
      intake: "open",
      writes: false,
      corruption: "none",
    }));
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") return this.onFault(event.node, event.fault);
    const member = this.model.of(event);
    const seen = this.of(member);
    switch (event.kind) {
      case "truncate":
        if (member.termAt(member.lastIndex) > member.termAt(event.from)) this.count("several-terms-cut");
        return this.onTruncate(member.termAt(event.from), seen);
      case "recovered":
        if (event.tornBytes > 0) this.count("torn-tail-cut");
        if (event.readFrom !== undefined) this.count("started-from-checkpoint");
        else if (event.restoredIndex !== undefined) this.count("started-from-snapshot");
        if (this.wiped.delete(event.node)) this.count("wiped-voter-back");
        Object.assign(seen, { leads: 0, openNoOp: -1, campaigning: false, campaignTerm: 0, intake: "open" });
        seen.writes = false;
        seen.corruption = event.standing === "damaged" ? "open" : "none";
        return;
      case "role":
        return this.onRole(event, member, seen);
      case "commit":
        return this.onCommit(event.index, seen);
      case "intake":
        seen.intake = event.intake;
        if (event.intake === "full" && seen.leads > 0) this.count("leader-full");
        return;
      default:
        return this.onPlain(event, seen);
    }
  }

  /** Events that map almost directly to a situation. */
  private onPlain(event: TraceEvent, seen: Seen): void {
    switch (event.kind) {
      case "snapshot":
        seen.writes = event.change === "begun";
        return;
      case "start":
        return this.count("start-moved");
      case "restored":
        if (event.replaced) this.count("start-outran-log");
        return;
      case "gaps":
        return this.count(event.change === "complete" ? "gap-filled" : "member-incomplete");
      case "duplicate":
        return this.count("retry-deduplicated");
      case "reads-aborted":
        return this.count("reads-aborted");
      case "vote-refused":
        if (event.why === "log") this.count("vote-refused-for-log");
        return;
      case "session":
        if (event.change === "evicted") this.count("session-evicted");
        return;
      case "transfer":
        if (event.change === "failed") this.count("transfer-failed");
        if (event.change === "done") this.count(handedOver[seen.intake]);
        return;
      case "damage":
        if (event.change === "mended") this.count("damage-mended");
        seen.corruption = "open";
        return;
      case "standing":
        if (event.standing === "failed") this.count("disk-failed");
        // Intact again without a repair, so the corrupt records were truncated.
        else if (event.standing !== "damaged" && seen.corruption === "cut") this.count("damage-cut");
        seen.corruption = event.standing === "damaged" ? "open" : "none";
        return;
      case "refuse":
        if (event.code === "disk-full" && this.isMajorityFull(this.model.of(event)))
          this.count("majority-full-refused");
        if (event.code === "pending-full") this.count("pending-full-refused");
        return;
      default:
        return;
    }
  }

  private onTruncate(entryTerm: number, seen: Seen): void {
    this.count("tail-truncated");
    if (seen.ledTerms.has(entryTerm)) this.count("leader-cut-own-entries");
    if (seen.corruption !== "none") seen.corruption = "cut";
  }

  private isMajorityFull(leader: Member): boolean {
    const { voters, majority } = leader.group.lists.votersBy(leader);
    const full = voters.filter((member) => this.of(member).intake === "full");
    return voters.length > 1 && full.length >= majority;
  }

  private onRole(event: Extract<TraceEvent, { kind: "role" }>, member: Member, seen: Seen): void {
    if (event.reason === "check-quorum") this.count("stepped-down-without-quorum");
    if (event.reason === "yields") this.count(seen.intake === "full" ? "full-yielded" : "read-only-yielded");
    // Its election timer expired in the term in which it had requested votes.
    if (event.role === "pre-candidate" && seen.campaigning) this.count("split-vote");
    if (event.role === "follower" && event.leader !== "" && seen.campaignTerm === event.term)
      this.count("candidate-outrun");
    seen.campaignTerm = event.role === "candidate" ? event.term : 0;
    seen.campaigning = event.role === "candidate";
    if (event.role !== "leader") {
      seen.leads = 0;
      seen.openNoOp = -1;
      return;
    }
    for (const other of member.group.members) {
      if (other === member || this.of(other).leads === 0) continue;
      this.count("two-leaders");
      if (this.paused.has(other.node)) this.deposedWhilePaused.add(other.node);
    }
    if (seen.intake === "read-only") this.count("read-only-led");
    seen.leads = event.term;
    seen.ledTerms.add(event.term);
    seen.openNoOp = event.lastIndex + 1;
  }

  private onCommit(index: number, seen: Seen): void {
    if (seen.leads === 0 || seen.openNoOp < 0 || index < seen.openNoOp) return;
    if (seen.intake === "full") this.count("no-op-on-reserve");
    seen.openNoOp = -1;
  }

  private onFault(node: NodeId | "", fault: string): void {
    if (fault === "pause") this.paused.add(node);
    else if (fault === "resume") {
      this.paused.delete(node);
      if (this.deposedWhilePaused.delete(node)) this.count("paused-leader-deposed");
    } else if (fault === "wipe") this.wiped.add(node);
    else if (fault === "left-alone") this.count("failed-left-alone");
    else if (fault === "queue-full") this.count("queue-full");
    else if (fault === "crash") {
      this.paused.delete(node);
      this.deposedWhilePaused.delete(node);
      for (const [member, seen] of this.seen) {
        if (member.node !== node) continue;
        if (seen.writes) this.count("crash-in-snapshot");
        seen.writes = false;
        if (seen.leads > 0 && seen.openNoOp >= 0) this.count("crash-before-first-commit");
        seen.leads = 0;
      }
    }
  }

  /** Counts the situations that need the whole run or the client history. */
  atEnd(histories: readonly History[], logOf: (history: History) => KeyedLog): void {
    for (const { lists } of this.model.groups)
      for (const situation of memberSituations(lists.decidedLists)) this.count(situation);
    for (const history of histories) {
      const landed = new Set(logOf(history));
      for (const operation of history.operations) {
        if (operation.kind !== "append" || operation.outcome !== "unknown") continue;
        if (operation.keys.some((key) => landed.has(key))) this.count("acknowledgement-lost");
      }
    }
  }
}
