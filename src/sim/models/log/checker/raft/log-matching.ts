import type { AppendEvent, RecoveredEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { ClusterChecker } from "../base.ts";

/**
 * If two logs hold an entry with the same index and term, they are identical up to it. chainCrc covers
 * everything before an entry, so one comparison per entry, against the first node that appended it, is
 * enough.
 * Source: Raft §5.3, figure 3 "Log Matching".
 */
export class LogMatching extends ClusterChecker {
  readonly name = "log-matching";
  readonly kinds: readonly TraceKind[] = ["append", "recovered"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "append") this.onAppend(event);
    else if (event.kind === "recovered") this.onRecovered(event);
  }

  private onAppend(event: AppendEvent): void {
    const member = this.model.of(event);
    if (!member.appendFits) {
      const last = event.entries[event.entries.length - 1];
      this.failSafety(
        `${event.node} appended entries that do not continue its log`,
        `The entries ${event.entries[0]?.index} to ${last?.index} of ${event.group} were appended when its log ended at ${member.lastIndex}.`,
      );
      return;
    }
    for (const entry of event.entries) {
      const known = member.group.entries.chainCrcAt(entry.index, entry.term);
      if (known === entry.chainCrc) continue;
      this.differs(event, entry.index, entry.term, entry.chainCrc, known);
      return;
    }
  }

  private onRecovered(event: RecoveredEvent): void {
    if (event.lastIndex < 0 || event.standing === "wiped") return;
    const known = this.model.of(event).group.entries.chainCrcAt(event.lastIndex, event.lastTerm);
    if (known === event.chainCrc) return;
    if (known === -1) {
      this.failSafety(
        `${event.node} recovered an entry that no node ever appended`,
        `Its log in ${event.group} ends at index ${event.lastIndex} with term ${event.lastTerm}.`,
      );
      return;
    }
    this.differs(event, event.lastIndex, event.lastTerm, event.chainCrc, known);
  }

  private differs(
    event: AppendEvent | RecoveredEvent,
    index: number,
    term: number,
    chainCrc: number,
    known: number,
  ): void {
    this.failSafety(
      `two logs of ${event.group} hold index ${index} in term ${term} and differ there or before`,
      `${event.node} ${event.kind === "append" ? "appended" : "recovered"} it with chainCrc ${hex(chainCrc)}, the first node that had it with ${hex(known)}.`,
    );
  }
}

function hex(crc: number): string {
  return crc.toString(16).padStart(8, "0");
}
