import { LogError } from "../../../../core/base/errors.ts";
import type { MessageIndex } from "../../../../core/broker/index/message-index.ts";
import type { BrokerGroup, LegacyLog } from "../../../../core/broker/raft-log.ts";
import { commandsMax } from "../../../../core/commitlog/limits.ts";
import { objectsOfCommand } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { type Command, readCommand } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import type { Frame } from "../model/frames.ts";
import { type Expected, mismatch, notServing, outcomeUnknown } from "../model/responses.ts";
import type { Outcome } from "../model/state.ts";
import type { History } from "./replica.ts";
import type { Fail } from "./violations.ts";

export interface Stored {
  readonly commitLogOffset: number;
  readonly outcome: Outcome;
  /** Whether the log reported the outcome to the broker. */
  readonly isReported: boolean;
}

/** The stored entries of an append, or the response that its failure calls for. */
export type AppendResult = { readonly stored: readonly Stored[] } | { readonly failure: Expected };

/** An append that a request calls for. */
export interface Write {
  /** The entries, as of now. */
  commands(): readonly Command[];
  settled?(result: AppendResult): void;
  /** Its connection has closed, so it may never be appended. */
  isAbandoned?: boolean;
  isProposed?: boolean;
  result?: AppendResult;
}

export interface LogObserver {
  /**
   * Called for an append that no request has announced.
   * @returns what to do with its result, or why there should be no such append.
   */
  unannounced(commands: readonly Command[]): ((result: AppendResult) => void) | string;
  /** Called for a request of a read index. @returns what to do with its result. */
  readsIndex(): (isConfirmed: boolean) => void;
  /** Called after the broker has handled the result of an append or of a read index. */
  settled(): void;
  /** Called when a read of messages begins, and before the broker handles the result of an append. */
  interleave(): void;
  isReadFailing(commitLogOffset: number): boolean;
  /** The commit log offset to which a pending transaction's half message was last carried, if any. */
  locateHalf(id: number): number | undefined;
  mayUpgrade(directoryFormat: number): boolean;
  /** The commit log offset up to which the broker has applied the log. */
  position(): number;
  index(): Pick<MessageIndex, "running" | "failures">;
  indexFailed(): void;
}

/** Sits between a broker and its log. Every append must have a reason, and its result is recorded. */
export class LogTap {
  private messageReads = 0;
  private failureCount = 0;
  /** The index's own count of failed queries, and the value of `failures` after the last one. */
  private indexFailures = 0;
  private indexFailedAt = 0;
  /** For each commit log offset, the value of `failures` after its last failed read. */
  readonly failedAt: Map<number, number> = new Map();
  /** The messages, by id, that could not be read. A read of a half message's outdated location does not count. */
  readonly unreadable: Set<number> = new Set();
  /** For each half message, the outdated location at which a read last failed. */
  readonly misreadAt: Map<number, number> = new Map();
  /** For each message, by id, the broker's position when its last read began. */
  readonly positionAtRead: Map<number, number> = new Map();
  /** While positive, a new read may continue an earlier one, whose locations were current when it began. */
  private completions = 0;
  /** Appends that must happen in this turn, in this order. */
  readonly immediate: Write[] = [];
  /** Appends that follow a read. */
  readonly deferred: Set<Write> = new Set();
  /** The log's first index when the broker last asked for it. */
  reportedFirstIndex = 0;
  private readonly history: History;
  private readonly fail: Fail;
  private readonly observer: LogObserver;

  constructor(history: History, fail: Fail, observer: LogObserver) {
    this.history = history;
    this.fail = fail;
    this.observer = observer;
  }

  /** Reads of messages and queries of the index that are in flight. */
  get reads(): number {
    return this.messageReads + this.observer.index().running;
  }

  /** Counts failed reads and queries. */
  get failures(): number {
    const { failures } = this.observer.index();
    if (failures !== this.indexFailures) {
      this.indexFailures = failures;
      this.indexFailedAt = ++this.failureCount;
      this.observer.indexFailed();
    }
    return this.failureCount;
  }

  hasIndexFailedSince(failures: number): boolean {
    return this.failures > failures && this.indexFailedAt > failures;
  }

  /** Whether a response reports a failed query, and there was one. */
  isIndexFailure(failures: number, response: Frame): boolean {
    return (
      this.hasIndexFailedSince(failures) && mismatch(response, { code: codes.systemError }) === undefined
    );
  }

  /** Whether a response reports a failed read or query, and there was one. */
  isReadFailure(failures: number, response: Frame): boolean {
    return this.failures > failures && mismatch(response, { code: codes.systemError }) === undefined;
  }

  /** Whether a message could not be found or read. */
  hasFailedSince(failures: number, commitLogOffset: number): boolean {
    return this.hasReadFailedSince(failures, commitLogOffset) || this.hasIndexFailedSince(failures);
  }

  hasReadFailedSince(failures: number, commitLogOffset: number): boolean {
    return (this.failedAt.get(commitLogOffset) ?? 0) > failures;
  }

  /** Announces `count` entries. The log takes a limited number in one append, so they may need several. */
  expectInParts(whole: Write, count: number): void {
    const parts: Write[] = [];
    const settled = (): void => {
      // After a synchronous refusal, the remaining parts are not appended.
      if (parts.some(({ isProposed }) => isProposed !== true)) this.immediate.length = 0;
      const results = parts.filter(({ isProposed }) => isProposed).map(({ result }) => result);
      if (results.includes(undefined)) return;
      const failures = results.flatMap((one) => (one !== undefined && "failure" in one ? [one.failure] : []));
      const stored = results.flatMap((one) => (one !== undefined && "stored" in one ? one.stored : []));
      const failure =
        stored.length > 0 || failures.includes(outcomeUnknown) ? outcomeUnknown : failures.at(-1);
      whole.result = failures.length === 0 || failure === undefined ? { stored } : { failure };
      whole.settled?.(whole.result);
    };
    for (let from = 0; from < count; from += commandsMax)
      parts.push({ commands: () => whole.commands().slice(from, from + commandsMax), settled });
    this.immediate.push(...parts);
  }

  wrap(group: BrokerGroup): BrokerGroup {
    const { base } = this.history;
    const reportHistory = (): BrokerGroup["history"] => {
      const { history } = group;
      this.reportedFirstIndex = history?.firstIndex ?? this.reportedFirstIndex;
      return history;
    };
    return {
      get cluster() {
        return group.cluster;
      },
      get nodes() {
        return group.nodes;
      },
      get leader() {
        return group.leader;
      },
      get history() {
        return reportHistory();
      },
      requireFormat: (version) => this.observer.mayUpgrade(version) && group.requireFormat(version),
      get term() {
        return group.term;
      },
      get isDiskFull() {
        return group.isDiskFull;
      },
      get isTransferring() {
        return group.isTransferring;
      },
      setReadOnly: (readOnly, done) => group.setReadOnly(readOnly, done),
      handOver: (done) => group.handOver(done),
      readIndex: (done) => {
        const settled = this.observer.readsIndex();
        group.readIndex((error, index) => {
          settled(error === undefined);
          done(error, index);
          this.observer.settled();
        });
      },
      ageOf: (index) => group.ageOf(index),
      termAt: (index) => group.termAt(index),
      append: (batch, done, origin) => {
        const commands = batch.bodies.map(readCommand);
        const settled = this.proposedWithTake(commands) ?? this.proposed(commands);
        group.append(
          batch,
          (error, appended) => {
            const result =
              error === undefined
                ? this.stored(batch.bodies, appended)
                : { failure: failureOf(error, origin !== undefined) };
            settled(result);
            this.observer.interleave();
            done(error, appended);
            this.observer.settled();
          },
          origin,
        );
      },
      readMany: (indexes, bytesMax, done) => {
        this.observer.interleave();
        this.messageReads += 1;
        for (const index of indexes) this.beginRead(base + index);
        const outdated = indexes.map((index) => this.isOutdated(base + index));
        group.readMany(indexes, bytesMax, (real) => {
          this.messageReads += real.length - 1;
          const bodies = real.map((body, at) => {
            const commitLogOffset = base + (indexes[at] as number);
            const isRead = body !== undefined && !this.observer.isReadFailing(commitLogOffset);
            this.endRead(commitLogOffset, isRead, outdated[at]);
            return isRead ? body : undefined;
          });
          this.complete(() => done(bodies));
        });
      },
    };
  }

  wrapLegacy(log: LegacyLog): LegacyLog {
    return {
      end: log.end,
      read: (commitLogOffset, done) => {
        this.messageReads += 1;
        this.beginRead(commitLogOffset);
        log.read(commitLogOffset, (message) => {
          this.endRead(commitLogOffset, message !== undefined);
          this.complete(() => done(message));
        });
      },
      retainedFrom: (age) => log.retainedFrom(age),
    };
  }

  private complete(done: () => void): void {
    this.completions += 1;
    try {
      done();
    } finally {
      this.completions -= 1;
    }
  }

  /** A copy is read in place of its original, whose commit log offset remains the message's id. */
  private idAt(commitLogOffset: number): number {
    const command = this.history.entries.get(commitLogOffset - this.history.base)?.command;
    return (command?.kind === "message" ? command.note.carries?.id : undefined) ?? commitLogOffset;
  }

  /** Whether a read that begins now is of a half message that has already been carried to a later entry. */
  private isOutdated(commitLogOffset: number): boolean {
    const current = this.observer.locateHalf(this.idAt(commitLogOffset));
    return this.completions === 0 && current !== undefined && current > commitLogOffset;
  }

  private beginRead(commitLogOffset: number): void {
    this.positionAtRead.set(this.idAt(commitLogOffset), this.observer.position());
  }

  private endRead(commitLogOffset: number, isRead: boolean, isOutdated = false): void {
    this.messageReads -= 1;
    if (isRead) return;
    this.failedAt.set(commitLogOffset, ++this.failureCount);
    const id = this.idAt(commitLogOffset);
    this.failedAt.set(id, this.failureCount);
    if (isOutdated) this.misreadAt.set(id, commitLogOffset);
    else this.unreadable.add(id);
  }

  /** A message and the take that follows it need a reason each. @returns undefined for any other append. */
  private proposedWithTake(commands: readonly Command[]): ((result: AppendResult) => void) | undefined {
    const last = commands.at(-1);
    if (last?.kind !== "take" || last.take.follows === undefined) return undefined;
    const [first] = commands;
    const isOwn =
      commands.length === 2 &&
      first?.kind === "message" &&
      first.message.topic === last.take.topic &&
      first.message.queue === last.take.follows &&
      first.note.order === undefined;
    if (!isOwn)
      this.fail(
        "broker-entry",
        objectsOfCommand(last),
        "a take does not follow one message of its queue without a key",
      );
    const parts = commands.map((command) => this.proposed([command]));
    return (result) => {
      for (const [at, settled] of parts.entries())
        settled("stored" in result ? { stored: result.stored.slice(at, at + 1) } : result);
    };
  }

  private proposed(commands: readonly Command[]): (result: AppendResult) => void {
    const differs = (write: Write) => difference("entries", commands, write.commands());
    const write =
      this.immediate.shift() ?? bestOf([...this.deferred].filter((one) => differs(one) === undefined));
    const reason = write === undefined ? this.observer.unannounced(commands) : differs(write);
    if (typeof reason === "function") return reason;
    if (write === undefined || reason !== undefined) {
      this.fail("broker-entry", commands.slice(0, 1).flatMap(objectsOfCommand), `in an append, ${reason}`);
      return () => undefined;
    }
    this.deferred.delete(write);
    write.isProposed = true;
    return (result) => {
      write.result = result;
      write.settled?.(result);
    };
  }

  private stored(
    bodies: readonly Uint8Array[],
    { indexes, outcomes }: { readonly indexes: readonly number[]; readonly outcomes?: readonly unknown[] },
  ): AppendResult {
    const stored = bodies.map((body, at) => {
      const index = indexes[at] ?? -1;
      const entry = this.history.entries.get(index);
      const problem = difference(`entry ${index}`, entry?.body, body);
      if (problem !== undefined)
        this.fail("broker-entry", objectsOfCommand(readCommand(body)), `after an append, ${problem}`);
      return {
        commitLogOffset: this.history.base + index,
        outcome: entry?.outcome,
        isReported: outcomes === undefined || outcomes[at] !== undefined,
      };
    });
    return { stored };
  }
}

/** Of several requests that call for the same entries, the oldest that is still pending. */
const bestOf = (writes: readonly Write[]): Write | undefined =>
  writes.find(({ isAbandoned }) => isAbandoned !== true) ?? writes[0];

function failureOf(error: Error, isSend: boolean): Expected {
  if (!(error instanceof LogError) || error.retry === "unknown") return outcomeUnknown;
  if (isSend && error.code === "pending-full") return { code: codes.systemBusy };
  return error.code.endsWith("-too-large") ? { code: codes.illegalMessage } : notServing;
}
