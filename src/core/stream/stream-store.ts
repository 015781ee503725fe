import { sameBytes } from "../base/bytes.ts";
import { pageSize } from "../base/page-size.ts";
import { type Call, forEachConcurrently, runTask, type Task, wait } from "../base/task.ts";
import { isAbsent, readCurrent } from "../io/current-metadata.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  MetadataFault,
  type MetadataOperation,
  type MetadataResult,
  type Watch,
  type Znode,
} from "../io/metadata.ts";
import { retried, withRetries } from "../io/metadata-retries.ts";
import { createParents } from "../io/parents.ts";
import { type Dlsn, dlsnOfText, shortDlsnText } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { type Commit, guardedChange } from "./guarded-change.ts";
import { type AgeOf, readProvenAges } from "./namespace-ages.ts";
import {
  decodeSegment,
  encodeSegment,
  hidesMore,
  isCompletedName,
  isSegmentName,
  isWithoutRecords,
  lastDlsnOf,
  type Segment,
  segmentName,
} from "./segment.ts";
import { checkNewName, partition } from "./stream-name.ts";

/** How many znodes `listNested` examines concurrently. */
const listBatchMax = 128;
/** How many segments `read` reads concurrently. A takeover waits for all, and there may be thousands. */
const segmentReadsMax = 32;
/** So many fit into one transaction, even under the longest name. */
const segmentWritesMax = 32;
/** Distinguish a stream that is being restored, and a restored one, from one that a client has created. */
const restoringToken = "restoring";
const restoredToken = "restored";
const nothing = new Uint8Array(0);
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const text = (value: string | number | bigint): Uint8Array => encoder.encode(String(value));

/**
 * Counters that every writer of a stream updates with compare-and-set, so that one of two concurrent writers
 * fails.
 */
export interface StreamCounters {
  /** `createdIn` is the zxid that created the stream. Versions restart in a new stream of the same name. */
  readonly segments: { readonly last: number; readonly version: number; readonly createdIn: bigint };
  readonly txid: { readonly last: bigint; readonly version: number };
}

/** The latest segment that `forget` has deleted, and the last record up to its end. */
interface Forgotten {
  readonly sequence: number;
  readonly last: Dlsn;
}

/** A DLSN, and the sequence number if later segments had only control records. */
function forgottenOf(data: Uint8Array): Forgotten | undefined {
  const [position = "", sequence] = decoder.decode(data).split(" ");
  const last = dlsnOfText(position);
  return last && { sequence: Number(sequence) || last.segment, last };
}

function forgottenText(last: Dlsn, before: Forgotten | undefined): string {
  if (!isWithoutRecords(last) || before?.sequence !== last.segment - 1) return shortDlsnText(last);
  return `${shortDlsnText(before.last)} ${last.segment}`;
}

/** Identifies one stream among all that have had its name. */
export type Creation = Pick<StreamCounters["segments"], "createdIn">;

interface RestoredCounters {
  readonly lastSegment: number;
  readonly lastTxid: bigint;
}

interface ZnodeContent {
  readonly path: string;
  readonly data: Uint8Array;
}

export interface StreamSegments extends StreamCounters {
  /** In sequence order. */
  readonly all: readonly Segment[];
  /** The znodes that were listed. Some may have been completed or deleted before they were read. */
  readonly names: readonly string[];
}

export interface DatedSegment {
  readonly segment: Segment;
  /**
   * The zxid that created its znode. Every writer, also DistributedLog's, creates a new one to complete a segment. So
   * does a restore; a truncation does not.
   */
  readonly storedIn: bigint;
}

/** Runs one or more tasks concurrently. @throws the first error, once all have ended. */
function* concurrently(tasks: readonly Task<void>[]): Task<void> {
  yield* wait<void>((done) => {
    let left = tasks.length;
    let failure: Error | undefined;
    for (const task of tasks)
      runTask(task, (error) => {
        failure ??= error;
        left -= 1;
        if (left === 0) done(failure, undefined);
      });
  });
}

/** The streams of one namespace, in DistributedLog's znode layout. */
export class StreamStore {
  private readonly metadata: Metadata;
  private readonly namespace: string;

  constructor(metadata: Metadata, namespace: string) {
    this.metadata = metadata;
    this.namespace = namespace;
  }

  /** The root znode of a stream's metadata. */
  pathOf(stream: string): string {
    return `${this.namespace}/${stream}/${partition}`;
  }

  /**
   * Creates a stream atomically. @returns false if it already exists. @throws LogError bad-configuration for
   * an invalid name.
   * @param token unique to this call. Without one, a retry after a lost response may return false for its own
   * stream. It is stored in a znode whose data DistributedLog ignores.
   */
  *create(stream: string, token = ""): Task<boolean> {
    checkNewName(stream);
    let wasRetried = false;
    const isCreated = yield* withRetries(this.metadata, (isRetry) => {
      wasRetried = isRetry;
      return this.createOnce(stream, token);
    });
    if (isCreated || !wasRetried || token === "") return isCreated;
    return yield* this.holds({ path: `${this.pathOf(stream)}/readLock`, data: text(token) });
  }

  /** @param restored its counters, if the stream comes from a backup. It then lacks the parent of its locks. */
  private *createOnce(stream: string, token: string, restored?: RestoredCounters): Task<boolean> {
    const root = `${this.namespace}/${stream}`;
    const base = this.pathOf(stream);
    const nodes: readonly (readonly [string, Uint8Array])[] = [
      [root, nothing],
      [base, nothing],
      [`${base}/maxtxid`, text(restored?.lastTxid ?? 0)],
      [`${base}/version`, new Uint8Array(4).fill(255)],
      ...(restored ? [] : [[`${base}/lock`, nothing] as const]),
      [`${base}/readLock`, text(token)],
      [`${base}/ledgers`, text(restored?.lastSegment ?? 0)],
      [`${base}/allocation`, nothing],
    ];
    const operations = nodes.map(([path, data]) => ({
      type: "create" as const,
      path,
      data,
      kind: "persistent" as const,
    }));
    try {
      try {
        yield* this.multi(operations);
      } catch (fault) {
        if (!isMetadataFault(fault, "no-node")) throw fault;
        yield* createParents(this.metadata, root);
        yield* this.multi(operations);
      }
      return true;
    } catch (fault) {
      if (isMetadataFault(fault, "node-exists"))
        return yield* this.createBelow(root, operations.slice(1), restored !== undefined);
      throw fault;
    }
  }

  /** Creates a stream whose znode exists as the parent of other streams. @returns false if it is more than that. */
  private *createBelow(
    root: string,
    operations: readonly MetadataOperation[],
    isRestored: boolean,
  ): Task<boolean> {
    // A znode with data holds a binding: it is another namespace. A restore creates those before any stream.
    if (!isRestored && (yield* this.retried<Znode>((done) => this.metadata.get(root, done))).data.length > 0)
      return false;
    try {
      yield* this.multi(operations);
      return true;
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
      return false;
    }
  }

  /**
   * Creates a stream from a backup, or continues to. No writer can lock it before it has all its segments.
   * @returns false if a client has created a stream of that name, or has opened it before it was complete.
   */
  restore(stream: string, counters: RestoredCounters, segments: readonly Segment[]): Task<boolean> {
    const store = this;
    const { metadata } = this;
    const base = this.pathOf(stream);
    const tokenPath = `${base}/readLock`;
    return withRetries(metadata, function* () {
      if (!(yield* store.createOnce(stream, restoringToken, counters))) {
        // Apache's writer creates a missing lock, so only the token proves that the stream is complete.
        const hasLock = !(yield* store.isAbsent(`${base}/lock`));
        const token = text(hasLock ? restoredToken : restoringToken);
        if (!(yield* store.holds({ path: tokenPath, data: token }))) return false;
        if (hasLock) return true;
      }
      const existing = new Set(
        yield* wait<readonly string[]>((done) => metadata.children(`${base}/ledgers`, done)),
      );
      const creations = segments
        .filter((segment) => !existing.has(segmentName(segment)))
        .map(
          (segment): MetadataOperation => ({
            type: "create",
            path: `${base}/ledgers/${segmentName(segment)}`,
            data: text(encodeSegment(segment)),
            kind: "persistent",
          }),
        );
      while (creations.length > pageSize(segmentWritesMax))
        yield* store.multi(creations.splice(0, pageSize(segmentWritesMax)));
      yield* store.multi([
        ...creations,
        { type: "create", path: `${base}/lock`, data: nothing, kind: "persistent" },
        { type: "set", path: tokenPath, data: text(restoredToken), version: anyVersion },
      ]);
      return true;
    });
  }

  /** Whether the stream comes from a backup. */
  isRestored(stream: string): Task<boolean> {
    return this.holds({ path: `${this.pathOf(stream)}/readLock`, data: text(restoredToken) });
  }

  /** Whether a writer holds the stream's lock, or waits for it. */
  *isLocked(stream: string): Task<boolean> {
    const path = `${this.pathOf(stream)}/lock`;
    return (yield* this.current<readonly string[]>((done) => this.metadata.children(path, done))).length > 0;
  }

  /** @param path as `pathOf` returns it, in any namespace. */
  isAbsent(path: string): Task<boolean> {
    return isAbsent(this.metadata, path);
  }

  /** Runs reads that see every change that was committed before this call. */
  readCurrent<T>(read: () => Task<T>): Task<T> {
    return readCurrent(this.metadata, read);
  }

  /**
   * The full names of all streams, sorted. @throws as `list`.
   * @param attempt runs the visit of each name, and may contain its fault.
   * @param boundary the streams below a znode that has a child of this name are omitted.
   */
  *listNested(
    attempt: (visit: Task<void>) => Task<void> = (visit) => visit,
    boundary?: string,
  ): Task<readonly string[]> {
    const unvisited = [...(yield* this.list())];
    const streams: string[] = [];
    while (unvisited.length > 0)
      yield* concurrently(
        unvisited
          .splice(-pageSize(listBatchMax))
          .map((name) => attempt(this.visit(name, streams, unvisited, boundary))),
      );
    return streams.sort();
  }

  /** Adds a name to `streams` if it is a stream, and the names below it to `unvisited`. */
  private *visit(
    name: string,
    streams: string[],
    unvisited: string[],
    boundary: string | undefined,
  ): Task<void> {
    const path = `${this.namespace}/${name}`;
    try {
      const children = yield* this.retried<readonly string[]>((done) => this.metadata.children(path, done));
      if (children.includes(partition)) {
        streams.push(name);
        if (children.length === 1) return;
      }
      // A znode with data holds a binding: it is another namespace, even if it is also a stream of this one.
      if ((yield* this.retried<Znode>((done) => this.metadata.get(path, done))).data.length > 0) return;
      if (boundary !== undefined && children.includes(boundary)) return;
      for (const child of children) if (child !== partition) unvisited.push(`${name}/${child}`);
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
  }

  /**
   * The names directly below the namespace, sorted, as DistributedLog lists them: `a` for the stream `a/b`.
   * @throws StreamFault no-such-stream when there is no such namespace.
   */
  *list(): Task<readonly string[]> {
    try {
      const names = yield* this.current<readonly string[]>((done) =>
        this.metadata.children(this.namespace, done),
      );
      return names.filter((name) => !name.startsWith("."));
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
      throw new StreamFault("no-such-stream", `namespace ${this.namespace} does not exist`, fault);
    }
  }

  /**
   * @throws MetadataFault no-node when there is no such stream. @param watch fires once when a segment is
   * added or removed. Without one, the result includes every change that was committed before this call.
   */
  *read(stream: string, watch?: Watch): Task<StreamSegments> {
    const base = this.pathOf(stream);
    // Read the counters first, so that any later change makes the next conditional write fail.
    const get: Call<Znode> = (done) => this.metadata.get(`${base}/ledgers`, done);
    const segments = yield* watch === undefined ? this.current(get) : this.retried(get);
    const txid = yield* this.retried<Znode>((done) => this.metadata.get(`${base}/maxtxid`, done));
    const names = yield* this.retried<readonly string[]>((done) =>
      this.metadata.children(`${base}/ledgers`, done, watch),
    );
    const all: Segment[] = [];
    const store = this;
    function* add(name: string): Task<void> {
      const segment = yield* store.segmentOrCompleted(stream, name);
      if (segment !== undefined) all.push(segment);
    }
    yield* forEachConcurrently(names.filter(isCompletedName).reverse(), segmentReadsMax, add);
    // Read the segment in progress last. If it still is then, retention has kept its predecessor.
    for (const name of names.toReversed())
      if (isSegmentName(name) && !isCompletedName(name)) yield* add(name);
    all.sort(
      (a, b) =>
        a.sequence - b.sequence || Number(b.completed !== undefined) - Number(a.completed !== undefined),
    );
    const { version, createdIn } = segments.stat;
    return {
      all: all.filter((one, at) => all[at - 1]?.sequence !== one.sequence),
      names: names.filter(isSegmentName),
      segments: { last: Number(counterOf(stream, segments)), version, createdIn },
      txid: { last: counterOf(stream, txid), version: txid.stat.version },
    };
  }

  /** @param name the segment's znode. @returns undefined if it has since been completed or deleted. */
  *segment(stream: string, name: string): Task<Segment | undefined> {
    return (yield* this.datedSegment(stream, name))?.segment;
  }

  /** As `segment`, but finds a segment in progress also if it has since been completed. */
  *segmentOrCompleted(stream: string, name: string): Task<Segment | undefined> {
    const segment = yield* this.segment(stream, name);
    if (segment !== undefined || isCompletedName(name)) return segment;
    return yield* this.segment(stream, name.replace("inprogress", "logrecs"));
  }

  /** As `segment`, with the zxid of its znode. */
  *datedSegment(stream: string, name: string): Task<DatedSegment | undefined> {
    const path = `${this.pathOf(stream)}/ledgers/${name}`;
    try {
      const { data, stat } = yield* this.retried<Znode>((done) => this.metadata.get(path, done));
      return { segment: decodeSegment(decoder.decode(data)), storedIn: stat.createdIn };
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return undefined;
      throw fault;
    }
  }

  provenAges(): Task<AgeOf> {
    return readProvenAges(this.metadata, this.namespace);
  }

  /** The znode names of the completed segments, in order. */
  *completedNames(stream: string): Task<readonly string[]> {
    return (yield* this.segmentNames(stream)).filter(isCompletedName);
  }

  /** The znode names of all segments, in order. */
  *segmentNames(stream: string): Task<readonly string[]> {
    const path = `${this.pathOf(stream)}/ledgers`;
    const names = yield* this.retried<readonly string[]>((done) => this.metadata.children(path, done));
    const sorted = names.filter(isSegmentName).sort();
    return [...sorted.filter(isCompletedName), ...sorted.filter((name) => !isCompletedName(name))];
  }

  /** Records the ledger id for the next segment. @throws MetadataFault as `begin`. */
  *reserve(stream: string, ledgerId: bigint, { segments }: StreamCounters): Task<StreamCounters["segments"]> {
    const base = this.pathOf(stream);
    const { last, version } = segments;
    const count = { type: "set" as const, path: `${base}/ledgers`, data: text(last), version };
    const allocation = { path: `${base}/allocation`, data: text(ledgerId) };
    try {
      yield* this.advance(stream, segments, allocation, [
        count,
        { ...allocation, type: "set", version: anyVersion },
      ]);
    } catch (fault) {
      // DistributedLog creates this znode only for some streams.
      if (!isMetadataFault(fault, "no-node") || fault.path !== allocation.path) throw fault;
      yield* this.advance(stream, segments, allocation, [
        count,
        { ...allocation, type: "create", kind: "persistent" },
      ]);
    }
    return { ...segments, version: nextVersion(version) };
  }

  /** The reserved ledger, whose segment has not started. */
  *reserved(stream: string): Task<bigint | undefined> {
    const path = `${this.pathOf(stream)}/allocation`;
    try {
      const { data } = yield* this.retried<Znode>((done) => this.metadata.get(path, done));
      const recorded = decoder.decode(data);
      return /^\d{1,19}$/.test(recorded) ? BigInt(recorded) : undefined;
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return undefined;
      throw fault;
    }
  }

  /** Adds an in-progress segment. @throws MetadataFault bad-version if another writer got there first. */
  *begin(stream: string, segment: Segment, { segments }: StreamCounters): Task<StreamCounters["segments"]> {
    const base = `${this.pathOf(stream)}/ledgers`;
    const started = { path: `${base}/${segmentName(segment)}`, data: text(encodeSegment(segment)) };
    yield* this.advance(stream, segments, started, [
      { ...started, type: "create", kind: "persistent" },
      { type: "set", path: base, data: text(segment.sequence), version: segments.version },
      // Clear the reservation, or DistributedLog's next writer would delete this ledger.
      { type: "set", path: `${this.pathOf(stream)}/allocation`, data: nothing, version: anyVersion },
    ]);
    return { ...segments, last: segment.sequence, version: nextVersion(segments.version) };
  }

  /** Replaces the in-progress segment with a completed one. @throws MetadataFault as `begin`. */
  *complete(stream: string, segment: Segment, counters: StreamCounters): Task<StreamCounters> {
    const base = this.pathOf(stream);
    const { segments, txid } = counters;
    const last = segment.completed?.lastTxid ?? txid.last;
    const open = segmentName({ ...segment, completed: undefined });
    const completed = { path: `${base}/ledgers/${segmentName(segment)}`, data: text(encodeSegment(segment)) };
    yield* this.advance(stream, segments, completed, [
      // Check the version first. Another writer may have deleted the segment, and `no-node` means a missing stream.
      { type: "set", path: `${base}/ledgers`, data: text(segments.last), version: segments.version },
      { ...completed, type: "create", kind: "persistent" },
      { type: "remove", path: `${base}/ledgers/${open}`, version: anyVersion },
      { type: "set", path: `${base}/maxtxid`, data: text(last), version: txid.version },
    ]);
    return {
      segments: { ...segments, version: nextVersion(segments.version) },
      txid: { last, version: nextVersion(txid.version) },
    };
  }

  /**
   * Commits a transaction that is conditional on the segment counter's version, and increments it.
   * @param witness one of its writes, by which a retry recognises that the next version is its own.
   */
  private advance(
    stream: string,
    segments: StreamCounters["segments"],
    witness: ZnodeContent,
    operations: readonly MetadataOperation[],
  ): Task<void> {
    const store = this;
    let mayHaveCommitted = false;
    return guardedChange(this.metadata, this.pathOf(stream), segments.createdIn, function* (commit) {
      const version = yield* store.checkNotReplaced(stream, segments);
      if (mayHaveCommitted && version === nextVersion(segments.version) && (yield* store.holds(witness)))
        return;
      // If the version was already stale, the witness is another writer's: a repeated reservation equals the first.
      mayHaveCommitted = version === segments.version;
      yield* commit(operations);
    });
  }

  private *holds({ path, data }: ZnodeContent): Task<boolean> {
    try {
      return sameBytes((yield* this.retried<Znode>((done) => this.metadata.get(path, done))).data, data);
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return false;
      throw fault;
    }
  }

  /**
   * Confirms that everything read since `createdIn` was read belongs to one stream.
   * @returns the segment counter's version.
   * @throws MetadataFault bad-version if the stream has been deleted and created again.
   */
  *checkNotReplaced(stream: string, { createdIn }: Creation): Task<number> {
    const path = `${this.pathOf(stream)}/ledgers`;
    const { stat } = yield* this.current<Znode>((done) => this.metadata.get(path, done));
    if (stat.createdIn !== createdIn) throw new MetadataFault("bad-version", path);
    return stat.version;
  }

  /**
   * Truncates more of a completed segment. Does nothing if the segment has been deleted, or if another client
   * has truncated at least as much.
   */
  *replace(stream: string, segment: Segment): Task<void> {
    const store = this;
    const path = `${this.pathOf(stream)}/ledgers/${segmentName(segment)}`;
    const data = text(encodeSegment(segment));
    yield* this.changeSegment(stream, segment, function* (commit) {
      const znode = yield* store.current<Znode>((done) => store.metadata.get(path, done));
      const stored = decodeSegment(decoder.decode(znode.data));
      if (stored.ledgerId !== segment.ledgerId || !hidesMore(segment, stored)) return;
      yield* commit([{ type: "set", path, data, version: znode.stat.version }]);
    });
  }

  /**
   * Deletes a segment's znode. The caller deletes its ledger. Another writer may have deleted an empty segment
   * first and reused its name, so the deletion is conditional on the version that starting a segment changes.
   */
  *forget(stream: string, segment: Segment): Task<void> {
    const store = this;
    const base = this.pathOf(stream);
    const parent = `${base}/ledgers`;
    const name = segmentName(segment);
    yield* this.changeSegment(stream, segment, function* (commit) {
      const { stat } = yield* store.current<Znode>((done) => store.metadata.get(parent, done));
      const stored = yield* store.segment(stream, name);
      if (stored?.ledgerId !== segment.ledgerId) return;
      const last = lastDlsnOf(stored);
      const operations: MetadataOperation[] = [
        { type: "check", path: parent, version: stat.version },
        { type: "remove", path: `${parent}/${name}`, version: anyVersion },
      ];
      if (last !== undefined) {
        // DistributedLog ignores the data of this znode.
        const { data, stat } = yield* store.retried<Znode>((done) => store.metadata.get(base, done));
        const forgotten = forgottenText(last, forgottenOf(data));
        operations.push({ type: "set", path: base, data: text(forgotten), version: stat.version });
      }
      yield* commit(operations);
    });
  }

  /** It proves that a reader has missed nothing. Earlier releases and DistributedLog do not record it. */
  *lastForgotten(stream: string): Task<Forgotten | undefined> {
    const { data } = yield* this.current<Znode>((done) => this.metadata.get(this.pathOf(stream), done));
    return forgottenOf(data);
  }

  /** Repeats a conditional change until it succeeds, or the segment no longer exists. */
  private *changeSegment(
    stream: string,
    { ledgerId }: Segment,
    attempt: (commit: Commit) => Task<void>,
  ): Task<void> {
    for (;;) {
      try {
        return yield* guardedChange(this.metadata, this.pathOf(stream), ledgerId, attempt);
      } catch (fault) {
        if (isMetadataFault(fault, "no-node")) return;
        if (!isMetadataFault(fault, "bad-version")) throw fault;
      }
    }
  }

  /**
   * Atomically deletes a stream that has no segments. Nested streams and namespaces are kept.
   * @returns false if something, such as a segment or a lock, was added or deleted concurrently; true once the
   * stream no longer exists, even if another has its name.
   */
  *remove(stream: string, { createdIn }: Creation): Task<boolean> {
    const store = this;
    const { metadata } = this;
    const root = `${this.namespace}/${stream}`;
    const base = this.pathOf(stream);
    try {
      yield* guardedChange(metadata, base, createdIn, function* (commit, guard) {
        yield* store.checkNotReplaced(stream, { createdIn });
        const below = (yield* store.treeOf(base)).filter((path) => path !== guard);
        const siblings = yield* store.retried<readonly string[]>((done) => metadata.children(root, done));
        const paths = siblings.length > 1 ? below : [...below, root];
        yield* commit(paths.map((path) => ({ type: "remove", path, version: anyVersion })));
      });
      return true;
    } catch (fault) {
      if (isMetadataFault(fault, "bad-version")) return true;
      if (isMetadataFault(fault, "not-empty")) return false;
      if (!isMetadataFault(fault, "no-node")) throw fault;
      return yield* this.isAbsent(base);
    }
  }

  /** @throws MetadataFault no-node when there is no such stream. */
  *creation(stream: string): Task<Creation> {
    const path = `${this.pathOf(stream)}/ledgers`;
    return (yield* this.retried<Znode>((done) => this.metadata.get(path, done))).stat;
  }

  /** A znode and its descendants, children first. Segments are skipped. */
  private *treeOf(path: string): Task<readonly string[]> {
    const names = yield* this.retried<readonly string[]>((done) => this.metadata.children(path, done));
    const paths: string[] = [];
    for (const name of names)
      if (!isSegmentName(name)) paths.push(...(yield* this.treeOf(`${path}/${name}`)));
    return [...paths, path];
  }

  private current<T>(call: Call<T>): Task<T> {
    return readCurrent(this.metadata, () => wait(call));
  }

  private retried<T>(call: Call<T>): Task<T> {
    return retried(this.metadata, call);
  }

  private *multi(operations: readonly MetadataOperation[]): Task<readonly MetadataResult[]> {
    return yield* wait<readonly MetadataResult[]>((done) => this.metadata.multi(operations, done));
  }
}

function counterOf(stream: string, { data }: Znode): bigint {
  const text = decoder.decode(data);
  try {
    return BigInt(text);
  } catch (cause) {
    const why = `its metadata has ${JSON.stringify(text.slice(0, 40))} where a number is expected`;
    throw new StreamFault("damaged", `stream ${stream} is corrupt: ${why}`, cause);
  }
}

/** Versions have 32 bits. */
function nextVersion(version: number): number {
  return (version + 1) | 0;
}
