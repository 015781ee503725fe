import type { Micros } from "../../../../../core/base/units.ts";
import type {
  AppendEvent,
  CommitEvent,
  DamageEvent,
  MatchEvent,
  TraceEvent,
  TraceKind,
  VoteEvent,
} from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";
import type { Member } from "../model/cluster-model.ts";

interface KnownCorruption {
  /** Records that the node knows to be unreadable. */
  readonly corrupt: Set<number>;
  /** The node's term when it found the corruption. A vote that it granted earlier may still be sent. */
  term: number;
  /** Found during recovery, so this process has granted no vote yet. */
  atStart: boolean;
  /** When it found the corruption. It steps down in the same turn. */
  readonly since: Micros;
}

/**
 * A node that knows its log is corrupt neither votes nor leads, and acknowledges nothing from the first
 * corrupt record on: it may need another node's copy to repair the log.
 */
export class CorruptNodeDoesNotAck extends ClusterChecker {
  readonly name = "corrupt-node-does-not-ack";
  readonly kinds: readonly TraceKind[] = [
    "damage",
    "truncate",
    "restored",
    "recovered",
    "standing",
    "match",
    "vote",
    "role",
    "append",
    "commit",
  ];
  private readonly known = new Map<Member, KnownCorruption>();

  onEvent(event: TraceEvent, at: Micros): void {
    switch (event.kind) {
      case "damage":
        this.onCorruption(event, at);
        break;
      case "truncate": {
        const known = this.known.get(this.model.of(event));
        for (const index of known?.corrupt ?? []) if (index >= event.from) known?.corrupt.delete(index);
        break;
      }
      case "restored": {
        // A snapshot replaces the corrupt records that it covers, or all of them if it replaced the log.
        const known = this.known.get(this.model.of(event));
        for (const index of known?.corrupt ?? [])
          if (event.replaced || index <= event.index) known?.corrupt.delete(index);
        break;
      }
      case "recovered": {
        const member = this.model.of(event);
        this.known.delete(member);
        if (event.standing === "damaged")
          this.known.set(member, { corrupt: new Set(), term: event.term, atStart: true, since: at });
        break;
      }
      case "standing":
        if (event.standing !== "damaged") this.known.delete(this.model.of(event));
        break;
      case "match":
        this.onMatch(event);
        break;
      case "vote":
        this.onVote(event);
        break;
      case "role":
        if (event.role === "leader" && this.known.has(this.model.of(event)))
          this.failSafety(
            `${event.node} leads ${event.group} in term ${event.term} with a corrupt log`,
            "It knew of the corruption.",
          );
        break;
      case "append":
      case "commit":
        this.onLeading(event, at);
        break;
      default:
        break;
    }
  }

  /** Checks for leader activity after the turn in which the corruption was found. */
  private onLeading(event: AppendEvent | CommitEvent, at: Micros): void {
    const member = this.model.of(event);
    const known = this.known.get(member);
    if (member.role !== "leader" || known === undefined || known.since === at) return;
    this.failSafety(
      `${event.node} keeps leading ${event.group} in term ${event.term} with a corrupt log`,
      `It has known of the corruption since ${known.since} us.`,
    );
  }

  private onCorruption(event: DamageEvent, at: Micros): void {
    const member = this.model.of(event);
    const unknown = { corrupt: new Set<number>(), term: member.term, atStart: false, since: at };
    const known = this.known.get(member) ?? unknown;
    if (event.change === "found") this.known.set(member, known);
    for (let index = event.from; index <= event.to; index++) {
      if (event.change === "found") known.corrupt.add(index);
      else known.corrupt.delete(index);
    }
  }

  private onMatch(event: MatchEvent): void {
    const known = this.known.get(this.model.of(event));
    if (known === undefined) return;
    let first = Number.POSITIVE_INFINITY;
    for (const index of known.corrupt) first = Math.min(first, index);
    if (event.index < first) return;
    this.failSafety(
      `${event.node} acknowledged index ${event.index} of ${event.group}, after a record that it cannot read`,
      `It knows that record ${first} is corrupt.`,
    );
  }

  private onVote(event: VoteEvent): void {
    const known = this.known.get(this.model.of(event));
    if (known === undefined || (event.term <= known.term && !known.atStart)) return;
    this.failSafety(
      `${event.node} voted for ${event.candidate} in term ${event.term} of ${event.group} with a corrupt log`,
      `It was in term ${known.term} when it found the corruption.`,
    );
  }
}
