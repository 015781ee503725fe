import { viewOf } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { sha1 } from "../base/sha1.ts";
import { type Call, forEachConcurrently, type Task, wait } from "../base/task.ts";
import type { LogEntry } from "../commitlog/protocol.ts";
import { refuseOpaque } from "../program/json-limits.ts";
import { EventFault } from "./fault.ts";
import {
  type AppendCommand,
  type AppendOutcome,
  type CommitPage,
  type CommitPosition,
  decodeAppend,
  digestWords,
  type EventQuery,
  isStreamName,
  isVersion,
  streamCharsMax,
} from "./format.ts";

/** The log's client, as one call uses it. Its requests fail once that call has timed out or is cancelled. */
export interface EventLog {
  /** Appends within a session. Yields the outcome. */
  append(body: Uint8Array): Call<Uint8Array | undefined>;
  /** Is answered only by the program `events`, and only once the log has recorded that name. */
  query(query: EventQuery): Call<CommitPage>;
  get(index: number): Call<LogEntry>;
}

/** The events of one append. */
export interface Commit<Event = unknown> {
  readonly stream: string;
  /** The stream's version after this commit: the number of its events so far. */
  readonly version: number;
  /** The position in the log, after which `tail` can resume. */
  readonly index: number;
  readonly term: number;
  readonly events: Event[];
}

/** An append whose arguments were checked, and whose events were copied. */
export interface NewAppend {
  readonly stream: string;
  readonly id: string;
  readonly expectedVersion: number | "any";
  readonly body: Uint8Array;
}

/** The log's client retries each attempt itself, for as long as its session lasts. */
const attemptsMax = 8;
const idCharsMax = 200;
/** Entries that a reader requests at once, which bounds its memory. */
const concurrentGetsMax = 32;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

function check(isValid: boolean, rule: string): void {
  if (!isValid) throw new EventFault("bad-arguments", rule);
}

function checkStream(stream: string): void {
  check(isStreamName(stream), `the stream must be a string of 1 to ${streamCharsMax} characters`);
}

/** @throws EventFault bad-arguments. */
export function newAppend(
  stream: string,
  events: readonly unknown[],
  { id, expectedVersion }: Pick<NewAppend, "id" | "expectedVersion">,
): NewAppend {
  checkStream(stream);
  check(Array.isArray(events) && events.length > 0, "the events must be an array of at least one event");
  check(
    expectedVersion === "any" || isVersion(expectedVersion),
    'expectedVersion must be the number of events in the stream (0 for a new one), or "any"',
  );
  check(
    typeof id === "string" && id.length > 0 && id.length <= idCharsMax,
    `id must be a string of 1 to ${idCharsMax} characters`,
  );
  const hash = viewOf(sha1(encoder.encode(JSON.stringify(id))));
  let digest = "";
  for (let at = 0; at < digestWords; at++)
    digest += hash
      .getUint32(4 * at)
      .toString(16)
      .padStart(8, "0");
  const command: AppendCommand = { eventStream: stream, id: digest, expectedVersion, events };
  try {
    return { stream, id, expectedVersion, body: encoder.encode(JSON.stringify(command, refuseLossy)) };
  } catch (cause) {
    throw new EventFault("bad-arguments", `the events must be JSON: ${String(cause)}`, { cause });
  }
}

/** Refuses the values that JSON would replace with `null` or `{}`. */
function refuseLossy(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const isAbsent = value === undefined || typeof value === "function" || typeof value === "symbol";
  if ((isAbsent && Array.isArray(this)) || (typeof value === "number" && !Number.isFinite(value)))
    throw new TypeError(`${typeof value === "number" ? value : typeof value} would be stored as null`);
  // The replacer receives the result of `toJSON`.
  if (value === null && Object.prototype.toString.call(this[key]) === "[object Date]")
    throw new TypeError("an invalid Date would be stored as null");
  return refuseOpaque(key, value);
}

/** Appends events, for one client. */
export class EventWriter {
  /** Whether the log is known to run the program `events`. Any other log would store an append unchecked. */
  private isConfirmed = false;

  /** @throws EventFault conflict, limit-reached, outcome-unknown; LogError if nothing was stored. */
  *append(log: EventLog, append: NewAppend): Task<CommitPosition> {
    if (!this.isConfirmed) yield* wait(log.query({ afterIndex: Number.MAX_SAFE_INTEGER }));
    this.isConfirmed = true;
    const outcome = yield* outcomeOf(log, append);
    if ("ok" in outcome) return outcome.ok;
    if (outcome.refused === "duplicate") return outcome.first;
    if (outcome.refused === "limit-reached")
      throw new EventFault("limit-reached", `a log holds at most ${outcome.limit}: use another log for more`);
    if (outcome.refused !== "conflict")
      throw new EventFault("bad-arguments", `the entry is ${outcome.refused}`);
    const { actualVersion } = outcome;
    const text = `stream ${JSON.stringify(append.stream)} is at version ${actualVersion}, not ${append.expectedVersion}`;
    throw new EventFault("conflict", text, { actualVersion });
  }
}

/** A session can expire, and an outcome can be evicted. The program then recognizes the append by its id. */
function* outcomeOf(log: EventLog, { id, body }: NewAppend): Task<AppendOutcome> {
  let uncertainty: LogError | undefined;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    try {
      const outcome = yield* wait(log.append(body));
      if (outcome !== undefined) return JSON.parse(decoder.decode(outcome));
      uncertainty = new LogError("outcome-unknown", "the leader runs no program");
      break;
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      if (error.code === "outcome-unknown") uncertainty = error;
      else if (uncertainty === undefined) throw error;
      else break;
    }
  }
  const text = `the events may or may not be stored; to find out, repeat the append with the id ${JSON.stringify(id)}: ${uncertainty?.message}`;
  throw new EventFault("outcome-unknown", text, { id, cause: uncertainty });
}

function lost({ index }: CommitPosition, cause?: unknown): EventFault {
  const text = `the log lacks the commit at index ${index}: it was restored or recovered without that entry`;
  return new EventFault("events-lost", text, { cause });
}

function commitOf({ index, term, body }: LogEntry, position: CommitPosition): Commit {
  const command = decodeAppend(body);
  if (command === undefined) throw lost(position);
  return { stream: command.eventStream, version: position.version, index, term, events: [...command.events] };
}

/** Reads one stream, as of the first request. */
export class StreamReader {
  private readonly stream: string;
  /** The version of the last event that was returned or skipped. */
  private version: number;
  /** The version at which the read ends; undefined before the first request. */
  private lastVersion: number | undefined;
  /** The commits after `version` that are listed, and not yet fetched. */
  private listed: readonly CommitPosition[] = [];

  /** @throws EventFault bad-arguments. */
  constructor(stream: string, afterVersion: number) {
    checkStream(stream);
    check(isVersion(afterVersion), "afterVersion must be a whole number from 0");
    this.stream = stream;
    this.version = afterVersion;
  }

  /** @returns the next commits; none at the end. */
  *next(log: EventLog): Task<readonly Commit[]> {
    const { stream, version: afterVersion } = this;
    if (this.listed.length === 0 && afterVersion < (this.lastVersion ?? Number.POSITIVE_INFINITY)) {
      const { commits, end } = yield* wait(log.query({ stream, afterVersion }));
      const lastVersion = this.lastVersion ?? end;
      this.lastVersion = lastVersion;
      this.listed = commits.filter(({ version }) => version <= lastVersion);
    }
    const wanted = this.listed.slice(0, concurrentGetsMax);
    const commits: Commit[] = [];
    yield* forEachConcurrently([...wanted.entries()], concurrentGetsMax, function* ([at, position]) {
      try {
        const commit = commitOf(yield* wait(log.get(position.index)), position);
        commit.events.splice(0, afterVersion - (commit.version - commit.events.length));
        commits[at] = commit;
      } catch (error) {
        throw error instanceof LogError && error.code === "index-below-start" ? lost(position, error) : error;
      }
    });
    this.listed = this.listed.slice(wanted.length);
    this.version = wanted.at(-1)?.version ?? afterVersion;
    return commits;
  }
}

/**
 * Picks the commits from the entries of a tail. The program lists them, because an entry alone shows neither whether it
 * was refused nor, after `expectedVersion: "any"`, its version.
 */
export class CommitFilter {
  /** Every commit up to this index has been returned, or is in `listed`. Undefined until the first entry. */
  private listedTo: number | undefined;
  /** Descending. */
  private listed: CommitPosition[] = [];

  /** @param isFromStart whether the tail must deliver every commit, although the log may lack its first entries. */
  constructor(isFromStart: boolean) {
    this.listedTo = isFromStart ? -1 : undefined;
  }

  /** Call it for each entry, in order. @returns undefined unless the entry is a commit. */
  *commitIn(log: EventLog, entry: LogEntry): Task<Commit | undefined> {
    const afterIndex = this.listedTo ?? entry.index - 1;
    if (this.listed.length === 0 && entry.index > afterIndex) {
      const { commits, end } = yield* wait(log.query({ afterIndex }));
      this.listed = commits.toReversed();
      this.listedTo = commits.at(-1)?.index ?? Math.max(entry.index, end);
    }
    const next = this.listed.at(-1);
    if (next === undefined || next.index > entry.index) return undefined;
    if (next.index < entry.index) throw lost(next);
    this.listed.pop();
    return commitOf(entry, next);
  }
}
