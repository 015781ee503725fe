import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { sameBytes } from "../../../core/base/bytes.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { toFilePosition } from "../../../core/storage/format/format.ts";
import type { FaultBudget } from "../../engine/fault-budget.ts";
import { type CorruptionKind, corruptionKinds } from "../../faults/fault-controls.ts";
import { sectorBytes } from "../../world/corrupt-bytes.ts";
import type { Site } from "../../world/decisions.ts";
import type { DiskCorrupter, DiskWorld, WriteRecord } from "../../world/disk.ts";
import { RandomStream } from "../../world/random.ts";
import type { SimFile } from "../../world/sim-file.ts";
import type { World } from "../../world/world.ts";
import { type Corruption, corruptRange, drawCorruption } from "./corruption.ts";
import { isFreeOfCorruption, LogMap } from "./log-map.ts";
import type { NodeStates } from "./node-states.ts";
import { SnapshotCorruption } from "./snapshot-corruption.ts";

/** How often corruption and misdirected writes may be injected on running nodes. */
const pollEvery: Micros = 250 * millisecond;
/** For this long after a stale read, a node may treat it as corruption without having reported it yet. */
const staleFor: Micros = 500 * millisecond;
/** A misdirected write takes effect once its data is provably synced. After this long, it is dropped. */
const misdirectedFor: Micros = 5 * second;
const misdirectedMax = 8;

interface Sites {
  readonly restart: Site;
  readonly running: Site;
  readonly stale: Site;
  readonly misdirectedRead: Site;
  readonly misdirected: Site;
}

interface Read {
  readonly file: SimFile;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly n: number;
}

/** What a read returns instead of a sector's content, or undefined to leave it unchanged. */
type ContentOf = (sector: number) => Uint8Array | undefined;

/** A kind of faulty read. */
interface Misread {
  readonly site: Site;
  readonly probability: number;
  readonly what: string;
  other(map: LogMap, segment: number, random: RandomStream): ContentOf;
}

/** A range that reads return incorrectly for a while, although the disk holds it intact. */
interface ReadFault {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly harm: Corruption;
  /** The real content of the range. If that changes, for example in a power loss, the fault ends. */
  readonly hidden: readonly Uint8Array[];
  readonly until: Micros;
}

export interface DiskCorruptionOptions {
  readonly groups: readonly GroupId[];
  readonly budget: FaultBudget;
  readonly nodeStates: NodeStates;
  /** Whether the node's process runs, and whether its start has completed. */
  isUp(node: NodeId): boolean;
  hasStarted(node: NodeId): boolean;
}

/**
 * Injects disk faults: bit rot, misdirected writes, and stale or misdirected reads. In a recoverable run, the
 * loss must be detectable and repairable, so it is injected only where a later batch proves that the data was
 * synced, and on a minority of the voters at a time.
 */
export class DiskCorruption implements DiskCorrupter {
  readonly snapshots: SnapshotCorruption;
  private readonly world: World;
  private readonly options: DiskCorruptionOptions;
  private readonly disks = new Map<NodeId, DiskWorld>();
  private readonly sites = new Map<NodeId, Sites>();
  private readonly counts = new Map<NodeId, { restarts: number; polls: number }>();
  private readonly staleAt = new Map<NodeId, Micros>();
  private readonly misdirectedWrites = new Map<NodeId, WriteRecord[]>();
  private readFaults: ReadFault[] = [];

  constructor(world: World, options: DiskCorruptionOptions) {
    this.world = world;
    this.options = options;
    this.snapshots = new SnapshotCorruption(world, { ...options, disks: this.disks });
  }

  add(node: NodeId, disk: DiskWorld): void {
    const { random, decisions } = this.world;
    const site = (kind: string): Site =>
      decisions.site(kind, node, node, random.stream(`disk(${node}).${kind}`));
    this.disks.set(node, disk);
    this.counts.set(node, { restarts: 0, polls: 0 });
    this.sites.set(node, {
      restart: site("bit-rot"),
      running: site("rot"),
      stale: site("stale-read"),
      misdirectedRead: site("misdirected-read"),
      misdirected: site("misdirected-write"),
    });
    disk.corrupter = this;
  }

  /** Starts polling the running disks, if any periodic fault is enabled. */
  start(): void {
    const { settings, scheduler } = this.world;
    if (settings["disk.rot"] <= 0 && settings["disk.misdirectedWrite"] <= 0) return;
    scheduler.call(scheduler.now + pollEvery, () => {
      for (const node of this.disks.keys()) if (this.options.isUp(node)) this.poll(node);
      this.start();
    });
  }

  private poll(node: NodeId): void {
    const counts = this.counts.get(node) as { polls: number };
    const n = counts.polls++;
    const { settings } = this.world;
    this.injectMisdirectedWrites(node);
    if (this.options.hasStarted(node))
      this.maybeCorrupt(node, this.siteOf(node).running, n, settings["disk.rot"]);
  }

  /** The node's process is about to start again. */
  restarts(node: NodeId): void {
    const counts = this.counts.get(node) as { restarts: number };
    this.injectMisdirectedWrites(node);
    this.maybeCorrupt(node, this.siteOf(node).restart, counts.restarts++, this.world.settings["disk.bitRot"]);
  }

  private siteOf(node: NodeId): Sites {
    return this.sites.get(node) as Sites;
  }

  private maybeCorrupt(node: NodeId, site: Site, n: number, probability: number): void {
    if (!site.wouldOccur(n, probability) || !this.options.budget.allows(node)) return;
    const value = site.value(n, probability, 0xffff_ffff);
    if (!this.options.budget.recoverable && value % 2 === 0) {
      // In an unrestricted run anything may be lost: the end of the log, both copies of the vote, the
      // directory id.
      if (this.disks.get(node)?.flipAnywhere(value >>> 1) === true)
        this.world.trace.fault(node, "data-loss", "a bit somewhere");
      return;
    }
    const kind = corruptionKinds[(value >>> 3) % corruptionKinds.length] as CorruptionKind;
    this.harm(node, kind, value);
  }

  /**
   * Corrupts one of the node's logs.
   * @returns false if the budget forbids it, or recovery could not detect it.
   */
  harm(node: NodeId, kind: CorruptionKind, value: number): boolean {
    const drawn = this.pickCorruption(node, kind, value);
    return drawn !== undefined && this.inject(node, drawn.group, drawn.harm);
  }

  private pickCorruption(
    node: NodeId,
    kind: CorruptionKind,
    value: number,
  ): { group: GroupId; harm: Corruption } | undefined {
    const { groups, budget } = this.options;
    if (!budget.allows(node)) return undefined;
    const group = groups[value % groups.length] as GroupId;
    const map = this.mapOf(node, group);
    // A running node may be about to rewrite a slot, and the slot corrupted now might then be the only good
    // one.
    const busy = kind === "slot" && budget.recoverable && this.options.isUp(node);
    const harm = map === undefined || busy ? undefined : drawCorruption(map, kind, value);
    return harm === undefined ? undefined : { group, harm };
  }

  /**
   * Like `harm`, but the data stays intact. Reads are correct again after `lasting`, or once the range is
   * overwritten.
   */
  hide(node: NodeId, kind: CorruptionKind, value: number, lasting: Micros): boolean {
    const drawn = this.pickCorruption(node, kind, value);
    if (drawn === undefined || !this.options.budget.mayCorrupt(node)) return false;
    const { file, edits } = drawn.harm;
    const hidden = edits.map(({ offset, bytes }) => file.read(offset, bytes.length).slice());
    this.readFaults.push({ node, ...drawn, hidden, until: this.world.scheduler.now + lasting });
    this.world.count("veil");
    return true;
  }

  /** Whether reads currently return wrong content for some part of this file. */
  hides(file: SimFile): boolean {
    if (this.readFaults.length === 0) return false;
    this.readFaults = this.readFaults.filter((readFault) => this.isHiding(readFault));
    return this.readFaults.some(({ harm }) => harm.file === file);
  }

  /**
   * Ends the fault even if the same bytes are written: they may belong to other records than the traced ones.
   */
  overwritten(file: SimFile, offset: number, length: number): void {
    if (this.readFaults.length === 0) return;
    const overlaps = (place: { readonly offset: number; readonly bytes: Uint8Array }): boolean =>
      place.offset < offset + length && offset < place.offset + place.bytes.length;
    this.readFaults = this.readFaults.filter(({ harm }) => harm.file !== file || !harm.edits.some(overlaps));
  }

  private isHiding({ harm: { file, edits }, hidden, until }: ReadFault): boolean {
    if (this.world.scheduler.now >= until) return false;
    return edits.every(({ offset, bytes }, i) =>
      sameBytes(file.read(offset, bytes.length), hidden[i] as Uint8Array),
    );
  }

  /** Applies the read faults to a read, and traces each as a transient misdirected read. */
  private readFault(disk: DiskWorld, file: SimFile, offset: number, bytes: Uint8Array): void {
    for (const { node, group, harm } of this.readFaults) {
      if (harm.file !== file || node !== disk.host.id) continue;
      const missed = harm.edits.filter(
        (place) => place.offset >= offset && place.offset + place.bytes.length <= offset + bytes.length,
      );
      if (missed.length === 0 || !this.options.budget.mayCorrupt(node)) continue;
      for (const place of missed) overlay(bytes, offset, place);
      this.staleAt.set(node, this.world.scheduler.now);
      this.traceCorruption(node, group, { ...harm, where: `${harm.where}, misdirected read` });
    }
  }

  private inject(node: NodeId, group: GroupId, harm: Corruption): boolean {
    if (!this.options.budget.mayCorrupt(node)) return false;
    for (const { offset, bytes } of harm.edits) harm.file.corrupt(offset, bytes);
    this.world.count("damage");
    this.traceCorruption(node, group, harm);
    return true;
  }

  /** Traces the records that are now unreadable: `g0 12..15 sector`. */
  private traceCorruption(
    node: NodeId,
    group: GroupId,
    { first, last, where }: Omit<Corruption, "file" | "edits">,
  ): void {
    const range = first > last ? "none" : `${first}..${last}`;
    this.world.trace.fault(node, "damage", `${group} ${range} ${where}`);
  }

  private mapOf(node: NodeId, group: GroupId): LogMap | undefined {
    const disk = this.disks.get(node);
    return disk === undefined ? undefined : LogMap.of(disk.tree, group);
  }

  /** Whether all corruption on the node's disk is repaired, and the node knows it. */
  isWhole(node: NodeId): boolean {
    const disk = this.disks.get(node);
    if (disk === undefined) return true;
    const { nodeStates, isUp, hasStarted } = this.options;
    if (nodeStates.any(node, "damaged") || !this.snapshots.isWhole(node)) return false;
    if (this.readFaults.some((readFault) => readFault.node === node && this.isHiding(readFault)))
      return false;
    const stale = this.staleAt.get(node);
    if (stale !== undefined && isUp(node)) {
      if (!hasStarted(node) || this.world.scheduler.now - stale < staleFor) return false;
    }
    this.staleAt.delete(node);
    return isFreeOfCorruption(disk.tree, this.options.groups);
  }

  // ---- Hooks for the disk's reads and writes

  read(disk: DiskWorld, file: SimFile, offset: number, stored: Uint8Array, n: number): Uint8Array {
    const node = disk.host.id as NodeId;
    const { settings } = this.world;
    const { stale, misdirectedRead } = this.siteOf(node);
    const isHidden = this.hides(file);
    const mayBeStale = stale.wouldOccur(n, settings["disk.staleRead"]);
    const mayBeMisdirected = misdirectedRead.wouldOccur(n, settings["disk.misdirectedRead"]);
    if (!isHidden && !mayBeStale && !mayBeMisdirected) return stored;
    const bytes = stored.slice();
    if (isHidden) this.readFault(disk, file, offset, bytes);
    const read = { file, offset, bytes, n };
    this.misread(node, read, {
      site: stale,
      probability: settings["disk.staleRead"],
      what: "stale read",
      other: () => (sector) => file.olderSector(sector),
    });
    this.misread(node, read, {
      site: misdirectedRead,
      probability: settings["disk.misdirectedRead"],
      what: "misdirected read",
      other: (map, segment, random) => misdirectedContent(map, segment, random),
    });
    return bytes;
  }

  /** Replaces some sectors of a read's result, where recovery can detect the difference. */
  private misread(
    node: NodeId,
    { file, offset, bytes, n }: Read,
    { site, probability, what, other }: Misread,
  ): void {
    if (!site.wouldOccur(n, probability) || !this.options.budget.allows(node)) return;
    const place = this.locateFile(node, file);
    if (place === undefined) return;
    const { map, segment } = place;
    const contentOf = other(map, segment, new RandomStream(n | 0, this.world.seed | 0, 0x72, 0x73));
    const sectors: number[] = [];
    for (let s = Math.ceil(offset / sectorBytes); (s + 1) * sectorBytes <= offset + bytes.length; s++) {
      const content = contentOf(s);
      if (content === undefined || map.hasFormerHeader(segment, s * sectorBytes, content)) continue;
      if (corruptRange(map, segment, s * sectorBytes, content, "") !== undefined) sectors.push(s);
    }
    if (sectors.length === 0) return;
    const random = new RandomStream(site.value(n, probability, 0xffff_ffff) | 0, 0x61, 0x62, 0x63);
    const count = 1 + (random.draw(1) % 4);
    const from = random.draw(2) % sectors.length;
    const corruptions = sectors
      .slice(from, from + count)
      .flatMap((s) => corruptRange(map, segment, s * sectorBytes, contentOf(s) as Uint8Array, what) ?? []);
    if (corruptions.length === 0 || !this.options.budget.mayCorrupt(node)) return;
    for (const { edits } of corruptions) for (const edit of edits) overlay(bytes, offset, edit);
    this.staleAt.set(node, this.world.scheduler.now);
    for (const harm of corruptions) this.traceCorruption(node, map.group, harm);
  }

  private locateFile(
    node: NodeId,
    file: SimFile,
  ): { readonly map: LogMap; readonly segment: number } | undefined {
    for (const group of this.options.groups) {
      const map = this.mapOf(node, group);
      const segment = map?.segments.indexOf(file) ?? -1;
      if (map !== undefined && segment !== -1) return { map, segment };
    }
    return undefined;
  }

  written(disk: DiskWorld, write: WriteRecord): void {
    const node = disk.host.id as NodeId;
    const { misdirected } = this.siteOf(node);
    if (!misdirected.wouldOccur(write.n, this.world.settings["disk.misdirectedWrite"])) return;
    const misdirectedWrites = this.misdirectedWrites.getOrInsertComputed(node, () => []);
    misdirectedWrites.push(write);
    if (misdirectedWrites.length > misdirectedMax) misdirectedWrites.shift();
  }

  /**
   * Reveals what the page cache had masked: the write is missing at its offset, and has overwritten something
   * else.
   */
  private injectMisdirectedWrites(node: NodeId): void {
    const misdirectedWrites = this.misdirectedWrites.get(node);
    if (misdirectedWrites === undefined || misdirectedWrites.length === 0) return;
    const { now } = this.world.scheduler;
    const left = misdirectedWrites.filter(
      (write) => now - write.at < misdirectedFor && !this.tryMisdirect(node, write),
    );
    this.misdirectedWrites.set(node, left);
  }

  private tryMisdirect(node: NodeId, { n, file, offset, before, content }: WriteRecord): boolean {
    if (!this.options.budget.allows(node)) return false;
    // Later writes to this range did land, and a misdirected write must not undo them.
    if (!sameBytes(file.read(offset, content.length), content)) return true;
    for (const group of this.options.groups) {
      const map = this.mapOf(node, group);
      const segment = map?.segments.indexOf(file) ?? -1;
      if (map === undefined || segment === -1) continue;
      // A header from before a truncation is valid: nothing shows that it is old, or that its records were
      // truncated.
      if (map.hasFormerHeader(segment, offset, before)) return true;
      const missing = corruptRange(map, segment, offset, before, "misdirected write");
      if (missing === undefined || missing.last < missing.first) return false;
      const { misdirected } = this.siteOf(node);
      const value = misdirected.value(n, this.world.settings["disk.misdirectedWrite"], 0xffff_ffff);
      if (value === 0) return true;
      if (!this.inject(node, group, missing)) return true;
      const place = toFilePosition(map.proven);
      const target = value % (place.segment + 1);
      const length = target === place.segment ? place.offset : (map.segments[target]?.length ?? 0);
      const sector = (value >>> 4) % Math.max(1, Math.floor(length / sectorBytes));
      const landed = corruptRange(map, target, sector * sectorBytes, content, "another's write");
      if (landed !== undefined) this.inject(node, group, landed);
      return true;
    }
    return true;
  }
}

/**
 * Returns sectors from another position: at a fixed distance in the same segment, or at the same offset in
 * another.
 */
function misdirectedContent({ segments }: LogMap, segment: number, random: RandomStream): ContentOf {
  const others = segments.length - 1;
  const far = others > 0 && random.draw(1) % 3 === 0;
  const source = segments[far ? (segment + 1 + (random.draw(2) % others)) % segments.length : segment];
  const sectors = Math.floor((source?.length ?? 0) / sectorBytes);
  if (source === undefined || sectors < 2) return () => undefined;
  const away = far ? 0 : 1 + (random.draw(3) % (sectors - 1));
  const own = segments[segment];
  return (sector) => {
    const found = source.read(((sector + away) % sectors) * sectorBytes, sectorBytes);
    if (found.length < sectorBytes) return undefined;
    // Identical bytes, usually zeros, are not a fault.
    return own !== undefined && sameBytes(found, own.read(sector * sectorBytes, sectorBytes))
      ? undefined
      : found;
  };
}

function overlay(
  bytes: Uint8Array,
  offset: number,
  place: { readonly offset: number; readonly bytes: Uint8Array },
): void {
  const at = place.offset - offset;
  const part = place.bytes.subarray(0, Math.max(0, Math.min(place.bytes.length, bytes.length - at)));
  bytes.set(part, at);
}
