import { viewOf } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { sha1 } from "../base/sha1.ts";
import { type Call, type Done, forEachConcurrently, type Task, wait } from "../base/task.ts";
import { kibibyte } from "../base/units.ts";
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
  pageCommitsMax,
  streamCharsMax,
} from "./format.ts";

/** The log's client, as one call uses it. Its requests fail once that call has timed out or is cancelled. */
export interface EventLog {
  /** Appends within a session. Yields the outcome. */
  append(body: Uint8Array): Call<Uint8Array | undefined>;
  /** Is answered only by the program `events`, and only once the log has recorded that name. */
  query(query: EventQuery): Call<CommitPage>;
  /** @param bytes an estimate of the entry's size. */
  get(index: number, bytes?: number): Call<LogEntry>;
}

/** The events of one append. */
export interface Commit<Event = unknown> {
  readonly stream: string;
  /** The stream's version after this commit: the number of its events so far. */
  readonly version: number;
  /** The position in the log, after which `tail` can resume. */
  readonly index: number;
  readonly term: number;
  /** When `append` was called, by the writer's `Date.now()`. Undefined if a client of 0.5 has written it. */
  readonly timeMs: number | undefined;
  readonly events: Event[];
}

/** The commit of an append. */
export interface Appended extends CommitPosition {
  /** Whether an earlier call with the same id had stored it. */
  readonly isRepeat: boolean;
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
/** The entries that a reader requests at once, and yields together. */
const concurrentGetsMax = 32;
const batchBytesMax = 256 * kibibyte;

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
  { id, expectedVersion, timeMs }: Pick<NewAppend, "id" | "expectedVersion"> & { readonly timeMs: number },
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
  const head: Omit<AppendCommand, "events"> = { eventStream: stream, id: digest, expectedVersion, timeMs };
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
  /** The appends that wait for that, in call order. */
  private readonly unconfirmed = new Set<Done<void>>();

  /** Each append asks within its own limits. The first answer releases them all, so that none overtakes another. */
  private confirm(log: EventLog, done: Done<void>): void {
    const { unconfirmed } = this;
    unconfirmed.add(done);
    log.query({ afterIndex: Number.MAX_SAFE_INTEGER })((error) => {
      if (error !== undefined) return void (unconfirmed.delete(done) && done(error, undefined));
      this.isConfirmed = true;
      for (const waiter of unconfirmed) if (unconfirmed.delete(waiter)) waiter(undefined, undefined);
    });
  }

  /** @throws EventFault conflict, id-reused, limit-reached, outcome-unknown; LogError if nothing was stored. */
  *append(log: EventLog, append: NewAppend): Task<Appended> {
    if (!this.isConfirmed) yield* wait<void>((done) => this.confirm(log, done));
    const { outcome, isRetry } = yield* outcomeOf(log, append);
    if ("ok" in outcome) return { version: outcome.ok.version, index: outcome.ok.index, isRepeat: false };
    if (outcome.refused === "duplicate")
      return { ...(yield* repeated(log, append, outcome.first)), isRepeat: !isRetry };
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
function* outcomeOf(
  log: EventLog,
  { id, body }: NewAppend,
): Task<{ outcome: AppendOutcome; isRetry: boolean }> {
  let uncertainty: LogError | undefined;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    try {
      const outcome = yield* wait(log.append(body));
      if (outcome !== undefined)
        return { outcome: JSON.parse(decoder.decode(outcome)), isRetry: attempt > 0 };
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
  const { eventStream: stream, timeMs, events } = command;
  return { stream, version: position.version, index, term, timeMs, events: [...events] };
}

function* commitAt(log: EventLog, position: CommitPosition): Task<Commit> {
  return commitOf(yield* entryAt(log, position), position);
}

function* entryAt(log: EventLog, position: CommitPosition, bytes?: number): Task<LogEntry> {
  try {
    return yield* wait(log.get(position.index, bytes));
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

/** @returns the number of a stream's events. @throws EventFault bad-arguments. */
export function* versionOf(log: EventLog, stream: string): Task<number> {
  checkStream(stream);
  return (yield* wait(log.query({ stream, afterVersion: Number.MAX_SAFE_INTEGER }))).end;
}

export interface ReadRange {
  readonly backwards?: boolean | undefined;
  /** The most commits to return. */
  readonly limit?: number | undefined;
}

interface ListedCommit extends CommitPosition {
  /** An upper limit of its entry's size, if the node has stated one. */
  readonly bytes: number | undefined;
}

/** Reads one stream, as of the first request. */
export class StreamReader {
  private readonly stream: string;
  private readonly backwards: boolean;
  /** The events up to this version are skipped. */
  private readonly afterVersion: number;
  private commitsLeft: number;
  /** The commits with a version above `low`, and up to `high`, have not been listed. `high` is unknown at first. */
  private low: number;
  private high: number | undefined;
  /** The commits that are listed, and not yet fetched, in the order of the read. */
  private listed: readonly ListedCommit[] = [];
  /** The largest entry of the previous batch, for commits without a stated size. The first of those is fetched alone. */
  private entryBytes: number | undefined;
  /** The commit after which the read begins, until it is found in the stream. */
  private unverified: CommitIdentity | undefined;

  /** @param after a version, or a commit. @throws EventFault bad-arguments. */
  constructor(stream: string, after: number | CommitIdentity, { backwards = false, limit }: ReadRange = {}) {
    checkStream(stream);
    check(typeof backwards === "boolean", "backwards must be true or false");
    check(limit === undefined || isVersion(limit), "limit must be a whole number from 0");
    this.stream = stream;
    this.backwards = backwards;
    this.commitsLeft = limit ?? Number.POSITIVE_INFINITY;
    if (typeof after === "object") {
      const { version, index, term } = after;
      check(
        [version, index, term].every(isVersion) && version > 0,
        "after must have the version, index and term of a commit",
      );
      this.unverified = { version, index, term };
    } else check(isVersion(after), "afterVersion must be a whole number from 0");
    this.afterVersion = this.unverified?.version ?? (after as number);
    this.low = this.afterVersion;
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

  private *list(log: EventLog): Task<void> {
    const { stream, backwards, low } = this;
    if (backwards) this.high ??= yield* versionOf(log, stream);
    // Each commit has an event, so this range fits into a page.
    const span = Math.min(this.commitsLeft, pageCommitsMax);
    const afterVersion = backwards ? Math.max(low, (this.high ?? 0) - span) : low;
    const { commits, sizes, end } = yield* wait(log.query({ stream, afterVersion }));
    // An empty result would imply that the caller is up to date, and hide the events up to its version.
    if (end < afterVersion) throw lostVersion(stream, afterVersion, `it ends at version ${end}`);
    const high = this.high ?? end;
    const listed = commits
      .map(({ version, index }, at) => ({ version, index, bytes: sizes?.[at] || undefined }))
      .filter(({ version }) => version <= high);
    this.listed = backwards ? listed.reverse() : listed;
    this.high = backwards ? afterVersion : high;
    if (!backwards) this.low = listed.at(-1)?.version ?? high;
  }

  /** The first listed commit, and those after it that fit into a batch. */
  private nextBatch(): readonly ListedCommit[] {
    let total = 0;
    return this.listed.slice(0, Math.min(concurrentGetsMax, this.commitsLeft)).filter(({ bytes }, at) => {
      total += bytes ?? this.entryBytes ?? batchBytesMax;
      return at === 0 || total <= batchBytesMax;
    });
  }

  /** @returns the next commits; none at the end. @throws EventFault events-lost. */
  *next(log: EventLog): Task<readonly Commit[]> {
    if (this.unverified !== undefined) yield* this.verify(log, this.unverified);
    while (
      this.listed.length === 0 &&
      this.commitsLeft > 0 &&
      this.low < (this.high ?? Number.POSITIVE_INFINITY)
    )
      yield* this.list(log);
    const { afterVersion, entryBytes } = this;
    const wanted = this.nextBatch();
    const commits: Commit[] = [];
    let largest = 1;
    yield* forEachConcurrently([...wanted.entries()], concurrentGetsMax, function* ([at, position]) {
      const entry = yield* entryAt(log, position, position.bytes ?? entryBytes);
      const commit = commitOf(entry, position);
      commit.events.splice(0, afterVersion - (commit.version - commit.events.length));
      commits[at] = commit;
      largest = Math.max(largest, entry.body.length);
    });
    this.entryBytes = largest;
    this.listed = this.listed.slice(wanted.length);
    this.commitsLeft -= wanted.length;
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

  /** Whether `listedCommit` can replace `commitIn` for this entry. */
  hasListed(index: number): boolean {
    return this.listed.length > 0 || index <= (this.listedTo ?? -1);
  }

  /** Call it for each entry, in order. @returns undefined unless the entry is a commit. */
  *commitIn(log: EventLog, entry: LogEntry): Task<Commit | undefined> {
    const afterIndex = this.listedTo ?? entry.index - 1;
    if (!this.hasListed(entry.index)) {
      const { commits, end } = yield* wait(log.query({ afterIndex }));
      this.listed = commits.toReversed();
      this.listedTo = commits.at(-1)?.index ?? Math.max(entry.index, end);
    }
    return this.listedCommit(entry);
  }

  listedCommit(entry: LogEntry): Commit | undefined {
    const next = this.listed.at(-1);
    if (next === undefined || next.index > entry.index) return undefined;
    if (next.index < entry.index) throw lost(next);
    this.listed.pop();
    return commitOf(entry, next);
  }
}
