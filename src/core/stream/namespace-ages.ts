import type { Call, Task } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { AgeRecord, decodeAges, encodeAges, reportOf, type SavedAges } from "../io/age-record.ts";
import {
  isMetadataFault,
  type Metadata,
  type MetadataOperation,
  type Znode,
  type ZnodeStat,
} from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import { createParents } from "../io/parents.ts";
import { PeriodicTask, type TaskPorts } from "../io/periodic-task.ts";
import { type Ages, ageAt, provenAges, thinned } from "../io/proven-age.ts";
import { findZnode } from "../ledger/metadata/unless-missing.ts";
import { proxiesNode } from "./proxy-members.ts";

/**
 * Holds the proven ages of a namespace's zxids. Each child is the `AgeRecord` of a proxy, named after its address.
 * DistributedLog and earlier versions ignore names that start with a dot.
 */
const agesNode = ".ages";
const intervalMinDefault: Micros = second;
/** The record of a proxy that has not saved it for this long is deleted. */
const absenceMax: Micros = 3_600 * second;

export interface NamespaceAgesOptions {
  readonly ports: TaskPorts;
  readonly metadata: Metadata;
  readonly namespace: string;
  /** The proxy's `host:port`. */
  readonly self: string;
  readonly intervalMin?: Micros;
}

/** A record is valid only in the znode that it was written to: a copy in another ensemble describes other zxids. */
function recordIn({ data, stat }: Znode): SavedAges | undefined {
  return decodeAges(String(stat.createdIn), data);
}

/** Makes a conditional change. @returns undefined if the znode has changed or is missing. */
function* unlessChanged<T>(metadata: Metadata, call: Call<T>): Task<T | undefined> {
  try {
    return yield* retried(metadata, call);
  } catch (error) {
    if (isMetadataFault(error, "bad-version") || isMetadataFault(error, "no-node")) return undefined;
    throw error;
  }
}

/** The proven age of what was stored up to a zxid. */
export type AgeOf = (zxid: bigint) => Micros;

/** What the proxies have proven. A stale result only understates it. */
export function* readProvenAges(metadata: Metadata, namespace: string): Task<AgeOf> {
  const znode = yield* findZnode(metadata, `${namespace}/${agesNode}`);
  const ages = (znode && recordIn(znode))?.observed ?? [];
  return (zxid) => ageAt(ages, Number(zxid));
}

/**
 * A proxy's part in proving the age of a namespace's segments. It has no disk, so its record is a znode. The clocks of
 * the metadata servers do not count, because each may be the clock of a proxy's machine.
 */
export class NamespaceAges {
  private readonly options: NamespaceAgesOptions;
  private readonly path: string;
  private readonly task: PeriodicTask;
  private record: AgeRecord;
  /** The proxy's znode after its last write. While the znode is unchanged, the record's zxids have not been reused. */
  private written: ZnodeStat | undefined;

  constructor(options: NamespaceAgesOptions) {
    const { ports, namespace, intervalMin = intervalMinDefault } = options;
    this.options = options;
    this.path = `${namespace}/${agesNode}`;
    this.record = new AgeRecord(ports.clock);
    this.task = new PeriodicTask(ports, {
      name: "age-record",
      round: () => this.round(),
      next: () => Math.max(intervalMin, this.record.saveInterval),
    });
    this.task.runWithin(0);
  }

  private *round(): Task<void> {
    const { metadata, self, ports } = this.options;
    const path = `${this.path}/${self}`;
    const own = yield* findZnode(metadata, path);
    if (own === undefined) {
      yield* createParents(metadata, `${path}/`);
      return this.task.runWithin(0);
    }
    if (own.stat.modifiedIn !== this.written?.modifiedIn) {
      // The process has started, a response was lost, or the metadata has been restored.
      this.record = new AgeRecord(ports.clock);
      const saved = recordIn(own);
      if (saved !== undefined) this.record.resume(saved);
      this.mark(own.stat);
    }
    this.written = undefined;
    const proven = thinned(yield* this.prove());
    const data = encodeAges(String(own.stat.createdIn), this.record.current);
    const written = yield* unlessChanged<ZnodeStat>(metadata, (done) =>
      metadata.set(path, data, own.stat.version, done),
    );
    if (written === undefined) return;
    this.written = written;
    this.mark(written);
    const offset = written.modifiedAt * millisecond - ports.clock.wall();
    ports.tasks?.clocks.record(this, new Map([["the metadata server", offset]]));
    yield* this.publish(proven, { type: "check", path, version: written.version });
  }

  /** If another proxy publishes at the same time, its result is as good. */
  private *publish(proven: Ages, condition: MetadataOperation): Task<void> {
    const { metadata } = this.options;
    const stat = (yield* findZnode(metadata, this.path))?.stat;
    if (stat === undefined) return;
    const data = encodeAges(String(stat.createdIn), { wall: 0, observed: proven, stamps: [] });
    const set = { type: "set", path: this.path, data, version: stat.version } as const;
    yield* unlessChanged(metadata, (done) => metadata.multi([condition, set], done));
  }

  private mark({ modifiedIn }: ZnodeStat): void {
    if (modifiedIn <= Number.MAX_SAFE_INTEGER) this.record.mark(Number(modifiedIn));
  }

  /** Combines the records of all proxies. Those on one host share a clock. */
  private *prove(): Task<Ages> {
    const { metadata, namespace, self } = this.options;
    const children = (path: string): Task<readonly string[]> =>
      retried<readonly string[]>(metadata, (done) => metadata.children(path, done));
    const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(":"));
    const shown = new Map<string, Ages>();
    const others = (yield* children(this.path)).filter((address) => address !== self);
    for (const address of others) {
      const znode = yield* findZnode(metadata, `${this.path}/${address}`);
      if (znode === undefined) continue;
      const saved = recordIn(znode);
      if (saved !== undefined) this.record.adopt(saved.observed);
      if (yield* this.removeIfAbandoned(address, znode.stat)) continue;
      shown.set(hostOf(address), saved === undefined ? [] : reportOf(saved).shown);
    }
    // A proxy of an earlier version has a clock, but no record.
    const hasRegistry = (yield* findZnode(metadata, `${namespace}/${proxiesNode}`)) !== undefined;
    const registered = hasRegistry ? (yield* children(`${namespace}/${proxiesNode}`)).length : 0;
    const own = reportOf(this.record.current);
    shown.set(hostOf(self), own.shown);
    const clocks = shown.size + Math.max(0, registered - 1 - others.length);
    return provenAges(own.observed, [...shown.values()], clocks);
  }

  private *removeIfAbandoned(address: string, { modifiedIn, version }: ZnodeStat): Task<boolean> {
    const { metadata } = this.options;
    if (ageAt(this.record.current.observed, Number(modifiedIn)) < absenceMax) return false;
    yield* unlessChanged<void>(metadata, (done) => metadata.remove(`${this.path}/${address}`, version, done));
    return true;
  }

  stop(): void {
    this.task.stop();
    this.options.ports.tasks?.clocks.record(this, new Map());
  }
}
