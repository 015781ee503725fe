/** The requests and transactions of a run, and which of them overlap. */
import type { Micros } from "../core/base/units.ts";
import type { Step } from "./steps.ts";

/** A request, a transaction, or a statement outside of one. */
export interface Span {
  readonly kind: "request" | "transaction" | "statement";
  /** The database connection, or the host that sent the request. */
  readonly sender: string;
  readonly receiver: string;
  readonly from: Micros;
  until: Micros;
  readonly steps: Step[];
}

const begins = /^(begin|start transaction|multi$)/i;
const ends =
  /(^|; *)(commit|end|abort|rollback(?!.* to )|exec$|discard$|prepare transaction|\(end of)[^;]*;?$/i;

export class Spans {
  /** In the order of their starts. */
  readonly all: Span[] = [];
  private readonly byStep = new Map<Step, Span>();
  /** Of each span that overlaps another, the group that it is part of. */
  private readonly groups = new Map<Span, readonly Span[]>();

  constructor(steps: readonly Step[]) {
    const open = new Map<string, Span>();
    for (const step of steps) {
      const { event, at } = step;
      if (event.kind !== "http" && event.kind !== "statement") continue;
      const [sender, text] = event.kind === "http" ? [event.host, ""] : [event.connection, event.text];
      const link = `${event.kind} ${sender} ${event.to}`;
      const isBegin = begins.test(text);
      let span = isBegin ? undefined : open.get(link);
      if (span === undefined) {
        const kind = event.kind === "http" ? "request" : isBegin ? "transaction" : "statement";
        span = { kind, sender, receiver: event.to, from: at, until: at, steps: [] };
        this.all.push(span);
      }
      if (span.kind === "transaction" && !ends.test(text)) open.set(link, span);
      else open.delete(link);
      span.until = event.end?.at ?? (event.kind === "http" ? event.response?.at : undefined) ?? at + 1;
      span.steps.push(step);
      this.byStep.set(step, span);
    }
    for (const group of overlappingGroups(this.all)) for (const span of group) this.groups.set(span, group);
  }

  of(step: Step): Span | undefined {
    return this.byStep.get(step);
  }

  /** The spans with the same receiver that overlap this one. */
  overlapping(span: Span): Span[] {
    return (this.groups.get(span) ?? []).filter(
      (other) => other !== span && other.from < span.until && span.from < other.until,
    );
  }

  /** The requests and statements that were sent while any spans overlapped. */
  concurrentSteps(steps: readonly Step[]): Set<Step> {
    const concurrent = new Set<Step>();
    let until = Number.NEGATIVE_INFINITY;
    for (const step of steps) {
      const span = this.of(step);
      if (span === undefined) continue;
      if (this.groups.has(span)) until = Math.max(until, span.until);
      if (step.at <= until) concurrent.add(step);
    }
    return concurrent;
  }
}

/** Groups of two or more, joined by overlaps at one receiver. @param spans in the order of their starts. */
export function overlappingGroups(spans: readonly Span[]): Span[][] {
  const groups: Span[][] = [];
  const latest = new Map<string, { readonly spans: Span[]; until: Micros }>();
  for (const span of spans) {
    const group = latest.get(span.receiver);
    if (group === undefined || span.from >= group.until)
      latest.set(span.receiver, { spans: [span], until: span.until });
    else {
      if (group.spans.push(span) === 2) groups.push(group.spans);
      group.until = Math.max(group.until, span.until);
    }
  }
  return groups;
}
