import type { TraceEvent } from "../../core/io/trace.ts";

/** A node's state according to the trace. */
export interface NodeState {
  readonly role: string;
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly end: number;
}

/** The label of each field, in display order. */
export const stateNames: { readonly [part in keyof NodeState]: string } = {
  role: "role",
  term: "term",
  vote: "vote",
  commit: "committed up to",
  end: "log ends at",
};

const unknown: NodeState = { role: "down", term: 0, vote: "", commit: -1, end: -1 };

/** Tracks the state of one group's nodes through a run. */
export class NodeStateHistory {
  private readonly states = new Map<string, NodeState>();
  private readonly group: string | undefined;

  constructor(group?: string) {
    this.group = group;
  }

  of(node: string): NodeState {
    return this.states.get(node) ?? unknown;
  }

  /** @returns what the event changed on its node: `term 2 → 3`. */
  listen(event: TraceEvent): readonly string[] {
    const { node } = event;
    if (node === "" || (event.kind !== "fault" && this.group !== undefined && event.group !== this.group))
      return [];
    const before = this.of(node);
    const after = { ...before, ...changeOf(event, before) };
    this.states.set(node, after);
    const parts = Object.keys(stateNames) as (keyof NodeState)[];
    return parts
      .filter((part) => before[part] !== after[part])
      .map((part) => `${stateNames[part]} ${shown(before[part])} → ${shown(after[part])}`);
  }
}

/** Formats a value for display. */
export function shown(value: string | number): string {
  return value === "" || value === -1 ? "none" : String(value);
}

function changeOf(event: TraceEvent, { end, commit }: NodeState): Partial<NodeState> {
  switch (event.kind) {
    case "recovered":
      return { role: "follower", term: event.term, vote: event.votedFor, end: event.lastIndex, commit: -1 };
    case "role":
      return { role: event.role, term: event.term };
    case "hard-state":
      return { term: event.term, vote: event.votedFor };
    case "vote":
      return { vote: event.candidate };
    case "append":
      return { end: event.entries.at(-1)?.index ?? end };
    case "truncate":
      return { end: event.from - 1 };
    case "restored":
      return { end: event.replaced ? event.index : end };
    case "commit":
      return { commit: Math.max(commit, event.index) };
    case "fault":
      return event.fault === "crash" ? { role: "down" } : {};
    default:
      return {};
  }
}
