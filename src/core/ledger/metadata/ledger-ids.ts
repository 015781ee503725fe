import { type Task, wait } from "../../base/task.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  MetadataFault,
  type MetadataOperation,
  type MetadataResult,
  type NodeKind,
  type ZnodeStat,
} from "../../io/metadata.ts";
import { unlessMissing } from "./unless-missing.ts";

const nothing: Uint8Array = new Uint8Array(0);

/** Creates an empty persistent znode and its ancestors, unless they exist. `root` must exist. */
export function* ensureNode(metadata: Metadata, root: string, below: string): Task<void> {
  let path = root;
  for (const name of below.split("/")) {
    path += `/${name}`;
    try {
      yield* wait<string>((done) => metadata.create(path, nothing, "persistent", done));
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
    }
  }
}

const createAttemptsMax = 3;

/** Creates a znode, and any missing ancestors. */
export function createBelow(
  metadata: Metadata,
  root: string,
  below: string,
  data: Uint8Array,
  kind: NodeKind,
): Task<string> {
  return withAncestors(metadata, root, below, () =>
    wait<string>((done) => metadata.create(`${root}/${below}`, data, kind, done)),
  );
}

/** Creates the missing ancestors of a znode. @param create creates it, alone or as the first operation of a multi. */
export function* withAncestors<T>(
  metadata: Metadata,
  root: string,
  below: string,
  create: () => Task<T>,
): Task<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return yield* create();
    } catch (fault) {
      // Retry, because another client may delete an empty parent concurrently.
      if (!isMetadataFault(fault, "no-node") || fault.operation > 0 || attempt === createAttemptsMax)
        throw fault;
    }
    const parent = below.slice(0, below.lastIndexOf("/"));
    yield* ensureNode(metadata, root, parent);
  }
}

const idMax31 = 2 ** 31 - 1;

type IdTest = (id: bigint) => Task<boolean>;

/**
 * Allocates a cluster-wide unique ledger id from ZooKeeper's sequential znode counter. Once its 31 bits are
 * exhausted, further counters under `idgen-long` supply the upper half of 63-bit ids.
 * @param isTaken is asked after the counter has passed an id, and makes the allocation skip it.
 */
export function* newLedgerId(metadata: Metadata, root: string, isTaken?: IdTest): Task<bigint> {
  const long = yield* wait<unknown>((done) => metadata.exists(`${root}/idgen-long`, done));
  if (long === undefined) {
    const id = yield* nextOf(metadata, root, 0, isTaken);
    if (id !== undefined) return id;
    yield* ensureNode(metadata, root, "idgen-long");
  }
  return yield* longId(metadata, root, isTaken);
}

/** The znode that counts the ids with this upper half. */
function counterOf(high: number): string {
  return high === 0 ? "idgen" : `idgen-long/HOB-${String(high).padStart(10, "0")}`;
}

/** Whether a counter has passed this id. A stale read can only miss that. */
export function* isIssued(metadata: Metadata, root: string, id: bigint): Task<boolean> {
  const stat = yield* counterStat(metadata, root, Number(id >> 32n));
  if (stat === undefined) return false;
  // Each id creates a child, and `childrenVersion` also counts their deletions.
  const issued = stat.version > 0 ? idMax31 + 1 : ((stat.childrenVersion >>> 0) + stat.childrenCount) / 2;
  return Number(BigInt.asUintN(32, id)) < issued;
}

function counterStat(metadata: Metadata, root: string, high: number): Task<ZnodeStat | undefined> {
  return wait<ZnodeStat | undefined>((done) => metadata.exists(`${root}/${counterOf(high)}`, done));
}

/** Larger ids were chosen by users: a counter gets this far only to skip such an id. */
export const counterIdMax: bigint = 2n ** 52n;

/** An upper bound for each of the two ranges of ids; -1 for an empty range. */
export interface IdBounds {
  /** Up to `counterIdMax`. */
  readonly counted: bigint;
  /** Above it. */
  readonly chosen: bigint;
}

/** A counter only moves in steps of one, so a larger gap is skipped by starting the next counter. */
const stepsMax = 1_000_000n;
const stepsPerMultiMax = 500n;

/** Advances the id counter, so that every later id is above `past`. @returns the last id that was skipped. */
export function* advanceLedgerIds(metadata: Metadata, root: string, past: bigint): Task<bigint> {
  for (;;) {
    const id = yield* newLedgerId(metadata, root);
    if (id >= counterIdMax) return yield* skipUnreportedIds(metadata, root, id);
    if (id >= past) return id;
    const gap = past - id;
    if (gap > stepsMax) {
      yield* ensureNode(metadata, root, counterOf(Number(past >> 32n) + 1));
      continue;
    }
    const path = `${root}/${counterOf(Number(id >> 32n))}/skip`;
    const step: readonly MetadataOperation[] = [
      { type: "create", path, data: nothing, kind: "persistent" },
      { type: "remove", path, version: anyVersion },
    ];
    const steps = Array.from({ length: Number(gap < stepsPerMultiMax ? gap : stepsPerMultiMax) }, () => step);
    yield* wait<readonly MetadataResult[]>((done) => metadata.multi(steps.flat(), done));
  }
}

/** The start of 2020, in seconds since the Unix epoch. */
const originSeconds = 1_577_836_800;

/**
 * A chosen id just below `counterIdMax` moves the counter past it, where bookies report no ids. Each restore then
 * starts a counter that depends on the metadata servers' time, so that it differs from those of earlier restores.
 */
function* skipUnreportedIds(metadata: Metadata, root: string, id: bigint): Task<bigint> {
  const { modifiedAt } = yield* wait<ZnodeStat>((done) =>
    metadata.set(`${root}/idgen-long`, nothing, anyVersion, done),
  );
  const timed = Number(counterIdMax >> 32n) + Math.floor(modifiedAt / 1_000) - originSeconds;
  yield* ensureNode(
    metadata,
    root,
    counterOf(Math.max(Number(id >> 32n) + 2, Math.min(timed, idMax31 - 2 ** 20))),
  );
  return yield* newLedgerId(metadata, root);
}

/** The upper half of the ids that are being issued. */
export function* currentIdCounter(metadata: Metadata, root: string): Task<number> {
  const names = yield* unlessMissing<readonly string[]>((done) =>
    metadata.children(`${root}/idgen-long`, done),
  );
  if (names === undefined) return 0;
  return Math.max(1, ...names.flatMap((name) => /^HOB-(\d{10})$/.exec(name)?.[1] ?? []).map(Number));
}

/** How often a counter has changed. Only a restore of the metadata lowers it. */
export function* idCounterChanges(metadata: Metadata, root: string, high: number): Task<number> {
  return ((yield* counterStat(metadata, root, high))?.childrenVersion ?? 0) >>> 0;
}

/** The source of a backup starts another counter when one overflows, or when a restore of its metadata is accepted. */
const sourceCountersMax = 16;
/** A restore skips at most this share of the remaining counters. */
const skippedShareMax = 1 / 16;

/**
 * Starts a counter that the source of a backup does not reach. It depends on the time, so that two clusters that
 * are restored from one backup issue different ids too.
 */
export function startIdCounterAfter(
  metadata: Metadata,
  root: string,
  sourceCounter: number,
  nowSeconds: number,
): Task<void> {
  const lowest = sourceCounter + sourceCountersMax;
  const choices = Math.max(1, Math.floor((Number(counterIdMax >> 32n) - lowest) * skippedShareMax));
  return ensureNode(metadata, root, counterOf(lowest + (nowSeconds % choices)));
}

function* longId(metadata: Metadata, root: string, isTaken: IdTest | undefined): Task<bigint> {
  for (let high = Math.max(1, yield* currentIdCounter(metadata, root)); high <= idMax31; high++) {
    yield* ensureNode(metadata, root, counterOf(high));
    const id = yield* nextOf(metadata, root, high, isTaken);
    if (id !== undefined) return id;
  }
  throw new MetadataFault("refused", `${root}/idgen-long`);
}

/** @returns undefined once the counter has overflowed 31 bits. */
function* nextOf(
  metadata: Metadata,
  root: string,
  high: number,
  isTaken: IdTest | undefined,
): Task<bigint | undefined> {
  const counter = counterOf(high);
  for (;;) {
    const path = yield* createBelow(metadata, root, `${counter}/ID-`, nothing, "ephemeral-sequential");
    const low = Number(path.slice(path.lastIndexOf("/ID-") + 4));
    try {
      if (!(low >= 0 && low <= idMax31)) break;
      const id = (BigInt(high) << 32n) | BigInt(low);
      if (isTaken === undefined || !(yield* isTaken(id))) return id;
    } finally {
      // This comes last, because a read would wait for it. If it fails, the znode expires with the session.
      metadata.remove(path, anyVersion, () => {});
    }
  }
  // Its `childrenVersion` has wrapped around, so `isIssued` needs another sign.
  yield* wait<ZnodeStat>((done) => metadata.set(`${root}/${counter}`, nothing, anyVersion, done));
  return undefined;
}
