import { type Task, wait } from "../../base/task.ts";
import type { DiskFile } from "../../io/disk.ts";
import { type Layout, layouts } from "./layouts.ts";
import { Merger } from "./merger.ts";
import type { Cursor } from "./run.ts";
import { bytesOfDoubles, encodeFooter, pageChecksum, pageFields, type TablePages } from "./run-format.ts";

/** Unsynced pages. Syncing a large file at once would delay the log's own syncs. */
const pagesPerSync = 1_024;

export interface RunSource {
  /** Cursors over the whole table in each input. */
  cursors(layout: Layout): Task<readonly Cursor[]>;
  /** The records of entries before this commit log offset are dropped. */
  readonly expired: number;
  /** Called between writes. It throws to cancel. */
  checkWanted(): void;
}

/** Merges runs into a run file. */
export class RunWriter {
  private readonly file: DiskFile;
  private readonly seed: number;
  private readonly pageBytes: number;
  private readonly pagesPerWrite: number;
  /** The unfinished page of each level of the current table. */
  private levels: Float64Array[] = [];
  private unwritten: Uint8Array[] = [];
  private pages = 0;
  private syncedPages = 0;

  constructor(
    file: DiskFile,
    { seed, pageBytes, pagesPerWrite }: Readonly<Record<"seed" | "pageBytes" | "pagesPerWrite", number>>,
  ) {
    this.file = file;
    this.seed = seed;
    this.pageBytes = pageBytes;
    this.pagesPerWrite = pagesPerWrite;
  }

  /** Writes and syncs the whole file. */
  *write(source: RunSource): Task<void> {
    const tables: TablePages[] = [];
    for (const layout of layouts) {
      const first = this.pages;
      yield* this.writeTable(layout, source);
      tables.push({ first, root: this.pages - 1 });
    }
    yield* this.flush(bytesOfDoubles(encodeFooter({ pageBytes: this.pageBytes, tables }, this.seed)));
    yield* wait<void>((done) => this.file.sync(done));
  }

  private *writeTable(layout: Layout, source: RunSource): Task<void> {
    const { width, origin } = layout;
    const { expired } = source;
    const merger = yield* Merger.of(layout, yield* source.cursors(layout));
    this.levels = [];
    for (let { top } = merger; top !== undefined; top = merger.top) {
      if (Math.abs(top.records[top.at + origin] as number) >= expired)
        this.add(0, width, top.records, top.at);
      if (!merger.step()) yield* merger.refill();
      if (this.unwritten.length < this.pagesPerWrite) continue;
      yield* this.flush();
      source.checkWanted();
    }
    // Finishing a page may add a level. The page of the last level is the root.
    for (let level = 0; level < this.levels.length; level++)
      this.finishPage(level, width, level === this.levels.length - 1);
  }

  /** @param child the page number that follows a record above the leaves. */
  private add(level: number, width: number, records: Float64Array, at: number, child = 0): void {
    const size = level === 0 ? width : width + 1;
    let page = this.levels[level];
    if (page === undefined || (page[pageFields.end] as number) + size > page.length) {
      if (page !== undefined) this.finishPage(level, width, false);
      page = new Float64Array(this.pageBytes / 8);
      page[pageFields.level] = level;
      page[pageFields.end] = pageFields.records;
      this.levels[level] = page;
    }
    const end = page[pageFields.end] as number;
    for (let field = 0; field < width; field++) page[end + field] = records[at + field] as number;
    if (level > 0) page[end + width] = child;
    page[pageFields.end] = end + size;
  }

  private finishPage(level: number, width: number, isRoot: boolean): void {
    const page = this.levels[level] as Float64Array;
    const number = this.pages++;
    page[0] = pageChecksum(page, this.seed, number);
    this.unwritten.push(bytesOfDoubles(page));
    if (!isRoot) this.add(level + 1, width, page, pageFields.records, number);
  }

  private *flush(...footer: Uint8Array[]): Task<void> {
    const { unwritten, pages } = this;
    const offset = (pages - unwritten.length) * this.pageBytes;
    this.unwritten = [];
    yield* wait<void>((done) => this.file.write(offset, [...unwritten, ...footer], done));
    if (pages - this.syncedPages < pagesPerSync) return;
    this.syncedPages = pages;
    yield* wait<void>((done) => this.file.sync(done));
  }
}
