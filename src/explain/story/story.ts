import type { Micros } from "../../core/base/units.ts";
import type { ServiceEvent, TraceEvent } from "../../core/io/trace.ts";
import type { History } from "../../sim/engine/history.ts";
import type { RunResult, RunViolation } from "../../sim/engine/scenario.ts";
import type { TimedTraceEvent } from "../../sim/world/trace-sink.ts";
import { causesOf } from "./causes.ts";
import { failureLines, shortFailureLines } from "./failure.ts";
import { faultSummary } from "./fault-summary.ts";
import { isReported } from "./fault-text.ts";
import { focusOf } from "./focus.ts";
import { count, timeHead, together, took, wrapped } from "./lines.ts";
import { RecentEvents } from "./recent-events.ts";
import { RunTimeline } from "./run-timeline.ts";
import { type Moment, sentencesOf } from "./sentences.ts";
import { lengthOf, longerThan, type Stall, stallAt, stallMin, stallsOf } from "./stalls.ts";
import { type Steps, stepsOf } from "./steps.ts";
import { timelineLines } from "./timeline.ts";

/**
 * A report of up to this many lines lists every event. A longer one shows a timeline and the longest stalls.
 */
const momentLinesMax = 22;
/** The line budgets for the longest stalls, and for the list of the others. */
const longestLinesMax = 15;
const othersLinesMax = 3;
/** Every new cluster begins with these state changes. */
const adopting = /adopted/;

/** The faults and the stalls of a whole run. */
export interface RunSummary {
  readonly faults: string;
  /** The sentence that introduces the stalls. Undefined if no appends are recorded. */
  readonly stalled: string | undefined;
  readonly stalls: readonly (Stall & { readonly why: string })[];
}

/** Listens to a run and reports it on one screen: leaders, faults, and how long appends stalled. */
export class Story {
  private readonly moments: Moment[] = [];
  readonly course: RunTimeline = new RunTimeline();
  private readonly recent: RecentEvents;
  /** Replaces addresses by the names of their machines. */
  withNames: (text: string) => string = (text) => text;

  /**
   * @param small whether to also report the faults of single frames and disk operations, for a run that has
   * few.
   */
  constructor(small = false) {
    this.recent = new RecentEvents(small);
  }

  /** The last events of the run, for the HTML report. */
  get remembered(): readonly Moment[] {
    return this.recent.moments;
  }

  listen({ at, event }: TimedTraceEvent): void {
    this.recent.listen(at, event.kind === "service" ? this.named(event) : event);
    this.course.listen(at, event);
    if (event.kind !== "fault" && event.kind !== "role" && event.kind !== "transfer" && !isRare(event))
      return;
    if (event.kind === "fault" && !isReported(event)) return;
    // Campaigns and votes add nothing once the elected leader is shown.
    if (event.kind === "role" && event.role !== "leader" && event.reason !== "check-quorum") return;
    if (event.kind === "transfer" && (event.change === "sent" || event.change === "done")) return;
    this.moments.push({ at, event });
  }

  private named(event: ServiceEvent): ServiceEvent {
    const values = Object.entries(event.values ?? {}).map(([name, value]) => [
      name,
      typeof value === "string" ? this.withNames(value) : value,
    ]);
    return { ...event, about: event.about.map(this.withNames), values: Object.fromEntries(values) };
  }

  /** The report of a run that ended with a violation. */
  failure(violation: RunViolation, histories: readonly History[]): string[] {
    return failureLines(violation, this.recent.moments, histories);
  }

  /** The same for a shrunk run. */
  shortFailure(
    violation: RunViolation,
    options: { readonly histories: readonly History[]; readonly needed: number },
  ): string[] {
    return shortFailureLines(violation, this.recent.moments, options);
  }

  steps(violation: RunViolation): Steps {
    const { moments } = this.recent;
    return stepsOf(moments, focusOf(violation, moments));
  }

  lines({ nodes, simulatedMicros }: RunResult, histories: readonly History[]): string[] {
    const stalls = histories.flatMap((history) => stallsOf(history, simulatedMicros));
    const groups = [...new Set(this.course.leaderships.map(({ group }) => group))].sort();
    const described = this.momentLines(stalls, groups.length > 1);
    if (described.length <= momentLinesMax) return described;
    const faultLines = wrapped("Faults: ", faultSummary(this.moments) || "none");
    // A service without a Raft group has no leaders to show.
    if (groups.length === 0) return faultLines;
    const long = longerThan(stalls, stallMin).sort((a, b) => a.from - b.from);
    const groupsWithHistory = withAppends(histories).map(({ group }) => group);
    return [
      ...timelineLines({
        course: this.course,
        stalls: long,
        groups,
        groupsWithHistory,
        nodes,
        until: simulatedMicros,
      }),
      "",
      ...faultLines,
      ...(groupsWithHistory.length === 0
        ? []
        : ["", ...this.stallLines(long, { nodes, several: groups.length > 1 })]),
    ];
  }

  /** The summary that `lines` gives of a long run, with the cause of every stall. */
  summary({ nodes, simulatedMicros }: RunResult, histories: readonly History[]): RunSummary {
    const all = histories.flatMap((history) => stallsOf(history, simulatedMicros));
    const long = longerThan(all, stallMin).sort((a, b) => a.from - b.from);
    return {
      faults: faultSummary(this.moments) || "none",
      stalled: withAppends(histories).length === 0 ? undefined : stalledText(long),
      stalls: long.map((stall) => ({
        ...stall,
        why: causesOf(stall, this.moments, { course: this.course, nodes }),
      })),
    };
  }

  /** One line per event. Identical faults at the same instant share one. */
  private momentLines(stalls: readonly Stall[], several: boolean): string[] {
    return sentencesOf(this.moments, several).flatMap(({ at, event, text }) => {
      let described = text;
      if (event.kind === "fault" && event.fault === "crash" && this.hasLed(event.node, at))
        described = described.replace(event.node, `${event.node}, the leader,`);
      else if (event.kind === "role" && event.role === "leader")
        described += this.waitText(event.group, at, stalls);
      return wrapped(timeHead(at), described);
    });
  }

  private hasLed(node: string, at: Micros): boolean {
    return this.course.leaderships.some((leadership) => leadership.node === node && leadership.to === at);
  }

  /** How long appends stalled around an election. Reported with the last election of the stall. */
  private waitText(group: string, at: Micros, stalls: readonly Stall[]): string {
    const stall = stallAt(stalls, group, at);
    const again = this.course.leaderships.some(
      (leadership) =>
        leadership.group === group && leadership.from > at && leadership.from < (stall?.to ?? 0),
    );
    if (again || at < (stalls[0]?.from ?? at + 1)) return "";
    return stall === undefined ? "; no append waited" : `; appends stalled for ${took(lengthOf(stall))}`;
  }

  private stallLines(
    long: readonly Stall[],
    { nodes, several }: { readonly nodes: number; readonly several: boolean },
  ): string[] {
    if (long.length === 0) return [stalledText(long)];
    const blocks = new Map<Stall, string[]>();
    let remaining = longestLinesMax;
    for (const stall of [...long].sort((a, b) => lengthOf(b) - lengthOf(a))) {
      const why = causesOf(stall, this.moments, { course: this.course, nodes });
      const where = several ? `${stall.group}: ` : "";
      const block = wrapped(
        `${timeHead(stall.from)}${took(lengthOf(stall)).padStart(7)}  `,
        `${where}${why}`,
      );
      if (block.length > remaining) break;
      remaining -= block.length;
      blocks.set(stall, block);
    }
    const others = long.filter((stall) => !blocks.has(stall));
    return [
      stalledText(long),
      ...long.flatMap((stall) => blocks.get(stall) ?? []),
      ...(others.length === 0 ? [] : shorterLines(others)),
    ];
  }
}

/** The clients of a service keep no history of appends, so their stalls are unknown. */
const withAppends = (histories: readonly History[]): readonly History[] =>
  histories.filter(({ operations }) => operations.some(({ kind }) => kind === "append"));

function stalledText(long: readonly Stall[]): string {
  if (long.length === 0) return "Appends never stalled for 0.1 s or more.";
  const total = long.reduce((sum, stall) => sum + lengthOf(stall), 0);
  return `Appends stalled ${count(long.length, "time")}, ${took(total)} in total:`;
}

/** The shorter stalls, without their causes. If there are too many, the shortest are only counted. */
function shorterLines(others: readonly Stall[]): string[] {
  const byLength = [...others].sort((a, b) => lengthOf(b) - lengthOf(a));
  for (let kept = others.length; ; kept--) {
    const named = new Set(byLength.slice(0, kept));
    const items = others
      .filter((stall) => named.has(stall))
      .map((stall) => together(`${took(lengthOf(stall))} at ${(stall.from / 1e6).toFixed(1)} s`));
    if (kept < others.length) items.push(together(`and ${others.length - kept} shorter ones`));
    const lines = wrapped("  also ", items.join(", "));
    if (lines.length <= othersLinesMax || kept === 0) return lines;
  }
}

function isRare(event: TraceEvent): boolean {
  return (
    event.kind === "damage" ||
    event.kind === "gaps" ||
    (event.kind === "standing" && !adopting.test(event.reason))
  );
}
