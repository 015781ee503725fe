import { assert } from "../../base/assert.ts";
import { LogError } from "../../base/errors.ts";
import { runTask, type Task } from "../../base/task.ts";
import type { DerivedFiles } from "../../commitlog/application.ts";
import { DiskFault } from "../../io/disk.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { TaskHealth } from "../../io/task-health.ts";
import type { Capacity } from "../capacity.ts";
import type { Layout } from "./layouts.ts";
import { MemoryRun } from "./memory-run.ts";
import { adjacentPrefix, chooseMerge } from "./merge-policy.ts";
import { type Cursor, type Run, type Span, wholeTable } from "./run.ts";
import { RunBuilder } from "./run-builder.ts";
import { type Place, RunDirectory } from "./run-directory.ts";
import { PageCache, RunFile, RunRetired } from "./run-file.ts";

/** While writes fail, unwritten runs beyond this multiple of `indexFlushBytes` are dropped and rebuilt later. */
const unwrittenFactor = 8;
/** Calls of `retry` before a failed write is repeated. A merge can fill a disk that is nearly full, so it waits longer. */
const flushPause = 2;
const mergePause = 600;

/**
 * The message index of one broker, a log-structured merge tree. Its runs cover disjoint spans of the commit
 * log. New records are sorted in memory, then flushed to a file, and files are merged in the background.
 *
 * Committed entries never change, so a run stays valid whatever state the broker restores. A span without a
 * run is a gap: queries that need it fail until `IndexRebuilder` has filled it from the log.
 */
export class IndexStore implements DerivedFiles {
  /** Receives the entries that the broker applies. */
  readonly live: RunBuilder;
  /** Runs that were found corrupt since the start. */
  corruptRuns = 0;
  tasks: TaskHealth | undefined;
  warn: (text: string) => void = () => undefined;
  private readonly base: number;
  private readonly capacity: Capacity;
  /** In order. The array is replaced on every change, so that a query can keep it. */
  private sealed: readonly Run[] = [];
  private expired = 0;
  /** Undefined until the index is opened. Without it, all runs stay in memory. */
  private directory: RunDirectory | undefined;
  private readonly flusher = { isBusy: false, pause: 0 };
  private readonly merger = { isBusy: false, pause: 0 };
  private flushRequests: (() => void)[] = [];
  private isFailing = false;
  /** Disk operations that `close` waits for. */
  private operations = 0;
  private closed: (() => void) | undefined;

  /** @param base the commit log offset of the group's first entry. */
  constructor(base: number, capacity: Capacity) {
    this.base = base;
    this.capacity = capacity;
    this.live = this.builderFrom(base);
  }

  /** A builder whose runs are added to this index. They must lie in a gap. */
  builderFrom(from: number): RunBuilder {
    return new RunBuilder(from, this.capacity.indexBufferRecords, (run) => {
      this.replace([], run);
      this.work();
    });
  }

  /** All runs, in order. */
  get runs(): readonly Run[] {
    return [...this.sealed, this.live.buffer];
  }

  get files(): readonly RunFile[] {
    return this.sealed.filter((run) => run instanceof RunFile);
  }

  private get unwritten(): readonly Run[] {
    return this.sealed.filter((run) => run instanceof MemoryRun);
  }

  private get unwrittenBytes(): number {
    return this.unwritten.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Whether records are arriving faster than they are written. */
  get isBehind(): boolean {
    return this.directory !== undefined && this.unwrittenBytes >= 2 * this.capacity.indexFlushBytes;
  }

  /** The parts of a span that no run covers, in order. */
  gaps({ from, to }: Span): readonly Span[] {
    const gaps: Span[] = [];
    let next = from;
    for (const run of this.runs) {
      if (run.from > next && next <= to) gaps.push({ from: next, to: Math.min(to, run.from - 1) });
      next = Math.max(next, run.to + 1);
    }
    return gaps;
  }

  /** Drops the runs that end before a commit log offset. */
  expire(before: number): void {
    this.expired = Math.max(this.expired, before);
    this.replace(this.sealed.filter(({ to }) => to < before));
  }

  open(place: Place, done: () => void): void {
    const directory = new RunDirectory(place, {
      pageBytes: this.capacity.indexPageBytes,
      pagesPerWrite: this.capacity.indexPagesPerWrite,
      cache: new PageCache(this.capacity.indexCachePages),
      warn: (text) => this.warn(text),
      corrupt: (run, why) => {
        this.corruptRuns += 1;
        this.warn(`Rebuilding ${directory.pathOf(run.name)} from the log: ${why}.`);
        this.replace([run]);
      },
    });
    runTask(directory.open(), (error, runs = []) => {
      if (error !== undefined) this.failed(error);
      this.directory = directory;
      this.sealed = runs;
      this.live.seal((runs.at(-1)?.to ?? -1) + 1);
      done();
    });
  }

  flush(index: number, done: () => void): void {
    this.live.reached(this.base + index);
    this.live.seal();
    if (this.directory === undefined || this.closed !== undefined) return done();
    this.flushRequests.push(done);
    this.work();
  }

  /** Call periodically. */
  retry(): void {
    for (const worker of [this.flusher, this.merger]) worker.pause = Math.max(0, worker.pause - 1);
    this.work();
  }

  close(done: () => void): void {
    this.closed = done;
    const finished = this.begin();
    for (const run of this.files) run.retire(this.begin());
    this.sealed = [];
    for (const request of this.flushRequests.splice(0)) request();
    finished();
  }

  /** Counts a disk operation. @returns what to call when it has completed. */
  private begin(): () => void {
    this.operations += 1;
    return () => {
      this.operations -= 1;
      if (this.operations === 0) this.closed?.();
    };
  }

  private replace(removed: readonly Run[], added?: Run): void {
    const kept = this.sealed.filter((run) => !removed.includes(run));
    if (added !== undefined) {
      assert(
        kept.every(({ from, to }) => to < added.from || from > added.to),
        "the runs of an index are disjoint",
      );
      kept.splice(kept.findLastIndex(({ to }) => to < added.from) + 1, 0, added);
    }
    this.sealed = kept;
    for (const run of removed) if (run instanceof RunFile) this.remove(run);
  }

  private remove(run: RunFile): void {
    const finished = this.begin();
    run.retire(() =>
      runTask((this.directory as RunDirectory).remove(run.name), (error) => {
        rethrowBug(error);
        finished();
      }),
    );
  }

  private work(): void {
    const { flusher, merger, directory } = this;
    if (directory === undefined || this.closed !== undefined) return;
    const { indexFlushBytes } = this.capacity;
    while (this.isFailing && this.unwrittenBytes > unwrittenFactor * indexFlushBytes)
      this.replace(this.unwritten.slice(0, 1));
    const isFlushDue = flusher.pause === 0 && this.unwrittenBytes >= indexFlushBytes;
    if (!flusher.isBusy && (isFlushDue || this.flushRequests.length > 0))
      this.start(flusher, this.flushAll(this.flushRequests.splice(0)), flushPause);
    const inputs = merger.isBusy || merger.pause > 0 ? undefined : chooseMerge(this.files);
    if (inputs !== undefined) this.start(merger, this.write(inputs), mergePause);
  }

  private start(worker: IndexStore["flusher"], task: Task<void>, pause: number): void {
    const finished = this.begin();
    worker.isBusy = true;
    runTask(task, (error) => {
      worker.isBusy = false;
      if (error !== undefined && !(error instanceof RunRetired)) {
        worker.pause = pause;
        this.failed(error);
      }
      this.work();
      finished();
    });
  }

  private failed(error: Error): void {
    if (!(error instanceof DiskFault || error instanceof LogError)) throw error;
    const advice =
      error instanceof DiskFault && error.code === "full" ? "Free some disk space" : "Check the disk";
    if (!this.isFailing) this.warn(`Cannot write the message index: ${error.message}. ${advice}.`);
    this.isFailing = true;
    this.tasks?.record("index-write", error);
  }

  /** @param requests are answered even if the flush fails: a snapshot may be needed to free disk space. */
  private *flushAll(requests: readonly (() => void)[]): Task<void> {
    try {
      const wanted = this.unwritten;
      for (;;) {
        const inputs = adjacentPrefix(wanted.filter((run) => this.sealed.includes(run)));
        if (inputs.length === 0) return;
        try {
          yield* this.write(inputs);
        } catch (error) {
          // One run has expired meanwhile, but the others must still be written.
          if (!(error instanceof RunRetired)) throw error;
        }
      }
    } finally {
      for (const request of requests) request();
    }
  }

  /** Replaces adjacent runs with one file. */
  private *write(inputs: readonly Run[]): Task<void> {
    const isWanted = (): boolean => inputs.every((run) => this.sealed.includes(run));
    const span = { from: (inputs[0] as Run).from, to: (inputs.at(-1) as Run).to };
    const written = yield* (this.directory as RunDirectory).write(span, {
      cursors: (layout) => cursorsOf(inputs, layout),
      expired: this.expired,
      checkWanted: () => {
        if (!isWanted()) throw new RunRetired("an input of the merge is no longer in use");
      },
    });
    this.isFailing = false;
    this.tasks?.record("index-write", undefined);
    // An input may expire while the file is synced and renamed. The file still replaces the others.
    const remaining = this.sealed.filter(({ from, to }) => to >= span.from && from <= span.to);
    const isCurrent =
      remaining.length > 0 &&
      remaining.every((run) => inputs.includes(run)) &&
      inputs.every((run) => remaining.includes(run) || run.to < this.expired);
    if (isCurrent) this.replace(remaining, written);
    else if (this.closed === undefined) this.remove(written);
    else written.retire(this.begin());
  }
}

function* cursorsOf(runs: readonly Run[], layout: Layout): Task<readonly Cursor[]> {
  const cursors: Cursor[] = [];
  for (const run of runs)
    cursors.push(run instanceof RunFile ? run.all(layout) : yield* run.seek(layout, wholeTable));
  return cursors;
}
