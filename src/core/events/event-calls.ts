import { viewOf } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { sha1 } from "../base/sha1.ts";
import { type Call, forEachConcurrently, type Task, wait } from "../base/task.ts";
import type { LogEntry } from "../commitlog/protocol.ts";
import { jsonText, NotJson } from "../program/json-value.ts";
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
  const head: Omit<AppendCommand, "events"> = { eventStream: stream, id: digest, expectedVersion };
  const body = encoder.encode(`${JSON.stringify(head).slice(0, -1)},"events":${eventsText(events)}}`);
  return { stream, id, expectedVersion, body };
}

function eventsText(events: readonly unknown[]): string {
  try {
    return jsonText(events);
  } catch (cause) {
    const why = cause instanceof NotJson ? cause.describe("events") : String(cause);
    throw new EventFault("bad-arguments", `the events must be JSON: ${why}`, { cause });
  }
}

/** Appends events, for one client. */
export class EventWriter {
  /** Whether the log is known to run the program `events`. Any other log would store an append unchecked. */
  private isConfirmed = false;

  /** @throws EventFault conflict, id-reused, limit-reached, outcome-unknown; LogError if nothing was stored. */
  *append(log: EventLog, append: NewAppend): Task<CommitPosition> {
    if (!this.isConfirmed) yield* wait(log.query({ afterIndex: Number.MAX_SAFE_INTEGER }));
    this.isConfirmed = true;
    const outcome = yield* outcomeOf(log, append);
    if ("ok" in outcome) return outcome.ok;
    if (outcome.refused === "duplicate") return yield* repeated(log, append, outcome.first);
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
  throw unknownOutcome(id, uncertainty);
}

function unknownOutcome(id: string, cause: LogError | undefined): EventFault {
  const text = `the events may or may not be stored; to find out, repeat the append with the id ${JSON.stringify(id)}: ${cause?.message}`;
  return new EventFault("outcome-unknown", text, { id, cause });
}

/**
 * The stream has a commit with the append's id. The program keeps no events, so they are compared here, which also works
 * for the commits of every earlier release.
 */
function* repeated(
  log: EventLog,
  { stream, id, body }: NewAppend,
  first: CommitPosition,
): Task<CommitPosition> {
  let stored: Commit;
  try {
    stored = yield* commitAt(log, first);
  } catch (error) {
    throw error instanceof LogError ? unknownOutcome(id, error) : error;
  }
  if (isSameJson(stored.events, decodeAppend(body)?.events)) return first;
  const text = `stream ${JSON.stringify(stream)} already has other events with the id ${JSON.stringify(id)}, at version ${first.version}. Nothing was stored: give each append its own id`;
  throw new EventFault("id-reused", text, { id, stored: first });
}

/** The order of an object's fields does not matter. */
function isSameJson(a: unknown, b: unknown): boolean {
  const pairs = [[a, b]];
  for (const [x, y] of pairs) {
    if (x === y) continue;
    if (typeof x !== "object" || typeof y !== "object" || x === null || y === null) return false;
    if (Array.isArray(x) !== Array.isArray(y) || Object.keys(x).length !== Object.keys(y).length)
      return false;
    for (const [key, value] of Object.entries(x)) {
      if (!Object.hasOwn(y, key)) return false;
      pairs.push([value, (y as Record<string, unknown>)[key]]);
    }
  }
  return true;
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

function* commitAt(log: EventLog, position: CommitPosition): Task<Commit> {
  try {
    return commitOf(yield* wait(log.get(position.index)), position);
  } catch (error) {
    throw error instanceof LogError && error.code === "index-below-start" ? lost(position, error) : error;
  }
}

/** Identifies a commit, also after a restore has reused its version and index. */
export type CommitIdentity = Pick<Commit, "version" | "index" | "term">;

function lostVersion(stream: string, version: number, why: string): EventFault {
  const text = `cannot read stream ${JSON.stringify(stream)} after version ${version}: ${why}. If the log was restored, discard what was derived from the lost events, and read from the start`;
  return new EventFault("events-lost", text);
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
  /** The commit after which the read begins, until it is found in the stream. */
  private unverified: CommitIdentity | undefined;

  /** @param after a version, or a commit. @throws EventFault bad-arguments. */
  constructor(stream: string, after: number | CommitIdentity) {
    checkStream(stream);
    this.stream = stream;
    if (typeof after === "object") {
      const { version, index, term } = after;
      check(
        [version, index, term].every(isVersion) && version > 0,
        "after must have the version, index and term of a commit",
      );
      this.unverified = { version, index, term };
    } else check(isVersion(after), "afterVersion must be a whole number from 0");
    this.version = this.unverified?.version ?? (after as number);
  }

  private *verify(log: EventLog, { version, index, term }: CommitIdentity): Task<void> {
    const { stream } = this;
    const { commits, end } = yield* wait(log.query({ stream, afterVersion: version - 1 }));
    const [found] = commits;
    if (found === undefined) throw lostVersion(stream, version, `it ends at version ${end}`);
    if (found.version !== version || found.index !== index || (yield* commitAt(log, found)).term !== term)
      throw lostVersion(stream, version, "it has another commit there");
    this.unverified = undefined;
  }

  /** @returns the next commits; none at the end. @throws EventFault events-lost. */
  *next(log: EventLog): Task<readonly Commit[]> {
    const { stream, version: afterVersion } = this;
    if (this.unverified !== undefined) yield* this.verify(log, this.unverified);
    if (this.listed.length === 0 && afterVersion < (this.lastVersion ?? Number.POSITIVE_INFINITY)) {
      const { commits, end } = yield* wait(log.query({ stream, afterVersion }));
      // An empty result would imply that the caller is up to date, and hide the events up to its version.
      if (end < afterVersion) throw lostVersion(stream, afterVersion, `it ends at version ${end}`);
      const lastVersion = this.lastVersion ?? end;
      this.lastVersion = lastVersion;
      this.listed = commits.filter(({ version }) => version <= lastVersion);
    }
    const wanted = this.listed.slice(0, concurrentGetsMax);
    const commits: Commit[] = [];
    yield* forEachConcurrently([...wanted.entries()], concurrentGetsMax, function* ([at, position]) {
      const commit = yield* commitAt(log, position);
      commit.events.splice(0, afterVersion - (commit.version - commit.events.length));
      commits[at] = commit;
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
