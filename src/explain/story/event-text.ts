import type {
  CommitEvent,
  RecoveredEvent,
  RoleEvent,
  ServiceEvent,
  StandingEvent,
  TraceEvent,
  TransferEvent,
} from "../../core/io/trace.ts";

/** Describes what a node does. Faults are described separately. Empty for events that explain nothing. */
export function eventText(event: TraceEvent): string {
  switch (event.kind) {
    case "recovered":
      return recoveredText(event);
    case "role":
      return roleText(event);
    case "vote":
      return `${event.node} votes for ${event.candidate === event.node ? "itself" : event.candidate} in term ${event.term}`;
    case "vote-refused": {
      const why = event.why === "log" ? ": its own log is more up to date" : "";
      return `${event.node} denies ${event.candidate} its vote in term ${event.term}${why}`;
    }
    case "hard-state":
      return `${event.node} has saved term ${event.term}${event.votedFor === "" ? "" : ` and its vote for ${event.votedFor}`}`;
    case "append":
      return `${event.node} appends ${entriesText(event.entries)}`;
    case "apply":
      return `${event.node} applies ${entriesText(event.entries)}`;
    case "truncate":
      return `${event.node} truncates its log from entry ${event.from}`;
    case "sync":
      return `${event.node} has synced its log up to entry ${event.index}`;
    case "match":
      return `${event.node} acknowledges the leader's log up to entry ${event.index}`;
    case "commit":
      return commitText(event);
    case "transfer":
      return transferText(event);
    case "standing":
      return nodeStateText(event);
    default:
      return rareText(event);
  }
}

function rareText(event: TraceEvent): string {
  switch (event.kind) {
    case "gaps":
      if (event.change === "complete") return `${event.node} has every retained entry again`;
      return `${event.node} lacks ${spanText(event.from, event.to)}${event.change === "lost" ? ", like all members" : ""}`;
    case "damage":
      return `${event.node} ${corruptionVerbs[event.change]} corrupt ${spanText(event.from, event.to)}`;
    case "timeouts":
      return `${event.node} extends its election timeouts by ${event.extension / 1_000} ms`;
    case "intake":
      return event.intake === "open"
        ? `${event.node} accepts appends`
        : `${event.node} rejects appends: it is ${event.intake}`;
    case "read-arrived":
      return `${event.node} receives a read from a client`;
    case "read":
      return `${event.node} confirms a read at entry ${event.index}`;
    case "reads-aborted":
      return `${event.node} steps down before it has confirmed ${event.count} reads`;
    case "session":
      return event.change === "opened"
        ? `${event.node} opens session ${event.session}`
        : `${event.node} evicts session ${event.session}, the least recently used`;
    case "duplicate":
      return `${event.node} responds to a retried append with entry ${event.index}`;
    case "disk":
      return `${event.node} cannot ${event.operation}: ${event.code}`;
    case "service":
      return serviceText(event);
    default:
      return "";
  }
}

const corruptionVerbs = { found: "finds", mended: "repairs", cut: "truncates" } as const;

/** `reader0 fences ledger 7 (bookie: bookie2, last entry: 14)`. */
function serviceText({ node, action, about, values = {} }: ServiceEvent): string {
  const labelled = Object.entries(values).map(([name, value]) => `${name}: ${value}`);
  return `${node} ${action} ${about[0] ?? ""}${labelled.length === 0 ? "" : ` (${labelled.join(", ")})`}`;
}

function recoveredText({ node, term, votedFor, lastIndex, lastTerm }: RecoveredEvent): string {
  const vote = votedFor === "" ? "no vote" : `a vote for ${votedFor}`;
  const log = lastIndex < 0 ? "an empty log" : `a log up to entry ${lastIndex} of term ${lastTerm}`;
  return `${node} recovers term ${term}, ${vote} and ${log}`;
}

function roleText({ node, role, term, leader, reason }: RoleEvent): string {
  if (role === "leader") return `${node} leads, in term ${term}`;
  if (role === "candidate") return `${node} campaigns in term ${term}`;
  if (role === "pre-candidate") return `${node} starts a pre-vote`;
  if (reason === "check-quorum") return `${node} loses its quorum and steps down`;
  return leader === ""
    ? `${node} is in term ${term}, without a leader`
    : `${node} follows ${leader} in term ${term}`;
}

function commitText({ node, index, leader, term }: CommitEvent): string {
  return leader
    ? `${node} commits up to entry ${index}, as the leader of term ${term}`
    : `${node} learns that everything up to entry ${index} is committed`;
}

function transferText({ node, to, change }: TransferEvent): string {
  if (change === "begun") return `${node} begins to transfer leadership to ${to}`;
  if (change === "sent") return `${node} asks ${to} to campaign`;
  return change === "done"
    ? `${node} has transferred leadership to ${to}`
    : `${node} fails to transfer leadership to ${to}`;
}

function nodeStateText({ node, standing, reason }: StandingEvent): string {
  return standing === "member" ? `${node} is a full member again` : `${node} is ${standing}: ${reason}`;
}

function entriesText(entries: readonly { readonly index: number; readonly term: number }[]): string {
  const [first, last] = [entries[0], entries.at(-1)];
  if (first === undefined || last === undefined) return "nothing";
  const of = first.term === last.term ? `of term ${last.term}` : `of terms ${first.term} to ${last.term}`;
  return `${spanText(first.index, last.index)} ${of}`;
}

/** `entry 4`, `entries 4 to 9`. */
export function spanText(from: number, to: number): string {
  return from === to ? `entry ${from}` : `entries ${from} to ${to}`;
}
