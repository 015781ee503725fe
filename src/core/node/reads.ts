import { bodyOf, type Entry, type LogEnd } from "../base/entry.ts";
import { type FaultCode, LogError } from "../base/errors.ts";
import { HighWaterMark } from "../base/high-water.ts";
import { NumberMap } from "../base/number-map.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { ReadOutcomes } from "../storage/direct-reader.ts";
import type { ReadLimit } from "../storage/log-reader.ts";
import { openGate, type ReadGate } from "./read-throttle.ts";

/** A committed entry as clients see it. */
export interface ReadEntry {
  readonly index: number;
  readonly term: number;
  readonly body: Uint8Array;
  /** See `Group.withRefusals`. */
  readonly refused?: boolean;
}

/** Bodies of data entries. One that cannot be read is undefined. */
export type Bodies = readonly (Uint8Array | undefined)[];

export interface TailRequest {
  readonly from: number;
  readonly entriesMax: number;
  readonly bytesMax: number;
  /** How long to wait for the first entry; 0 returns immediately. */
  readonly wait: Micros;
  /**
   * If true, an empty result is returned only after a majority has confirmed it. If false, it reflects this
   * node's view, which may be slightly stale; a node that knows that it is cut off fails the request instead.
   */
  readonly linearizable: boolean;
}

/** Entries from the requested index on, without internal ones. `next` is the index for the next request. */
export interface TailResponse {
  readonly next: number;
  readonly commitIndex: number;
  readonly entries: readonly ReadEntry[];
}

/** Why a node may not be receiving new entries. */
export interface Staleness {
  readonly why: string;
  /** Whether this lasts until the process exits. */
  readonly permanent: boolean;
}

/** What `Reads` needs from its group. */
export interface ReadSource {
  readonly clock: Clock;
  readonly tailsMax: number;
  /** The limit on linearizable reads that wait for a majority or for their read index to be applied. */
  readonly readsMax: number;
  readonly appliedIndex: number;
  /** The start of the group's log. Earlier entries count as deleted, even if they are still on disk. */
  readonly firstIndex: number;
  /** The entries between this one and the first were internal, so a tail may skip them. */
  readonly lastDeletedDataIndex: number;
  /** Undefined while the node leads, or follows and stores new entries. */
  staleness(): Staleness | undefined;
  /** The number of waiting tails reached a new maximum. */
  onPeakTails(count: number): void;
  /** Asks Raft to confirm a read index; `ready` or `failed` follows, perhaps inside this call. */
  confirm(request: number): void;
  fromWindow(first: number, bytesMax: number): readonly Entry[] | undefined;
  fromDisk(first: number, limit: ReadLimit, done: Done<{ before: LogEnd; entries: readonly Entry[] }>): void;
  manyFromDisk(indexes: readonly number[], bytesMax: number, done: Done<ReadOutcomes>): void;
}

interface Confirmed {
  readonly request: number;
  /** -1 until the read index is known. */
  index: number;
  readonly done: Done<number>;
}

interface WaitingTail {
  readonly request: TailRequest;
  readonly done: Done<TailResponse>;
  readonly gate: ReadGate;
  timer: Timer | undefined;
}

/**
 * Serves reads on any node. A committed entry never changes, so an applied one is returned immediately. The
 * *absence* of an entry is reported only after a read index was confirmed (dissertation §6.4).
 */
export class Reads {
  private readonly source: ReadSource;
  private readonly confirming = new NumberMap<Confirmed>();
  private tails = new Set<WaitingTail>();
  private readonly peakTails = new HighWaterMark();
  private requests = 0;
  private stopped = false;
  /** The node applies no further entry, so nothing may wait for one. */
  private hasFailed = false;

  constructor(source: ReadSource) {
    this.source = source;
  }

  /** Reads that wait for a majority or for their read index to be applied. */
  get pending(): number {
    return this.confirming.size;
  }

  get waitingTails(): number {
    return this.tails.size;
  }

  /** Returns the commit index as of some moment during the call, once this node has applied it. */
  readIndex(done: Done<number>): void {
    // Raft's limit covers only unconfirmed reads. Applying the read index may take long, or never happen in
    // this run.
    if (this.confirming.size >= this.source.readsMax) {
      return done(new LogError("pending-full", `${this.confirming.size} reads are already pending`), -1);
    }
    this.requests += 1;
    this.confirming.set(this.requests, { request: this.requests, index: -1, done });
    this.source.confirm(this.requests);
  }

  ready(request: number, index: number): void {
    const read = this.confirming.get(request);
    if (read === undefined) return;
    read.index = index;
    if (index <= this.source.appliedIndex) this.finish(read);
    else if (this.hasFailed) this.refuse(read);
    else this.unapplied += 1;
  }
  private unapplied = 0;

  failed(request: number, code: FaultCode): void {
    const read = this.confirming.get(request);
    if (read === undefined) return;
    this.confirming.delete(request);
    read.done(new LogError(code, "the read could not be confirmed with a majority"), -1);
  }

  /** The node has failed. The requests that wait for entries get an error, so that their clients ask another node. */
  nodeFailed(): void {
    this.hasFailed = true;
    this.unapplied = 0;
    for (const read of [...this.confirming.values()]) if (read.index >= 0) this.refuse(read);
    for (const waiting of [...this.tails]) {
      this.tails.delete(waiting);
      waiting.timer?.cancel();
      this.respondEmpty(waiting.request, waiting.done, waiting.gate);
    }
  }

  private refuse({ request, index, done }: Confirmed): void {
    this.confirming.delete(request);
    done(new LogError("unavailable", `this node has failed, and will not apply entry ${index}`), -1);
  }

  private finish(read: Confirmed): void {
    this.confirming.delete(read.request);
    read.done(undefined, read.index);
  }

  /** The entry at `index`. @throws (to `done`) index-out-of-range, internal-entry, or why no read could be confirmed. */
  get(index: number, linearizable: boolean, done: Done<ReadEntry>, gate: ReadGate = openGate): void {
    if (index < this.source.firstIndex) return this.belowStart(index, done);
    if (index <= this.source.appliedIndex) return this.fetch(index, done, gate);
    if (!linearizable) return this.outOfRange(index, done);
    this.readIndex((error) => {
      if (error !== undefined) return done(error, undefined as never);
      if (index <= this.source.appliedIndex) return this.fetch(index, done, gate);
      this.outOfRange(index, done);
    });
  }

  /** See `Group.readMany`. */
  readMany(indexes: readonly number[], bytesMax: number, done: (bodies: Bodies) => void): void {
    const { source } = this;
    const bodies: (Uint8Array | undefined)[] = [];
    let bytes = 0;
    /** @returns whether the entry fit and there is space for more. */
    const take = (entry: Entry | Error | undefined): boolean => {
      const isData = entry !== undefined && !(entry instanceof Error) && entry.kind === "data";
      const body = isData ? bodyOf(entry) : undefined;
      if (bytes > 0 && bytes + (body?.length ?? 0) > bytesMax) return false;
      bodies.push(body);
      bytes += body?.length ?? 0;
      return bytes < bytesMax;
    };
    const inMemory = (index: number): readonly Entry[] | undefined =>
      this.stopped || !(index >= source.firstIndex && index <= source.appliedIndex)
        ? []
        : source.fromWindow(index, 1);
    const next = (): void => {
      const onDisk: number[] = [];
      for (let at = bodies.length; at < indexes.length; at++) {
        const index = indexes[at] as number;
        const entries = inMemory(index);
        if (entries === undefined) onDisk.push(index);
        else if (onDisk.length > 0 || !take(entries[0])) break;
      }
      if (onDisk.length === 0) return done(bodies);
      source.manyFromDisk(onDisk, bytesMax - bytes, (error, entries) =>
        (error === undefined ? entries : [error]).every(take) ? next() : done(bodies),
      );
    };
    next();
  }

  private belowStart(index: number, done: Done<never>): void {
    const text = `entry ${index} is no longer kept: the log begins at ${this.source.firstIndex}`;
    const { firstIndex } = this.source;
    done(new LogError("index-below-start", text, { firstIndex }), undefined as never);
  }

  private outOfRange(index: number, done: Done<ReadEntry>): void {
    const last = this.source.appliedIndex;
    const message = `index ${index} is past the end: the last one is ${last}`;
    done(new LogError("index-out-of-range", message), undefined as never);
  }

  private fetch(index: number, done: Done<ReadEntry>, gate: ReadGate): void {
    this.load(index, { last: index, bytesMax: 1 }, gate, (error, entries) => {
      if (error !== undefined) return done(error, undefined as never);
      const entry = entries[0];
      if (entry === undefined || entry.index !== index) {
        return done(
          new LogError("unavailable", `entry ${index} cannot be read here now`),
          undefined as never,
        );
      }
      if (entry.kind !== "data") {
        const text = `entry ${index} is an internal entry (${entry.kind}); tails skip it`;
        return done(new LogError("internal-entry", text), undefined as never);
      }
      done(undefined, toReadEntry(entry));
    });
  }

  private load(first: number, limit: ReadLimit, gate: ReadGate, done: Done<readonly Entry[]>): void {
    gate.admit((loaded) => {
      const respond: Done<readonly Entry[]> = (error, entries) => {
        done(error, entries);
        loaded();
      };
      // The log may have been closed while this read was throttled.
      if (this.stopped) respond(new LogError("stopping", "the node is stopping"), []);
      else this.loadNow(first, limit, respond);
    });
  }

  /**
   * Returns only entries that were applied when the read started. For later ones, the disk may return a
   * version that has since been truncated.
   */
  private loadNow(first: number, limit: ReadLimit, done: Done<readonly Entry[]>): void {
    const last = Math.min(limit.last, this.source.appliedIndex);
    const applied = (entries: readonly Entry[]): readonly Entry[] =>
      entries.filter((entry) => entry.index <= last);
    const entries = this.source.fromWindow(first, limit.bytesMax);
    if (entries !== undefined) return done(undefined, applied(entries));
    this.source.fromDisk(first, { ...limit, last }, (error, value) => {
      if (error !== undefined) done(error, []);
      else done(undefined, applied(value.entries));
    });
  }

  /** Entries from `from` on; waits for one if the log ends there. */
  tail(request: TailRequest, done: Done<TailResponse>, gate: ReadGate = openGate): void {
    if (request.from <= this.source.appliedIndex) return this.respond(request, done, gate);
    // Do not make the client wait at a node that will never get the entry, when another node will.
    if (request.wait <= 0 || this.staleness(request)?.permanent === true) {
      return this.respondEmpty(request, done, gate);
    }
    if (this.tails.size >= this.source.tailsMax) {
      const error = new LogError("pending-full", `${this.tails.size} tail requests are already waiting`);
      return done(error, undefined as never);
    }
    const waiting: WaitingTail = { request, done, gate, timer: undefined };
    this.tails.add(waiting);
    if (this.peakTails.rises(this.tails.size)) this.source.onPeakTails(this.tails.size);
    waiting.timer = this.source.clock.at(this.source.clock.monotonic() + request.wait, () => {
      this.tails.delete(waiting);
      this.respondEmpty(request, done, gate);
    });
  }

  /** Cancels a waiting tail, identified by its `done` callback, which receives `cancelled`. */
  cancelTail(done: Done<TailResponse>): void {
    for (const waiting of this.tails) {
      if (waiting.done !== done) continue;
      this.tails.delete(waiting);
      waiting.timer?.cancel();
      return done(new LogError("cancelled", "the caller cancelled the request"), undefined as never);
    }
  }

  private respondEmpty(request: TailRequest, done: Done<TailResponse>, gate: ReadGate): void {
    const staleness = this.staleness(request);
    if (staleness !== undefined) {
      // An empty result would keep the client tailing this node for as long as it is stale.
      const text = `this node cannot tell whether entry ${request.from} exists: ${staleness.why}`;
      return done(new LogError("unavailable", text), undefined as never);
    }
    if (!request.linearizable) {
      done(undefined, { next: request.from, commitIndex: this.source.appliedIndex, entries: [] });
      return;
    }
    this.readIndex((error, index) => {
      if (error !== undefined) return done(error, undefined as never);
      if (request.from <= this.source.appliedIndex) return this.respond(request, done, gate);
      done(undefined, { next: request.from, commitIndex: index, entries: [] });
    });
  }

  /** A linearizable read asks a majority, so this node's staleness does not matter. */
  private staleness({ linearizable }: TailRequest): Staleness | undefined {
    return linearizable ? undefined : this.source.staleness();
  }

  private respond(request: TailRequest, done: Done<TailResponse>, gate: ReadGate): void {
    if (request.from < this.source.firstIndex) return this.respondBelowStart(request, done);
    const { from, entriesMax, bytesMax } = request;
    this.load(from, { last: from + entriesMax - 1, bytesMax }, gate, (error, entries) => {
      // The start may have moved during the read.
      if (error !== undefined && from < this.source.firstIndex && !this.stopped)
        return this.respondBelowStart(request, done);
      if (error !== undefined) return done(error, undefined as never);
      const commitIndex = this.source.appliedIndex;
      const found: ReadEntry[] = [];
      let next = request.from;
      for (const entry of entries) {
        if (found.length >= request.entriesMax) break;
        next = entry.index + 1;
        if (entry.kind === "data") found.push(toReadEntry(entry));
      }
      done(undefined, { next, commitIndex, entries: found });
    });
  }

  private respondBelowStart(request: TailRequest, done: Done<TailResponse>): void {
    const { firstIndex, lastDeletedDataIndex, appliedIndex } = this.source;
    if (request.from <= lastDeletedDataIndex) return this.belowStart(request.from, done);
    // The next request reads from the first entry, and is checked again.
    done(undefined, { next: firstIndex, commitIndex: appliedIndex, entries: [] });
  }

  /** Everything up to `index` is applied: completes confirmed reads and waiting tails. */
  applied(index: number): void {
    if (this.unapplied > 0) {
      for (const read of this.confirming.values()) {
        if (read.index < 0 || read.index > index) continue;
        this.unapplied -= 1;
        this.finish(read);
      }
    }
    if (this.tails.size === 0) return;
    const waitingNow = [...this.tails];
    // A long-lived Set keeps its deleted elements alive; see `NumberMap`.
    if (waitingNow.every(({ request }) => request.from <= index)) this.tails = new Set();
    for (const waiting of waitingNow) {
      if (waiting.request.from > index) continue;
      this.tails.delete(waiting);
      waiting.timer?.cancel();
      this.respond(waiting.request, waiting.done, waiting.gate);
    }
  }

  stop(): void {
    this.stopped = true;
    for (const { request } of this.confirming.values()) this.failed(request, "stopping");
    for (const waiting of this.tails) {
      waiting.timer?.cancel();
      waiting.done(new LogError("stopping", "the node is stopping"), undefined as never);
    }
    this.tails.clear();
  }
}

function toReadEntry(entry: Entry): ReadEntry {
  return { index: entry.index, term: entry.term, body: bodyOf(entry) };
}
