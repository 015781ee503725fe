import { type Task, wait } from "../../base/task.ts";
import type { DerivedFiles } from "../../commitlog/application.ts";
import type { DiskFile } from "../../io/disk.ts";
import { asFault } from "../../io/faults.ts";
import { createEmpty } from "../../io/replace-file.ts";
import type { Span } from "./run.ts";
import { RunFile, type RunFileOptions } from "./run-file.ts";
import { runName, runSeed, spanOfName } from "./run-format.ts";
import { type RunSource, RunWriter } from "./run-writer.ts";

export type Place = Parameters<DerivedFiles["open"]>[0];

export interface RunDirectoryOptions extends Pick<RunFileOptions, "cache" | "corrupt"> {
  readonly pageBytes: number;
  readonly pagesPerWrite: number;
  warn(text: string): void;
}

const unfinishedSuffix = ".new";

/** The run files of an index. A file's name is its span, and a file has that name only once it is synced. */
export class RunDirectory {
  private readonly place: Place;
  private readonly options: RunDirectoryOptions;

  constructor(place: Place, options: RunDirectoryOptions) {
    this.place = place;
    this.options = options;
  }

  pathOf(name: string): string {
    return `${this.place.directory}/${name}`;
  }

  /**
   * Opens the valid runs, and removes unfinished ones and the inputs of a merge that a crash left behind.
   * @returns disjoint runs, in order.
   */
  *open(): Task<RunFile[]> {
    const { disk, directory } = this.place;
    yield* wait<void>((done) => disk.makeDirectory(directory, done));
    // A killed process may have renamed a merged file without a sync.
    yield* wait<void>((done) => disk.syncDirectory(directory, done));
    const names = yield* wait<readonly string[]>((done) => disk.list(directory, done));
    for (const name of names) if (name.endsWith(unfinishedSuffix)) yield* this.remove(name);
    const spans = names
      .flatMap((name) => spanOfName(name) ?? [])
      .sort((a, b) => a.from - b.from || b.to - a.to);
    const runs: RunFile[] = [];
    for (const span of spans) {
      const name = runName(span);
      try {
        if (span.from <= (runs.at(-1)?.to ?? -1)) yield* this.remove(name);
        else runs.push(yield* this.openRun(span));
      } catch (error) {
        this.options.warn(`Rebuilding ${this.pathOf(name)} from the log: ${asFault(error).message}.`);
        yield* this.remove(name);
      }
    }
    return runs;
  }

  private *openRun(span: Span): Task<RunFile> {
    const { disk, owner } = this.place;
    const file = yield* wait<DiskFile>((done) => disk.open(this.pathOf(runName(span)), "existing", done));
    try {
      return yield* RunFile.open(file, { ...this.options, span, seed: runSeed(owner, span) });
    } catch (error) {
      yield* ignoringErrors((done) => file.close(done));
      throw error;
    }
  }

  /** Writes a run durably. On failure, it leaves no unfinished file. */
  *write(span: Span, source: RunSource): Task<RunFile> {
    const { disk, directory, owner } = this.place;
    const name = runName(span);
    const unfinished = name + unfinishedSuffix;
    // The disk may have been full when the index was opened.
    yield* wait<void>((done) => disk.makeDirectory(directory, done));
    const file = yield* createEmpty(disk, directory, unfinished);
    try {
      try {
        yield* new RunWriter(file, { ...this.options, seed: runSeed(owner, span) }).write(source);
      } finally {
        yield* ignoringErrors((done) => file.close(done));
      }
      yield* wait<void>((done) => disk.rename(this.pathOf(unfinished), this.pathOf(name), done));
    } catch (error) {
      yield* this.remove(unfinished);
      throw error;
    }
    yield* wait<void>((done) => disk.syncDirectory(directory, done));
    return yield* this.openRun(span);
  }

  /** A file that cannot be removed now is found again at the next start. */
  remove(name: string): Task<void> {
    return ignoringErrors((done) => this.place.disk.remove(this.pathOf(name), done));
  }
}

const ignoringErrors = (call: (done: () => void) => void): Task<void> =>
  wait<void>((done) => call(() => done(undefined, undefined)));
