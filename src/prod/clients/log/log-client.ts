// Declares `Symbol.asyncDispose` for programs that compile against an older library.
/// <reference lib="esnext.disposable" preserve="true" />

import { LogError } from "../../../core/base/errors.ts";
import type { Done } from "../../../core/base/task.ts";
import { type Micros, mebibyte } from "../../../core/base/units.ts";
import type {
  AppendResult,
  CancelHandle,
  Client,
  ReadOptions,
  TailEvents,
  TailHandle,
} from "../../../core/client/client.ts";
import type { TailPlan } from "../../../core/client/client-event.ts";
import { lostPosition } from "../../../core/client/tailer.ts";
import type { MemberStatus, NodeStatus, LogEntry as WireEntry } from "../../../core/commitlog/protocol.ts";
import { jsonOutcome } from "../../../core/program/json-outcome.ts";
import type { MembersChange } from "../../../core/raft/members.ts";
import type { SystemClock } from "../../platform/ports/clock.ts";
import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { type AppendResults, appendAll, appendedAt, type EntrySource } from "../common/append-all.ts";
import {
  checkedAfter,
  checkedIndex,
  checkedMember,
  checkedNode,
  checkedObject,
  checkedSignal,
  checkedSource,
  checkedSwitch,
  checkedTimeoutMs,
  checkKeys,
  copyOptions,
  EntryCopies,
  isNamedStart,
} from "../common/client-input.ts";
import {
  type Appended,
  type CallOptions,
  defaultTimeoutMs,
  type GetOptions,
  type LogClientOptions,
  type LogEntry,
  optionNames,
  type QueryOptions,
  type TailOptions,
} from "../common/client-options.ts";
import { PacedPieces } from "../common/paced-pieces.ts";
import type { Reachability } from "../common/reachability.ts";
import { TailIterator, withPromptClose } from "../common/tail-iterator.ts";
import { type ClientHost, connectClient } from "./connect-client.ts";
import { checkedQuery, checkedWait } from "./query-input.ts";

/** Limits on the appends that wait in one client or are in flight. */
const pendingAppendsMax = 262_144;
const pendingBytesMax = 262 * mebibyte;

/** The key of `ReadOptions.measuresSilence`, for the clients that are built on this one. */
export const measuresSilence: unique symbol = Symbol("measuresSilence");
export type InternalCallOptions = CallOptions & { readonly [measuresSilence]?: boolean };

/** `Client.receivingAt`, for the same clients. */
export let receivingAtOf: (log: LogClient) => Micros;

/**
 * The client API of the log: a promise wrapper around the client that the simulator tests. A client caches
 * its connections, its session and the leader's address, so create one and share it.
 */
export class LogClient {
  private readonly client: Client;
  private readonly clock: SystemClock;
  private readonly turns: Turns;
  private readonly reachability: Reachability;
  private readonly timeoutMs: number;
  /** For each tail that is looking for the end of the log: the first indexes of the appends made since. */
  private readonly endSearches = new Set<Promise<number | undefined>[]>();
  private readonly copies = new EntryCopies();
  private closed = false;

  static {
    receivingAtOf = (log) => log.client.receivingAt;
  }

  /**
   * @param host internal: a node passes it to its in-process client.
   * @throws LogError bad-configuration.
   */
  constructor(options: LogClientOptions = {}, host?: ClientHost) {
    checkKeys(checkedObject("options", options), optionNames);
    this.timeoutMs = checkedTimeoutMs(options.timeoutMs ?? defaultTimeoutMs);
    const sessions = checkedSwitch(options.sessions ?? true, "sessions");
    const limits = {
      sessions,
      pendingAppendsMax,
      pendingBytesMax,
      // Without a session an append cannot be retried, so do not time it out before its caller does.
      ...(sessions ? {} : { requestTimeout: Math.min(Math.ceil(this.timeoutMs), 3_600_000) * 1_000 }),
    };
    ({
      client: this.client,
      clock: this.clock,
      turns: this.turns,
      reachability: this.reachability,
    } = connectClient(options, limits, host));
  }

  /**
   * Appends one entry. Text is stored as UTF-8.
   * @returns once it is committed. While the log is busy the call waits in the client, up to its timeout, so a
   * producer that awaits its appends gets backpressure.
   * @throws LogError; `outcome-unknown` if the entry may be in the log.
   */
  append(data: Uint8Array | string, options: CallOptions = {}): Promise<Appended> {
    return this.submit(() => [this.copies.of(data)], options, appendedAt);
  }

  /** Appends entries atomically and in order. */
  appendBatch(batch: readonly (Uint8Array | string)[], options: CallOptions = {}): Promise<AppendResult> {
    return this.submit(
      () => this.copies.ofAll(batch),
      options,
      // The outcomes are views into one frame.
      (result) =>
        result.outcomes === undefined
          ? result
          : { ...result, outcomes: result.outcomes.map((one) => new Uint8Array(one)) },
    );
  }

  /**
   * Appends the entries of an iterable, with backpressure. It reads up to 1,024 entries ahead, and appends
   * them in atomic batches whose size follows the speed of the log. Leaving the loop stops it, with no append in flight.
   * @returns each entry's position, in order. `timeoutMs` applies to each batch.
   */
  appendAll(entries: EntrySource<Uint8Array | string>, given: CallOptions = {}): AppendResults<Appended> {
    const options = copyOptions(given);
    const positionsOf = (result: AppendResult) => result.indexes.map((_, at) => appendedAt(result, at));
    const pieces = new PacedPieces((piece: readonly Uint8Array[]) =>
      this.submit(() => piece, options, positionsOf),
    );
    return appendAll(checkedSource(entries), () => ({
      signal: checkedSignal(options),
      bodyOf: (data) => this.copies.of(data),
      append: (batch) => pieces.append(batch),
      cancelled: (message, cause) => new LogError("cancelled", message, { cause }),
    }));
  }

  /** @returns a function that passes the first index of an append to the current searches for the end. */
  private expectIndex(): (index: number | undefined) => void {
    const { promise, resolve } = Promise.withResolvers<number | undefined>();
    for (const laterAppends of this.endSearches) laterAppends.push(promise);
    return resolve;
  }

  /** The end of the log as of this call. An append that this client makes meanwhile may be committed before it is known. */
  private async endIndex(options: CallOptions): Promise<number> {
    const laterAppends: Promise<number | undefined>[] = [];
    this.endSearches.add(laterAppends);
    const end = (await this.readIndex(options).finally(() => this.endSearches.delete(laterAppends))) + 1;
    for (const append of laterAppends) {
      const index = await append;
      if (index !== undefined) return Math.min(end, index);
    }
    return end;
  }

  private submit<T>(
    bodiesOf: () => readonly Uint8Array[],
    options: CallOptions,
    pick: (result: AppendResult) => T,
  ): Promise<T> {
    return this.call(options, (done, started) => {
      const bodies = bodiesOf();
      const timeout = this.micros(options);
      const onResult: Done<AppendResult> = (error, result) => {
        noteIndex?.(error === undefined ? result.indexes[0] : undefined);
        if (error !== undefined) return done(error, undefined as T);
        this.reachability.noteCommit();
        done(undefined, pick(result));
      };
      started(this.client.append(bodies, { timeout }, onResult));
      const noteIndex = this.endSearches.size === 0 ? undefined : this.expectIndex();
    });
  }

  /** @throws LogError index-out-of-range, internal-entry, timeout, ... */
  async get(index: number, given: GetOptions = {}): Promise<LogEntry> {
    checkedSignal(given, ["linearizable", "outcomes"]);
    const { outcomes = false, linearizable, ...options } = given;
    const read = {
      ...this.readLimits(options),
      linearizable: checkedSwitch(linearizable ?? true, "linearizable"),
      outcomes: checkedSwitch(outcomes, "outcomes"),
    };
    const entry = await this.call<WireEntry>(options, (done, started) =>
      started(this.client.get(checkedIndex(index), read, done)),
    );
    return entryOf(entry, true);
  }

  /**
   * Asks the log's program, which answers with `answerQuery` from a state that includes every command acknowledged
   * before this call. It writes nothing. With `waitMs`, it waits while the program answers `notYet`.
   * @param input any JSON value of up to 64 KiB.
   * @throws the program's Refusal; LogError `bad-configuration` if the log's program serves no queries.
   */
  async query<Answer = unknown>(input: unknown, given: QueryOptions = {}): Promise<Answer> {
    checkedSignal(given, ["program", "waitMs"]);
    const { program, waitMs = 0, ...options } = given;
    const wait = checkedWait(waitMs);
    const query = checkedQuery(input, program);
    return jsonOutcome<Answer>(
      await this.call<Uint8Array>(options, (done, started) =>
        started(this.client.query(query, { ...this.readLimits(options), wait }, done)),
      ),
    );
  }

  /**
   * An index that covers every append acknowledged before this call; -1 while nothing is committed.
   * @param node the node to ask, which will have applied everything up to that index. By default any node.
   */
  readIndex(options: CallOptions = {}, node?: string): Promise<number> {
    return this.call(options, (done, started) => {
      const target = node === undefined ? "any" : { node: checkedNode(node) };
      started(this.client.readIndex({ timeout: this.micros(options), target }, done));
    });
  }

  /** The status of the given node, or of any node if none is given. */
  status(node?: string, options: CallOptions = {}): Promise<NodeStatus> {
    return this.call(options, (done, started) =>
      started(
        this.client.status(
          node === undefined ? undefined : checkedNode(node),
          { timeout: this.micros(options) },
          done,
        ),
      ),
    );
  }

  /**
   * Permanently deletes the entries before an index. The log is trimmed only at snapshots: it will begin
   * after the latest snapshot before that index.
   * @returns the index of the first retained entry.
   */
  trim(before: number, options: CallOptions = {}): Promise<number> {
    return this.call(options, (done, started) => {
      started(this.client.trim(checkedIndex(before), { timeout: this.micros(options) }, done));
    });
  }

  /**
   * Accepts the loss of entries that no member has: the log will begin after `last`, the last of them. It fails
   * with `bad-configuration` if some member has them. Without `force`, it also fails while a member does not respond,
   * or if it would delete earlier entries that still exist.
   * @returns the index of the first retained entry.
   */
  async acceptLoss(last: number, options: CallOptions & { readonly force?: boolean } = {}): Promise<number> {
    checkedSignal(options, ["force"]);
    const { force, ...callOptions } = options;
    return await this.call(callOptions, (done, started) => {
      started(
        this.client.acceptLoss(
          checkedIndex(last),
          force === true,
          { timeout: this.micros(callOptions) },
          done,
        ),
      );
    });
  }

  /** The members of the group, as its leader sees them. */
  members(options: CallOptions = {}): Promise<readonly MemberStatus[]> {
    return this.call(options, (done, started) =>
      started(this.client.members({ timeout: this.micros(options) }, done)),
    );
  }

  /**
   * Adds a node to the group as a learner, or changes a member's address. A learner is promoted to voter once
   * it has caught up.
   * @param address `host:port`, as in a peer list.
   * @returns the members, once the change is committed.
   */
  addMember(node: string, address: string, options: CallOptions = {}): Promise<readonly MemberStatus[]> {
    return this.changeMembers(() => ({ kind: "add", ...checkedMember(node, address) }), options);
  }

  /**
   * Removes a node from the group.
   * @throws LogError; `no-quorum` if a majority of the remaining voters is not reachable.
   */
  removeMember(node: string, options: CallOptions = {}): Promise<readonly MemberStatus[]> {
    return this.changeMembers(() => ({ kind: "remove", node: checkedNode(node) }), options);
  }

  private changeMembers(change: () => MembersChange, options: CallOptions): Promise<readonly MemberStatus[]> {
    return this.call(options, (done, started) =>
      started(this.client.changeMembers(change(), { timeout: this.micros(options) }, done)),
    );
  }

  /**
   * Makes a node read-only or writable until it restarts, when its configuration applies again. A read-only
   * leader transfers leadership as soon as a writable node has caught up.
   */
  setReadOnly(node: string, readOnly: boolean, options: CallOptions = {}): Promise<void> {
    const make = (done: Done<void>, started: (handle: CancelHandle) => void): void => {
      const timeout = this.micros(options);
      started(this.client.setReadOnly(checkedNode(node), checkedSwitch(readOnly), { timeout }, done));
    };
    return this.call(options, make, node);
  }

  /**
   * Transfers leadership.
   * @returns once the node is the leader.
   * @throws LogError; `outcome-unknown` if the transfer may have succeeded or may still succeed.
   */
  async transfer(to: string, options: CallOptions = {}): Promise<void> {
    let hasStarted = false;
    try {
      await this.call<void>(options, (done, started) => {
        started(this.client.transfer(checkedNode(to), { timeout: this.micros(options) }, done));
        hasStarted = true;
      });
    } catch (error) {
      const ended = error instanceof LogError && (error.code === "timeout" || error.code === "cancelled");
      // The leader continues the transfer even though the caller has stopped waiting.
      if (!ended || !hasStarted || !this.reachability.anyHeard) throw error;
      const text = `leadership may or may not have moved to ${to}: ${error.message}`;
      throw new LogError("outcome-unknown", text, { cause: error });
    }
  }

  /**
   * Yields the entries starting at an index, exactly once and in order, across reconnects and leader changes,
   * with backpressure. It omits the commands that the log's program has refused. Leaving the loop ends the tail.
   */
  tail(options: TailOptions = {}): AsyncGenerator<LogEntry, void, undefined> {
    const end = new AbortController();
    return withPromptClose(this.entriesUntil(end.signal, copyOptions(options)), () => {
      this.begin();
      end.abort();
    });
  }

  private async *entriesUntil(
    end: AbortSignal,
    given: TailOptions,
  ): AsyncGenerator<LogEntry, void, undefined> {
    const signal = checkedSignal(given, ["from", "after", "follow", "outcomes", "raw", "copy"]);
    const {
      after: position,
      from: start,
      follow: follows,
      outcomes = false,
      raw = false,
      copy: copies,
      ...options
    } = given;
    const { after, afterTerm } = checkedAfter(position);
    if (after !== undefined && start !== undefined)
      throw new LogError("bad-configuration", "pass either from or after, not both");
    const follow = checkedSwitch(follows ?? true, "follow");
    const copy = checkedSwitch(copies ?? true, "copy");
    const refused = refusedOf(checkedSwitch(outcomes, "outcomes"), checkedSwitch(raw, "raw"));
    const first =
      after === undefined ? await this.firstIndex(start, { follow, refused }, options, end) : after + 1;
    const from = first === "first" ? 0 : first;
    if (end.aborted) return;
    const last = follow ? Number.POSITIVE_INFINITY : await this.lastClientIndex(first, options, after);
    if (from > last || end.aborted) return;
    const idleMsMax = follow ? undefined : this.micros(options) / 1_000;
    this.begin();
    const open = (events: TailEvents): TailHandle =>
      this.client.tail(
        first,
        { resumes: after !== undefined, afterTerm, refused, reportsProgress: !follow },
        events,
      );
    const silentMs = (): number => (this.begin() - this.client.receivingAt) / 1_000;
    const iterator = new TailIterator(open, { signal, last, idleMsMax, silentMs });
    end.addEventListener("abort", () => iterator.close());
    try {
      for (let batch = await iterator.next(); batch !== undefined; batch = await iterator.next()) {
        for (const entry of batch) {
          // The tail was cancelled, so drop the rest of the batch. The next read throws the reason.
          if (signal?.aborted === true || this.closed) break;
          yield entryOf(entry, copy);
        }
        this.begin();
      }
    } finally {
      this.begin();
      iterator.close();
    }
  }

  /** Where a tail starts. Like the tail itself, the search has no timeout if it follows, and stops at `end`. */
  private async firstIndex(
    start: TailOptions["from"] = "start",
    { follow, refused }: { readonly follow: boolean; readonly refused: TailPlan["refused"] },
    options: CallOptions,
    end: AbortSignal,
  ): Promise<number | "first"> {
    if (!isNamedStart(start)) return checkedIndex(start);
    if (start === "start") return "first";
    const search = new AbortController();
    const stop = (): void => search.abort(options.signal?.reason);
    const limits = {
      ...options,
      signal: search.signal,
      ...(follow && { timeoutMs: Number.POSITIVE_INFINITY }),
    };
    for (const signal of [end, options.signal]) addAbortListener(signal, stop);
    if (options.signal?.aborted === true) stop();
    try {
      if (start === "end") return await this.endIndex(limits);
      const last = await this.lastClientIndex("first", limits, undefined);
      if (refused === "omitted") return await this.lastAppliedFrom(last, limits);
      return last < 0 ? "first" : last;
    } catch (error) {
      if (end.aborted) return "first";
      throw error;
    } finally {
      removeAbortListener(options.signal, stop);
    }
  }

  /** The newest entry up to an index that the log's program, if there is one, has not refused. */
  private async lastAppliedFrom(last: number, options: CallOptions): Promise<number | "first"> {
    for (let index = last; index >= 0; index--) {
      const entry = await this.get(index, { ...options, outcomes: true }).catch((error: LogError) => error);
      if (!(entry instanceof LogError)) {
        if (entry.refused !== true) return index;
      } else if (entry.code === "index-below-start") break;
      else if (entry.code === "bad-configuration" || entry.code === "wrong-version") return index;
      else if (entry.code !== "internal-entry") throw entry;
    }
    return "first";
  }

  /**
   * The index of the newest committed client entry, or an index before `from`. A tail receives only client
   * entries, so it would wait forever for a trailing internal entry such as a no-op or a session.
   */
  private async lastClientIndex(
    first: number | "first",
    options: CallOptions,
    after: number | undefined,
  ): Promise<number> {
    const from = first === "first" ? 0 : first;
    let last = await this.readIndex(options);
    if (after !== undefined && after > last) throw lostPosition(after, last);
    const probe = { ...options, linearizable: false, [measuresSilence]: true };
    while (last >= from) {
      const fault = await this.get(last, probe).catch((error: LogError) => error);
      if (fault instanceof LogError && fault.code === "index-below-start") {
        // The retained log has no client entry. Only a tail can determine whether a caller with a position has missed a deleted one.
        return first === "first" ? -1 : last;
      }
      if (!(fault instanceof LogError) || fault.code !== "internal-entry") break;
      last -= 1;
    }
    return last;
  }

  /** Cancels all calls and closes all connections. */
  close(): Promise<void> {
    if (this.closed) return Promise.resolve();
    this.closed = true;
    this.begin();
    return new Promise((resolve) => this.client.close(() => resolve()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Each API call starts a new turn, so that the clock is sampled again. */
  private begin(): Micros {
    this.turns.enter();
    return this.clock.monotonic();
  }

  private readLimits(options: InternalCallOptions): ReadOptions {
    return { timeout: this.micros(options), measuresSilence: options[measuresSilence] };
  }

  private micros({ timeoutMs }: CallOptions): Micros {
    return Math.ceil(checkedTimeoutMs(timeoutMs ?? this.timeoutMs) * 1_000);
  }

  private call<T>(
    options: CallOptions,
    make: (done: Done<T>, started: (handle: CancelHandle) => void) => void,
    node?: string,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const signal = checkedSignal(options);
      if (signal?.aborted === true)
        return reject(new LogError("cancelled", "cancelled before it began", { cause: signal.reason }));
      let handle: CancelHandle | undefined;
      const abort = (): void => {
        this.begin();
        handle?.cancel();
      };
      const since = this.begin();
      const settled: Done<T> = (error, value) => {
        removeAbortListener(signal, abort);
        if (error === undefined) resolve(value);
        else reject(error instanceof LogError ? this.reachability.explain(error, since, node) : error);
      };
      addAbortListener(signal, abort);
      try {
        make(settled, (started) => {
          handle = started;
        });
      } catch (error) {
        settled(error as Error, undefined as T);
      }
    });
  }
}

function refusedOf(outcomes: boolean, raw: boolean): TailPlan["refused"] {
  if (outcomes && raw) throw new LogError("bad-configuration", "pass either outcomes or raw, not both");
  if (raw) return "included";
  return outcomes ? "marked" : "omitted";
}

/** The body is a view into a frame. */
function entryOf({ index, term, body, refused }: WireEntry, copy: boolean): LogEntry {
  const data = copy ? body.slice() : body;
  return refused === undefined ? { index, term, data } : { index, term, data, refused };
}
