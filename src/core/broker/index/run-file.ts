import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import type { DiskFile } from "../../io/disk.ts";
import { asFault } from "../../io/faults.ts";
import type { Layout } from "./layouts.ts";
import { type Cursor, firstNotBelow, type KeyRange, type Run, type Span } from "./run.ts";
import {
  decodeFooter,
  doublesOf,
  type Footer,
  footerBytes,
  pageChecksum,
  pageFields,
  runName,
  type TablePages,
} from "./run-format.ts";

/** A run was replaced or discarded while it was being read. The reader starts again. */
export class RunRetired extends Error {
  override readonly name = "RunRetired";
}

/** The recently used pages of all run files. */
export class PageCache {
  private recent = new Map<number, Float64Array>();
  private older = new Map<number, Float64Array>();
  private readonly pagesMax: number;
  private files = 0;

  constructor(pagesMax: number) {
    this.pagesMax = pagesMax;
  }

  /** @returns the key of a new file's page 0. */
  register(): number {
    return this.files++ * 2 ** 24;
  }

  get(key: number): Float64Array | undefined {
    const recent = this.recent.get(key);
    const older = recent === undefined ? this.older.get(key) : undefined;
    if (older !== undefined) this.set(key, older);
    return recent ?? older;
  }

  set(key: number, page: Float64Array): void {
    if (2 * this.recent.size >= this.pagesMax) [this.older, this.recent] = [this.recent, new Map()];
    this.recent.set(key, page);
  }
}

export interface RunFileOptions {
  readonly span: Span;
  readonly seed: number;
  readonly cache: PageCache;
  /** A page is corrupt or unreadable. The run must be retired. */
  corrupt(run: RunFile, why: string): void;
}

const noRecords = new Float64Array(0);
/** Pages per read of a merge. */
const bulkPages = 16;
const verifiedPages = 128;
const readAttempts = 2;

/** An immutable run on disk. */
export class RunFile implements Run {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  private readonly file: DiskFile;
  private readonly footer: Footer;
  private readonly options: RunFileOptions;
  private readonly cacheKey: number;
  private reads = 0;
  /** Set once the run is retired. It is called when no read is in flight. */
  private close: (() => void) | undefined;

  private constructor(file: DiskFile, bytes: number, footer: Footer, options: RunFileOptions) {
    this.from = options.span.from;
    this.to = options.span.to;
    this.bytes = bytes;
    this.file = file;
    this.footer = footer;
    this.options = options;
    this.cacheKey = options.cache.register();
  }

  /** @throws if the footer is invalid. The caller then closes the file. */
  static *open(file: DiskFile, options: RunFileOptions): Task<RunFile> {
    const bytes = yield* wait<number>((done) => file.size(done));
    const tail = yield* wait<Uint8Array>((done) =>
      file.read(Math.max(0, bytes - footerBytes), footerBytes, done),
    );
    const footer = decodeFooter(tail, options.seed);
    if (footer === undefined)
      throw new LogError("damaged", "its footer is corrupt, or belongs to another log");
    return new RunFile(file, bytes, footer, options);
  }

  get name(): string {
    return runName(this);
  }

  /** Closes the file once the reads in flight have completed. */
  retire(closed: () => void): void {
    this.close = () => this.file.close(closed);
    if (this.reads === 0) this.close();
  }

  *seek({ number: table, width }: Layout, { isBelow }: KeyRange): Task<Cursor> {
    const { first, root } = this.footer.tables[table] as TablePages;
    if (root < first) return { records: noRecords, at: 0, end: 0 };
    for (let number = root; ;) {
      const page = this.options.cache.get(this.cacheKey + number) ?? (yield* this.load(number));
      const isLeaf = page[pageFields.level] === 0;
      const size = isLeaf ? width : width + 1;
      const records = { from: pageFields.records, to: page[pageFields.end] as number, width: size };
      const at = firstNotBelow(page, records, isBelow);
      if (isLeaf)
        return leafCursor({ records: page, at, end: records.to }, { first: number + 1, root }, (next) =>
          this.page(next),
        );
      // The range may begin under the last child whose first record is below it.
      number = page[Math.max(records.from, at - size) + width] as number;
    }
  }

  /** A cursor over a whole table that bypasses the cache. */
  all({ number: table }: Layout): Cursor {
    const pages = this.footer.tables[table] as TablePages;
    const read = (number: number): Task<Float64Array[]> =>
      this.read(number, Math.min(bulkPages, pages.root + 1 - number));
    let ahead: Float64Array[] = [];
    return leafCursor({ records: noRecords, at: 0, end: 0 }, pages, function* (number) {
      if (ahead.length === 0) ahead = yield* read(number);
      return ahead.shift() as Float64Array;
    });
  }

  /** Verifies some pages. @returns the number of the page after them; undefined at the end of the file. */
  *verify(first: number): Task<number | undefined> {
    const end = (this.bytes - footerBytes) / this.footer.pageBytes;
    const count = Math.min(verifiedPages, end - first);
    if (count > 0) yield* this.read(first, count);
    return first + count < end ? first + count : undefined;
  }

  private *page(number: number): Task<Float64Array> {
    return this.options.cache.get(this.cacheKey + number) ?? (yield* this.load(number));
  }

  private *load(number: number): Task<Float64Array> {
    const page = (yield* this.read(number, 1))[0] as Float64Array;
    this.options.cache.set(this.cacheKey + number, page);
    return page;
  }

  /** @throws RunRetired */
  private *read(first: number, count: number): Task<Float64Array[]> {
    let why = "";
    for (let attempt = 0; attempt < readAttempts && this.close === undefined; attempt++) {
      this.reads += 1;
      try {
        return yield* this.readVerified(first, count);
      } catch (error) {
        why = asFault(error).message;
      } finally {
        this.reads -= 1;
        if (this.reads === 0) (this.close as (() => void) | undefined)?.();
      }
    }
    if (this.close === undefined) this.options.corrupt(this, why);
    throw new RunRetired(`${this.name} is no longer in use`);
  }

  private *readVerified(first: number, count: number): Task<Float64Array[]> {
    const { pageBytes } = this.footer;
    const all = doublesOf(
      yield* wait<Uint8Array>((done) => this.file.read(first * pageBytes, count * pageBytes, done)),
    );
    return Array.from({ length: count }, (_, at) => {
      const page = all.subarray((at * pageBytes) / 8, ((at + 1) * pageBytes) / 8);
      if (page.byteLength !== pageBytes || page[0] !== pageChecksum(page, this.options.seed, first + at))
        throw new LogError("damaged", `page ${first + at} is corrupt`);
      return page;
    });
  }
}

/** Continues a cursor with the leaves among the given pages. */
function leafCursor(
  cursor: Cursor,
  { first, root }: TablePages,
  pageAt: (number: number) => Task<Float64Array>,
): Cursor {
  let next = first;
  cursor.more = function* () {
    while (next <= root) {
      const page = yield* pageAt(next++);
      if (page[pageFields.level] !== 0) continue;
      cursor.records = page;
      cursor.at = pageFields.records;
      cursor.end = page[pageFields.end] as number;
      return true;
    }
    return false;
  };
  return cursor;
}
