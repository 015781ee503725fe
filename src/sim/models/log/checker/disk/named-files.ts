import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { PropertyChecker } from "../base.ts";

/**
 * Every file that a node syncs is still linked. A file that was unlinked, or replaced by a rename, keeps its
 * data only until the process exits. Source: unlink(2), rename(2).
 */
export class NamedFiles extends PropertyChecker {
  readonly name = "synced-files-have-names";
  readonly kinds: readonly TraceKind[] = ["fault"];

  onEvent(event: TraceEvent): void {
    if (event.kind !== "fault" || event.fault !== "nameless-sync") return;
    this.failSafety(
      `${event.node} synced a file that has been unlinked`,
      `It was opened as ${event.detail}; its contents are lost on restart.`,
    );
  }
}
