import type { GroupId } from "../../../../../core/base/brand.ts";
import { bodyOf, type Entry, sequenceOf, sessionOf } from "../../../../../core/base/entry.ts";
import { SessionKey } from "../../../../../core/commitlog/session-key.ts";
import type { SessionEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { simulatedLimits } from "../../core-node.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

const noSessions: readonly number[] = [];
/** What the format allows: `sessionsMax` in docs/reference/configuration.md. */
const sessionsLimitMax = 1_000_000;

/**
 * The session limit in an entry that opens a session. Decoded from the record's bytes, independently of core.
 */
function limitOf({ block, offset }: Entry): number {
  const record = new DataView(block.buffer, block.byteOffset + offset);
  const bodyBytes = record.getUint32(44);
  // Records without a limit come from earlier builds and use the node's own limit, which is fixed in
  // hand-built logs.
  if (bodyBytes === 0) return simulatedLimits.sessionsMax;
  return bodyBytes === 4 ? Math.max(1, Math.min(record.getUint32(48), sessionsLimitMax)) : sessionsLimitMax;
}

/** The sessions of one group, as derived from its applied log. */
class Sessions {
  /** The last sequence number of each session, least recently used first. */
  private readonly live = new Map<number, number>();
  private applied = -1;
  /** The entry with the key from which the tokens of all sessions are derived. */
  private keyIndex: number | undefined;
  /** The sessions evicted by each entry that opens a session, by index. */
  private readonly evictions = new Map<number, readonly number[]>();

  /** @returns what is wrong with the entry, or "" if it is valid or was checked before. */
  take(entry: Entry): string {
    if (entry.index !== this.applied + 1) return "";
    this.applied = entry.index;
    if (entry.kind === "session" && SessionKey.isKey(bodyOf(entry))) {
      this.keyIndex ??= entry.index;
      if (this.keyIndex !== entry.index) return `replaces the session key of index ${this.keyIndex}`;
    }
    if (entry.kind === "session") this.open(entry.index, limitOf(entry));
    const session = entry.kind === "data" ? sessionOf(entry) : 0;
    if (session === 0) return "";
    const last = this.live.get(session);
    const sequence = sequenceOf(entry);
    if (last === undefined) return `belongs to session ${session}, which is not open there`;
    if (sequence !== last + 1) return `is sequence ${sequence} of session ${session}, after sequence ${last}`;
    this.live.delete(session);
    this.live.set(session, sequence);
    return "";
  }

  private open(index: number, limit: number): void {
    this.live.set(index, 0);
    const evicted = [...this.live.keys()].slice(0, Math.max(0, this.live.size - limit));
    for (const session of evicted) this.live.delete(session);
    this.evictions.set(index, evicted);
  }

  evictedBy(index: number): readonly number[] {
    return this.evictions.get(index) ?? noSessions;
  }
}

/**
 * The session table is a function of the log. An entry of a session always has the next sequence number of a
 * live session. A session is evicted only when opening another exceeds the limit, and the least recently used
 * one is chosen. The limit comes from the entry, not from a node's configuration.
 * Source: dissertation §6.3, "all servers must agree on when to expire a client's session".
 */
export class SessionOrder extends ClusterChecker {
  readonly name = "session-order";
  readonly kinds: readonly TraceKind[] = ["session", "apply", "recovered"];
  private readonly groups = new Map<GroupId, Sessions>();
  /** The session events of each member since its last apply event. */
  private readonly reported = new Map<Member, SessionEvent[]>();

  constructor(report: Report, model: ClusterModel) {
    super(report, model);
    for (const { group } of model.groups) this.groups.set(group, new Sessions());
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") return;
    const member = this.model.of(event);
    if (event.kind === "session") {
      const reported = this.reported.get(member);
      if (reported === undefined) this.reported.set(member, [event]);
      else reported.push(event);
    } else if (event.kind === "recovered") this.reported.delete(member);
    else if (event.kind === "apply") this.onApply(member, event.entries);
  }

  private onApply(member: Member, entries: readonly Entry[]): void {
    const sessions = this.groups.get(member.group.group) as Sessions;
    const expected: string[] = [];
    for (const entry of entries) {
      const flaw = sessions.take(entry);
      if (flaw !== "") this.fail(member, `applied index ${entry.index}, which ${flaw},`, "");
      if (entry.kind !== "session") continue;
      expected.push(`opened ${entry.index}`);
      for (const evicted of sessions.evictedBy(entry.index)) expected.push(`evicted ${evicted}`);
    }
    const reported = (this.reported.get(member) ?? []).map(({ change, session }) => `${change} ${session}`);
    this.reported.delete(member);
    if (reported.join() === expected.join()) return;
    this.fail(
      member,
      "has sessions that differ from its log",
      `It reported: ${reported.join(", ") || "nothing"}; the log up to ${entries[entries.length - 1]?.index} implies: ${expected.join(", ") || "nothing"}.`,
    );
  }

  private fail({ node, group }: Member, action: string, explanation: string): void {
    this.failSafety(`${node} ${action} in ${group.group}`, explanation);
  }
}
