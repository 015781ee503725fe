import type { Micros } from "../../../core/base/units.ts";
import { ledgerIdOf, ledgerPath } from "../../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../../core/ledger/metadata/metadata-codec.ts";
import type { Retention } from "../../../core/stream/stream-ports.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { provableAgeMax } from "../../engine/wrong-clocks.ts";
import type { LedgerCluster } from "../ledger/ledger-cluster.ts";
import { dataOf } from "../metadata/outcomes.ts";
import { checkRemovable, startSegment, updateSegment } from "./segment-rules.ts";
import { decodeText, parseSegmentNode, type SegmentNode } from "./stream-formats.ts";
import { type ModelSegment, StreamModel } from "./stream-model.ts";
import { namespace } from "./stream-settings.ts";

const streamNode = /^\/messaging\/streams\/(.+)\/<default>\/(ledgers|lock|allocation)(?:\/(.+))?$/;

interface Reservation {
  readonly counterPath: string;
  /** The zxid of the reservation, which also sets the stream's segment counter. */
  readonly counterChangedIn: number;
  /** Whether a takeover has reserved the ledger again, in order to delete it. */
  isRepeated: boolean;
}

/** The models of all streams. It follows the metadata, and checks every change of a segment or its ledger. */
export class NamespaceModel {
  /** The latest stream of each name. */
  readonly streams: Map<string, StreamModel> = new Map();
  /** The ledgers that exist. */
  readonly ledgers: Set<bigint> = new Set();
  /** Ledgers that were created after another writer looked for them. Only their own writer can delete them. */
  readonly overlooked: Set<bigint> = new Set();
  /** The writers that were refused a segment, by its ledger. Each must delete it, unless it crashes or cannot. */
  readonly refusedWriters: Map<bigint, { readonly isRunning: () => boolean }> = new Map();
  /** Since when each locked stream has had a lock without interruption. */
  readonly lockedSince: Map<string, Micros> = new Map();
  /** Called when a lock of a stream is created or deleted. */
  onLocks: (stream: string) => void = () => undefined;
  private readonly owners = new Map<
    bigint,
    { readonly model: StreamModel; readonly segment: ModelSegment }
  >();
  /** The ledgers that were reserved, and whose segments have not started. */
  private readonly reservations = new Map<bigint, Reservation>();
  /** The ledger that each allocation znode names. */
  private readonly allocations = new Map<string, bigint>();
  private readonly lengths = new Map<bigint, number>();
  private readonly proxies = new Map<string, string>();
  private readonly locks = new Map<string, Map<string, string>>();
  /** The times that writers' clocks have shown, in milliseconds. */
  private readonly wallTimes = new Set<number>();
  /** The true time at which each ledger's segment was completed. */
  private readonly completedAt = new Map<bigint, Micros>();
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly retention: Retention;

  constructor(world: ServiceWorld, cluster: LedgerCluster, retention: Retention) {
    this.world = world;
    this.cluster = cluster;
    this.retention = retention;
    const { ensemble, root } = cluster;
    ensemble.observe((path) => {
      if (path.startsWith(`${namespace}/.write_proxy/`)) return this.proxyChanged(path);
      const [, stream = "", kind, name] = streamNode.exec(path) ?? [];
      const model = this.streams.get(stream);
      if (kind === "lock" && name !== undefined) return this.lockChanged(stream, path);
      if (kind === "allocation") return this.allocationChanged(model, path);
      if (kind === "ledgers" && name !== undefined && model !== undefined)
        return this.segmentChanged(model, name);
      const id = path.startsWith(`${root}/`)
        ? ledgerIdOf("hierarchical", path.slice(root.length + 1))
        : undefined;
      if (id !== undefined) this.ledgerChanged(id, path);
    });
  }

  /** Starts the model of a stream that is about to be created. */
  add(name: string): StreamModel {
    const model = new StreamModel(name, this.world, this.streams.get(name));
    this.streams.set(name, model);
    return model;
  }

  ownerOf(ledgerId: bigint): { readonly model: StreamModel; readonly segment: ModelSegment } | undefined {
    return this.owners.get(ledgerId);
  }

  /** Whether the segment counter has changed since the reservation, so that its writer cannot start a segment. */
  isReservationVoid(ledgerId: bigint): boolean {
    const reservation = this.reservations.get(ledgerId);
    return (
      reservation !== undefined && this.changedIn(reservation.counterPath) !== reservation.counterChangedIn
    );
  }

  private changedIn(path: string): number | undefined {
    return this.cluster.ensemble.view(path)?.znode.mzxid;
  }

  /** The text of a znode below a stream's partition. */
  textAt(stream: string, path: string): string | undefined {
    return this.read(`${namespace}/${stream}/<default>/${path}`);
  }

  znodeAt(stream: string, path: string): { readonly czxid: number } | undefined {
    return this.cluster.ensemble.view(`${namespace}/${stream}/<default>/${path}`)?.znode;
  }

  private read(path: string): string | undefined {
    const seen = this.cluster.ensemble.view(path);
    return seen && decodeText(dataOf(seen));
  }

  noteWallTime(ms: number): void {
    this.wallTimes.add(ms);
  }

  readonly isWallTime = (ms: number): boolean => this.wallTimes.has(ms);

  /** Whether retention may delete a completed segment, whatever a minority of the clocks shows. */
  private isExpired({ ledgerId }: SegmentNode): boolean {
    const { span, truncatedOnly } = this.retention;
    const now = this.world.now();
    const age = now - (this.completedAt.get(ledgerId) ?? now);
    return !truncatedOnly && span !== undefined && provableAgeMax(this.world, age) > span;
  }

  /** Whether these completed segments are large enough for all earlier ones to be deleted. */
  fillsSizeLimit(segments: readonly SegmentNode[]): boolean {
    const bytes = segments.reduce((sum, { ledgerId }) => sum + (this.lengths.get(ledgerId) ?? 0), 0);
    return bytes >= (this.retention.bytesMax ?? Number.POSITIVE_INFINITY);
  }

  /** Describes a segment that has yet to expire without any writer. */
  unexpiredSegment(): string | undefined {
    for (const { name, isDeleted, segments } of this.retention.expiresIdle ? this.streams.values() : []) {
      const kept = segments.find(({ node }) => this.ledgers.has(node.ledgerId));
      if (kept !== undefined && !isDeleted)
        return `segment ${kept.node.sequence} of the idle stream ${name} has not expired`;
    }
    return undefined;
  }

  /** The addresses of the proxies that have a lock znode, oldest first. */
  lockHolders(stream: string): readonly string[] {
    return [...(this.locks.get(stream)?.values() ?? [])];
  }

  /** The addresses of the registered proxies, sorted. */
  get proxyAddresses(): readonly string[] {
    return [...new Set(this.proxies.values())].sort();
  }

  private proxyChanged(path: string): void {
    const text = this.read(path);
    if (text === undefined) return void this.proxies.delete(path);
    const { host, port } = (JSON.parse(text) as { serviceEndpoint: { host: string; port: number } })
      .serviceEndpoint;
    this.proxies.set(path, `${host}:${port}`);
  }

  private lockChanged(stream: string, path: string): void {
    const locks = this.locks.getOrInsertComputed(stream, () => new Map<string, string>());
    const holder = this.read(path);
    if (holder === undefined) locks.delete(path);
    else locks.set(path, holder);
    if (locks.size === 0) this.lockedSince.delete(stream);
    else if (!this.lockedSince.has(stream)) this.lockedSince.set(stream, this.world.now());
    this.onLocks(stream);
  }

  private allocationChanged(model: StreamModel | undefined, path: string): void {
    const seen = this.cluster.ensemble.view(path);
    const previous = this.allocations.get(path);
    this.allocations.delete(path);
    if (seen === undefined) return;
    // A segment has started.
    if (dataOf(seen).length === 0) return void (previous !== undefined && this.reservations.delete(previous));
    const ledgerId = BigInt(decodeText(dataOf(seen)));
    this.allocations.set(path, ledgerId);
    const counterPath = path.replace(/allocation$/, "ledgers");
    const first = this.reservations.get(ledgerId);
    if (first === undefined)
      this.reservations.set(ledgerId, { counterPath, counterChangedIn: seen.znode.mzxid, isRepeated: false });
    else first.isRepeated ||= seen.znode.mzxid !== first.counterChangedIn;
    // A writer that was not stopped reserves a ledger while its stream is being deleted.
    if (model?.isDeleted === true && !this.ledgers.has(ledgerId)) this.overlooked.add(ledgerId);
  }

  private segmentChanged(model: StreamModel, name: string): void {
    if (model.isDeleted) return;
    const text = this.textAt(model.name, `ledgers/${name}`);
    const sequence = Number(name.slice(name.indexOf("_") + 1));
    if (text === undefined) return this.segmentRemoved(model, name, sequence);
    const node = parseSegmentNode(text);
    const expect = (path: string, expected: unknown): void => {
      const found = this.textAt(model.name, path);
      if (found !== String(expected))
        model.fail("segments-are-right", `znode ${path} has "${found}", not "${expected}"`, sequence);
    };
    if (node.summary === undefined) {
      this.owners.set(node.ledgerId, { model, segment: startSegment(model, node) });
      if (!this.ledgers.has(node.ledgerId))
        model.fail("segments-are-right", `its ledger ${node.ledgerId} does not exist`, sequence);
      // A bookie that has lost its disk may have closed the ledger before the segment was created.
      this.ledgerChanged(node.ledgerId, `${this.cluster.root}/${ledgerPath("hierarchical", node.ledgerId)}`);
      expect("ledgers", sequence);
      return expect("allocation", "");
    }
    if (!this.completedAt.has(node.ledgerId)) this.completedAt.set(node.ledgerId, this.world.now());
    const isNew = sequence > model.lastCompleted;
    const later = model.segments.slice(sequence, model.lastCompleted).map((segment) => segment.node);
    updateSegment(
      model,
      node,
      this.fillsSizeLimit(later) ||
        ((later.length > 0 || this.retention.expiresIdle === true) && this.isExpired(node)),
    );
    if (!isNew) return;
    expect("maxtxid", node.summary.split("/")[1]);
    expect("ledgers", sequence);
    if (!this.isWallTime(node.completedAtMs))
      model.fail(
        "segments-are-right",
        `no clock showed its completion time, ${node.completedAtMs}`,
        sequence,
      );
  }

  private segmentRemoved(model: StreamModel, name: string, sequence: number): void {
    const segment = model.segments[sequence - 1];
    const completed = name.replace("inprogress", "logrecs");
    if (segment === undefined || this.textAt(model.name, `ledgers/${completed}`) !== undefined) return;
    checkRemovable(model, segment, "znode");
    const { ledgerId, summary } = segment.node;
    if (this.ledgers.has(ledgerId))
      model.fail("no-ledger-forgotten", `its znode is deleted before its ledger ${ledgerId}`, sequence);
    if (summary === undefined) model.segments.pop();
  }

  private ledgerChanged(ledgerId: bigint, path: string): void {
    const seen = this.cluster.ensemble.view(path);
    // The retry of a creation, after a takeover has deleted the result of the first attempt.
    const isCreatedAgain =
      !this.ledgers.has(ledgerId) && this.reservations.get(ledgerId)?.isRepeated === true;
    if (seen !== undefined && isCreatedAgain) this.overlooked.add(ledgerId);
    if (seen === undefined) this.ledgers.delete(ledgerId);
    else this.ledgers.add(ledgerId);
    const owner = this.owners.get(ledgerId);
    if (owner === undefined || owner.model.isDeleted) return;
    if (seen === undefined)
      return checkRemovable(owner.model, owner.segment, "ledger", this.retention.expiresIdle);
    const { state, lastEntryId, length } = decodeLedgerMetadata(dataOf(seen));
    this.lengths.set(ledgerId, length);
    if (state === "CLOSED") owner.model.closeLedger(owner.segment, lastEntryId);
  }

  /** The ledgers that may exist at the end of a run. */
  expectedLedgers(): ReadonlySet<bigint> {
    const known = new Set(
      [...this.overlooked].filter((id) => this.refusedWriters.get(id)?.isRunning() !== true),
    );
    for (const model of this.streams.values()) {
      if (model.isDeleted) continue;
      for (const { node } of model.segments) known.add(node.ledgerId);
      const reserved = this.textAt(model.name, "allocation") ?? "";
      if (reserved !== "") known.add(BigInt(reserved));
    }
    return known;
  }
}
