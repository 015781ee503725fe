import type { Entry } from "../../core/base/entry.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import { isReported } from "./fault-text.ts";
import type { Moment } from "./sentences.ts";
import { isSmall } from "./small-faults.ts";

/** At least this many events are kept, and at most twice as many: enough for a run of several minutes. */
const keptMin = 200_000;
/** These are frequent and explain nothing. */
const ignoredKinds: ReadonlySet<TraceKind> = new Set(["backlog", "peer", "client", "refuse"]);
const noBytes = new Uint8Array(0);

/** The last events of a run, kept to explain how it ended. */
export class RecentEvents {
  private older: Moment[] = [];
  private newer: Moment[] = [];
  private readonly small: boolean;

  /** @param small whether to also keep the faults of single frames and disk operations. */
  constructor(small = false) {
    this.small = small;
  }

  listen(at: number, event: TraceEvent): void {
    if (ignoredKinds.has(event.kind)) return;
    if (event.kind === "fault" && !isReported(event) && !(this.small && isSmall(event))) return;
    if (this.newer.length >= keptMin) {
      this.older = this.newer;
      this.newer = [];
    }
    this.newer.push({ at, event: withoutBytes(event) });
  }

  get moments(): readonly Moment[] {
    return [...this.older, ...this.newer];
  }
}

/** Keeps only the first and the last entry, without their bytes, to save memory. */
function withoutBytes(event: TraceEvent): TraceEvent {
  if (event.kind !== "append" && event.kind !== "apply") return event;
  const [first, last] = [event.entries[0], event.entries.at(-1)];
  const ends = first === undefined || last === undefined || first === last ? [first] : [first, last];
  const entries = ends.filter((entry): entry is Entry => entry !== undefined);
  return { ...event, entries: entries.map((entry) => ({ ...entry, block: noBytes, offset: 0 })) };
}
