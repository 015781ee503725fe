import { type DestinationStream, destination, type Logger, pino } from "pino";
import type { Intake, Standing, Trace, TraceEvent } from "../../../core/io/trace.ts";
import { escapeControlsInLines } from "../../platform/process/escape-controls.ts";
import type { LogFile } from "./log-file.ts";

const transferReasons = {
  slow: "this node's disk is far slower than a follower's",
  full: "this node's disk is full",
  "read-only": "this node is read-only",
} as const;

type Level = "debug" | "info" | "warn" | "error";

/** A repeated refusal is logged at most this often, with a count of the suppressed lines. */
const refusalLogIntervalMs = 1_000;
export const peerLogIntervalMs = 10_000;
/** The maximum number of distinct line kinds that the rate limiter tracks. */
const refusalKindsMax = 1_024;

/**
 * Creates a JSON-lines logger. It writes synchronously, so that a crash loses no lines.
 * @param to 2 for standard error, a path, or a writer.
 */
export function makeLogger(level: string, to: number | string | Pick<LogFile, "write">): Logger {
  const base = { pid: process.pid };
  const stream = typeof to === "object" ? to : destinationOf(to);
  // JSON leaves the control characters above U+007E as they are.
  const hooks = { streamWrite: escapeControlsInLines };
  return pino({ level, base, hooks, timestamp: () => `,"time":"${new Date().toISOString()}"` }, stream);
}

/** Lines that cannot be written are buffered up to this size, and then dropped. */
const bufferBytesMax = 1_024 * 1_024;

function destinationOf(to: number | string): DestinationStream {
  // Never block on a pipe whose reader has stalled: the node would stall too, and be deposed.
  const nonBlocking = { maxLength: bufferBytesMax, retryEAGAIN: () => false };
  const stream = destination({ dest: to, sync: true, append: true, mkdir: true, ...nonBlocking });
  // The reader of the log may exit first, which must not crash the node.
  stream.on("error", () => undefined);
  return stream;
}

/**
 * The node's log, derived from trace events. It reports state changes and failures, not individual entries.
 */
export class TraceLog implements Trace {
  readonly detailed = false;
  /** A failed transfer is no warning then: the other nodes may be stopping too. */
  isStopping = false;
  private readonly logger: Logger;
  private readonly rateLimiter = new LogRateLimiter();
  /** By group: the term in which this node is leader but has not committed anything yet. */
  private readonly awaitingFirstCommit = new Map<string, number>();

  constructor(logger: Logger) {
    this.logger = logger;
  }

  emit(event: TraceEvent): void {
    if (event.kind === "commit") return this.committed(event);
    if (event.kind === "role") {
      if (event.role === "leader") this.awaitingFirstCommit.set(event.group, event.term);
      else this.awaitingFirstCommit.delete(event.group);
    }
    const logLine = logLineOf(event, this.isStopping);
    if (logLine === undefined) return;
    const [level, message] = logLine;
    let more: number | undefined = 0;
    if (event.kind === "role") more = this.admitRole(event);
    else if (event.kind === "refuse")
      more = this.rateLimiter.admit(`${event.group} ${event.code} ${event.peer}`, refusalLogIntervalMs);
    else if (event.kind === "timeouts")
      more = this.rateLimiter.admit(`${event.group} timeouts ${event.extension > 0}`, peerLogIntervalMs);
    else if (event.kind === "client")
      more = this.rateLimiter.admit(`${event.group} client ${event.change}`, refusalLogIntervalMs);
    else if (event.kind === "peer" && (event.change === "refused" || event.change === "surplus"))
      more = this.rateLimiter.admit(`${event.group} ${event.peer} ${event.reason}`, peerLogIntervalMs);
    if (more !== undefined) this.logger[level](more === 0 ? event : { ...event, more }, message);
  }

  /** A node without a majority starts a pre-vote several times per second, all in the same term. */
  private admitRole({ group, role, term }: Extract<TraceEvent, { kind: "role" }>): number | undefined {
    const kind = `${group} pre-candidate`;
    if (role === "pre-candidate") return this.rateLimiter.admit(`${kind} ${term}`, peerLogIntervalMs);
    this.rateLimiter.forget(kind);
    return 0;
  }

  /** The first commit of a term completes a leader change: from then on appends are acknowledged. */
  private committed({ node, group, term, index, leader }: Extract<TraceEvent, { kind: "commit" }>): void {
    if (!leader || this.awaitingFirstCommit.get(group) !== term) return;
    this.awaitingFirstCommit.delete(group);
    const line = { kind: "commit", node, group, term, index };
    this.logger.info(line, `leading in term ${term}, with everything up to ${index} committed`);
  }
}

/** Rate-limits log lines by kind, and counts the suppressed ones. */
export class LogRateLimiter {
  private readonly kinds = new Map<string, { since: number; more: number }>();

  /** @returns undefined if the line is suppressed, or else the number suppressed since the last one. */
  admit(kind: string, intervalMs: number): number | undefined {
    const now = performance.now();
    const before = this.kinds.get(kind);
    if (before !== undefined && now - before.since < intervalMs) {
      before.more += 1;
      return undefined;
    }
    if (this.kinds.size >= refusalKindsMax) this.kinds.clear();
    this.kinds.set(kind, { since: now, more: 0 });
    return before?.more ?? 0;
  }

  /** Resets the kinds with this prefix, so that their next line is logged. */
  forget(kinds: string): void {
    for (const kind of this.kinds.keys()) if (kind.startsWith(kinds)) this.kinds.delete(kind);
  }
}

const nodeStateLevels: { readonly [state in Standing]: Level } = {
  member: "info",
  wiped: "warn",
  damaged: "error",
  failed: "error",
};

const intakeLines: { readonly [intake in Intake]: readonly [Level, string] } = {
  open: ["info", "accepting appends again"],
  "read-only": ["warn", "read-only: rejecting appends, and leading only if no writable node can"],
  full: ["warn", "rejecting appends: the disk is full except for the reserve"],
};

/** The level and text of an event's log line; undefined if it is not logged. */
function logLineOf(event: TraceEvent, isStopping: boolean): readonly [Level, string] | undefined {
  switch (event.kind) {
    case "recovered": {
      const recovered = `recovered the log up to ${event.lastIndex} in term ${event.term}`;
      if (event.tornBytes === 0) return ["info", recovered];
      return [
        "warn",
        `${recovered}, and truncated ${event.tornBytes} bytes of an unreadable last write. ` +
          "A crash has torn it before it was acknowledged, or the disk has corrupted it",
      ];
    }
    case "role":
      return ["info", roleMessage(event)];
    case "vote":
      return ["info", `voted for ${event.candidate} in term ${event.term}`];
    case "refuse":
      return ["warn", `refused ${event.peer === "" ? "a client" : event.peer}: ${event.code}`];
    case "transfer":
      return [
        event.change === "failed" && !isStopping ? "warn" : "info",
        `leadership transfer to ${event.to}: ${event.change}${event.reason ? `, because ${transferReasons[event.reason]}` : ""}`,
      ];
    case "gaps":
      if (event.change === "complete") return ["info", "this node has every retained entry again"];
      return event.change === "lost"
        ? [
            "error",
            `no member has some or all of the entries ${event.from} to ${event.to}; see quorumlog status`,
          ]
        : [
            "warn",
            `this node lacks some or all of the entries ${event.from} to ${event.to}; fetching them from its peers`,
          ];
    case "damage":
      return [
        event.change === "mended" ? "info" : "error",
        `records ${event.from} to ${event.to}: ${event.change}`,
      ];
    case "standing":
      // Every node of a new group passes through `wiped`, so no data was lost.
      if (event.standing === "wiped" && event.reason === "adopted")
        return ["info", "joined a new group; waiting for its other nodes before voting"];
      return [nodeStateLevels[event.standing], `node state is now ${event.standing}: ${event.reason}`];
    case "timeouts":
      return event.extension === 0
        ? ["info", "the election timeouts are as configured again"]
        : [
            "info",
            `extended the election timeouts by ${event.extension / 1_000} ms: the network or a CPU is slow`,
          ];
    case "intake":
      return intakeLines[event.intake];
    case "disk":
      return ["error", `disk: ${event.operation} failed with ${event.code}`];
    case "peer":
      if (event.change === "surplus")
        return [
          "warn",
          `closed the oldest connection of ${event.peer || "unidentified peers"}: ${event.reason}`,
        ];
      return [
        event.change === "connected" ? "info" : "warn",
        `peer ${event.peer} ${event.change}: ${event.reason}`,
      ];
    case "client":
      return ["warn", `disconnected the client ${JSON.stringify(event.name)}: ${event.reason}`];
    case "truncate":
      return [
        "warn",
        `truncated uncommitted entries from ${event.from} on, which conflict with the leader's`,
      ];
    case "start":
      return ["info", `the log now begins at entry ${event.first}`];
    case "members":
      return ["info", `the voters are ${event.voters.join(", ")}`];
    case "snapshot":
      return [
        event.change === "given-up" ? "info" : "debug",
        `snapshot up to ${event.index}: ${event.change}`,
      ];
    case "restored":
      return ["info", `installed the leader's snapshot up to ${event.index}`];
    case "session":
      return ["debug", `session ${event.session} ${event.change}`];
    case "fault":
      return ["warn", `${event.fault}: ${event.detail}`];
    default:
      return undefined;
  }
}

function roleMessage(event: Extract<TraceEvent, { kind: "role" }>): string {
  const led = event.leader === "" || event.role === "leader" ? "" : ` of ${event.leader}`;
  return `${event.role}${led} in term ${event.term}: ${event.reason}`;
}

/** Sends one trace to several listeners. */
export function fanOut(traces: readonly Trace[]): Trace {
  return {
    detailed: traces.some((trace) => trace.detailed),
    emit: (event) => {
      for (const trace of traces) trace.emit(event);
    },
  };
}
