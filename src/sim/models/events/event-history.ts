import type { Commit } from "../../../core/events/event-calls.ts";
import type { CommitPosition } from "../../../core/events/format.ts";
import type { Report } from "../../engine/checker.ts";

/** An append, whose first event is unique. */
export interface Attempt {
  readonly stream: string;
  readonly events: readonly string[];
  readonly expectedVersion: number | "any";
  /** The result that its client received; undefined while it may or may not be stored. */
  result?: CommitPosition | "not stored";
}

/** Checks what clients observe of events, against each other and against one projection of the whole log. */
export class EventHistory {
  /** The commits that the projection has received. */
  readonly projected: Commit[] = [];
  private readonly report: Report;
  private readonly attempts = new Map<unknown, Attempt>();
  private readonly projectedByEvent = new Map<unknown, Commit>();
  private readonly projectedVersions = new Map<string, number>();
  /** The highest version of each stream that any client has received. */
  private readonly versions = new Map<string, number>();

  constructor(report: Report) {
    this.report = report;
  }

  knownVersion(stream: string): number {
    return this.versions.get(stream) ?? 0;
  }

  observed(stream: string, version: number): void {
    this.versions.set(stream, Math.max(version, this.knownVersion(stream)));
  }

  began(attempt: Attempt): void {
    this.attempts.set(attempt.events[0], attempt);
  }

  project(commit: Commit): void {
    const { stream, version, events, index } = commit;
    const before = this.projectedVersions.get(stream) ?? 0;
    const attempt = this.attempts.get(events[0]);
    if (version !== before + events.length)
      this.fail(
        "event-versions",
        `${stream} goes from version ${before} to ${version} with ${events.length} events`,
      );
    if (this.projectedByEvent.has(events[0]))
      this.fail("events-once", `an append is stored again at ${index}`);
    if (attempt?.stream !== stream || attempt.events.join() !== events.join())
      this.fail("events-once", `no client appended the commit at ${index}`);
    else if (attempt.expectedVersion !== "any" && attempt.expectedVersion !== before)
      this.fail(
        "event-versions",
        `an append expected version ${attempt.expectedVersion} of ${stream}, and follows ${before}`,
      );
    this.projected.push(commit);
    this.projectedByEvent.set(events[0], commit);
    this.projectedVersions.set(stream, version);
    this.observed(stream, version);
  }

  /** @param known the stream's known version when the read began. */
  read(stream: string, afterVersion: number, known: number, commits: readonly Commit[]): void {
    let version = afterVersion;
    for (const commit of commits) {
      version += commit.events.length;
      if (commit.version !== version)
        this.fail(
          "event-versions",
          `a read of ${stream} has version ${commit.version} in place of ${version}`,
        );
    }
    if (version < known)
      this.fail(
        "linearizable-queries",
        `a read of ${stream} ends at version ${version}, after a client saw ${known}`,
      );
    this.observed(stream, version);
  }

  /**
   * Call it once the projection has reached the end of the log.
   * @param state a final read of each stream.
   * @param applied the indexes that a reader of the log received as not refused.
   */
  checkEnd(state: ReadonlyMap<string, readonly Commit[]>, applied: readonly number[]): void {
    for (const [event, { stream, result }] of this.attempts) {
      const stored = this.projectedByEvent.get(event);
      if (result === "not stored" && stored !== undefined)
        this.fail("events-once", `an append to ${stream} was refused, but is stored at ${stored.index}`);
      if (typeof result === "object" && (stored?.index !== result.index || stored.version !== result.version))
        this.fail("events-once", `the append acknowledged at ${result.index} is not in the projection there`);
    }
    for (const [stream, commits] of state)
      if (JSON.stringify(commits) !== JSON.stringify(this.projected.filter((one) => one.stream === stream)))
        this.fail("projection-equals-state", `the projection of ${stream} differs from a read of it`);
    if (applied.join() !== this.projected.map(({ index }) => index).join())
      this.fail(
        "projection-equals-state",
        "the entries that are reported as not refused are not the commits",
      );
  }

  fail(checker: string, message: string): void {
    this.report.fail({ checker, kind: "safety", message, explanation: "" });
  }
}
