import type { GroupId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type {
  AppendOperation,
  GetOperation,
  History,
  Operation,
  QueueFull,
  ReadIndexOperation,
  TailEnd,
  TailOperation,
  Watch,
} from "../../../engine/history.ts";
import { decodePayload } from "./payload.ts";

/** An entry as a client reads it. */
export interface ReadEntry {
  readonly index: number;
  readonly body: Uint8Array;
}

/** Records one group's history. All clients use the same clock. */
export class Recorder implements History {
  readonly group: GroupId;
  readonly operations: Operation[] = [];
  readonly crowds: QueueFull[] = [];
  readonly watches: Watch[] = [];
  readonly tailsEnded: TailEnd[] = [];
  end?: number;
  /** Entries acknowledged so far. */
  acked = 0;
  /** The highest index that any client has seen, or -1. */
  highestIndex = -1;
  private tails = 0;

  constructor(group: GroupId) {
    this.group = group;
  }

  // The fields are written out: with an object spread, operations took five times as much of a run's time.
  append(client: number, now: Micros, keys: readonly number[]): AppendOperation {
    const operation: AppendOperation = {
      client,
      invokedAt: now,
      returnedAt: Number.POSITIVE_INFINITY,
      outcome: "unknown",
      kind: "append",
      keys,
      indexes: [],
    };
    this.operations.push(operation);
    return operation;
  }

  appended(operation: AppendOperation, now: Micros, indexes: readonly number[]): void {
    operation.outcome = "ok";
    operation.returnedAt = now;
    operation.indexes = indexes;
    this.acked += operation.keys.length;
    for (const index of indexes) this.noteIndex(index);
  }

  get(client: number, now: Micros, index: number): GetOperation {
    const operation: GetOperation = {
      client,
      invokedAt: now,
      returnedAt: Number.POSITIVE_INFINITY,
      outcome: "unknown",
      kind: "get",
      index,
      key: undefined,
    };
    this.operations.push(operation);
    return operation;
  }

  /** @param key `internalKey` when the entry is internal, undefined when the log ends before the index. */
  got(operation: GetOperation, now: Micros, key: number | undefined): void {
    operation.outcome = "ok";
    operation.returnedAt = now;
    operation.key = key;
  }

  readIndex(client: number, now: Micros): ReadIndexOperation {
    const operation: ReadIndexOperation = {
      client,
      invokedAt: now,
      returnedAt: Number.POSITIVE_INFINITY,
      outcome: "unknown",
      kind: "read-index",
      index: -1,
    };
    this.operations.push(operation);
    return operation;
  }

  confirmed(operation: ReadIndexOperation, now: Micros, index: number): void {
    operation.outcome = "ok";
    operation.returnedAt = now;
    operation.index = index;
    this.noteIndex(index);
  }

  /** Allocates an id for a new tail. */
  newTail(): number {
    this.tails += 1;
    return this.tails - 1;
  }

  /** Allocates an id for a new tail that must reach the end. */
  newWatch(client: number): number {
    const tail = this.newTail();
    this.watches.push({ client, tail });
    return tail;
  }

  /**
   * Replaces a watched tail that ended because retention overtook it. The new tail must reach the end
   * instead.
   */
  replaceWatch(ended: number): number {
    const tail = this.newTail();
    const at = this.watches.findIndex((watch) => watch.tail === ended);
    const { client } = this.watches[at] as Watch;
    this.watches[at] = { client, tail };
    return tail;
  }

  tailed(
    at: { readonly client: number; readonly tail: number; readonly now: Micros },
    range: { readonly from: number; readonly next: number; readonly fromFirst?: boolean },
    entries: readonly ReadEntry[],
  ): void {
    const operation: TailOperation = {
      kind: "tail",
      client: at.client,
      tail: at.tail,
      invokedAt: at.now,
      returnedAt: at.now,
      outcome: "ok",
      from: range.from,
      next: range.next,
      ...(range.fromFirst === true && { fromFirst: true }),
      indexes: entries.map((entry) => entry.index),
      keys: entries.map((entry) => decodePayload(entry.body)),
    };
    this.operations.push(operation);
    this.noteIndex(range.next - 1);
  }

  /**
   * @returns a callback that records why a tail ended, unless its client closed it, and then calls `then`.
   */
  tailEnds(
    { next, ...which }: { readonly client: number; readonly tail: number; readonly next: () => number },
    now: () => Micros,
    then: () => void,
  ): (error: LogError) => void {
    return ({ code }) => {
      if (code !== "cancelled") this.tailsEnded.push({ ...which, at: now(), code, next: next() });
      then();
    };
  }

  /**
   * An error with the retry advice `unknown` leaves the outcome open. Any other error means that the call had
   * no effect.
   */
  refused(operation: Operation, now: Micros, error: LogError): void {
    if (operation.kind === "append") operation.refusal = { at: now, codes: codesOf(error) };
    if (error.retry === "unknown") return;
    operation.outcome = "failed";
    operation.returnedAt = now;
  }

  /**
   * Records that a client's append queue is full. @returns a function to call once when it has space again.
   */
  queueFull(crowd: Omit<QueueFull, "until">): (now: Micros) => void {
    const noted: QueueFull = { ...crowd, until: Number.POSITIVE_INFINITY };
    this.crowds.push(noted);
    return (now) => {
      noted.until = now;
    };
  }

  private noteIndex(index: number): void {
    if (index > this.highestIndex) this.highestIndex = index;
  }
}

function codesOf(error: LogError): string[] {
  return error.cause instanceof LogError ? [error.code, ...codesOf(error.cause)] : [error.code];
}
