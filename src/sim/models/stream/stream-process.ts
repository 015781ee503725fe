import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { type Events, hasAction } from "../../../core/io/events.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import type { LedgerWriter } from "../../../core/ledger/client/ledger-writer.ts";
import type { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import { decodeTrailer } from "../../../core/stream/entry-trailer.ts";
import { StreamFault, streamFaultOf } from "../../../core/stream/fault.ts";
import { decodeRecords } from "../../../core/stream/record.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import { StreamStore } from "../../../core/stream/stream-store.ts";
import { observe } from "../../engine/hook.ts";
import type { ClientHost, MachinePorts } from "../../engine/scenario.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import type { LedgerCluster } from "../ledger/ledger-cluster.ts";
import type { EnsembleMonitor } from "./ensemble-monitor.ts";
import { checkListings } from "./listing-rules.ts";
import type { NamespaceModel } from "./namespace-model.ts";
import { envelopeBytes, parseEntry, type Slot, withoutTrailer } from "./stream-formats.ts";
import { type StreamModel, startOf } from "./stream-model.ts";
import { namespace, plans, type StreamPlan, type StreamSettings } from "./stream-settings.ts";
import { checkTrailer } from "./trailer-rules.ts";

/** What the processes of a run share. */
export interface StreamRun {
  readonly world: ServiceWorld;
  readonly cluster: LedgerCluster;
  readonly models: NamespaceModel;
  readonly ensembles: EnsembleMonitor;
  readonly settings: StreamSettings;
  /** The streams whose creation has been acknowledged. */
  readonly created: Set<StreamModel>;
  /** When the latest deletion of each name was acknowledged. */
  readonly deletedAt: Map<string, Micros>;
  /** Called when a proxy has deleted the lock of a stream's owner. */
  onDeposed?: (stream: string, owner: string) => void;
  isFinished: boolean;
  acked: number;
}

export interface Target {
  readonly plan: StreamPlan;
  readonly model: StreamModel;
}

/** A simulated process that uses streams. It reports the entries that it sends to the model. */
export class StreamProcess implements StreamPorts {
  readonly run: StreamRun;
  readonly host: MachinePorts | ClientHost;
  /** Unique within the run. */
  readonly name: string;
  readonly clock: Clock;
  readonly events: Events;
  readonly metadata: Metadata;
  readonly store: StreamStore;
  readonly ledgers: Ledgers;
  /** The content of entries that this process has encoded in formats that `parseEntry` does not read. */
  readonly foreignEntries: WeakMap<Uint8Array, readonly Slot[]> = new WeakMap();
  /** The ledgers that it writes, and has neither failed to write nor started to close. */
  readonly openLedgers: Set<bigint> = new Set();
  /** How many segments of all streams it has written to. */
  segmentsStarted = 0;
  onTakeover: (model: StreamModel) => void = () => undefined;
  onRelease: (stream: string, isIdle: boolean) => void = () => undefined;
  private draws = 0;
  private takeovers = 0;
  /** The segment of each stream that it last closed before it was full, and its takeovers until that began. */
  private readonly closedEarly = new Map<
    StreamModel,
    { readonly sequence: number; readonly takeovers: number }
  >();

  constructor(run: StreamRun, host: MachinePorts | ClientHost) {
    const { clock, process } = host;
    this.run = run;
    this.host = host;
    this.name = `${process.id}.${process.life}`;
    this.clock = {
      monotonic: () => clock.monotonic(),
      at: (deadline, fire) => clock.at(deadline, fire),
      soon: (fire) => clock.soon(fire),
      wall: () => this.noted(clock.wall()),
    };
    this.events = {
      emit: (event) => {
        host.events.emit(event);
        if (hasAction(event, "cannot delete the unused"))
          run.models.refusedWriters.delete(BigInt(event.about[0]?.slice("ledger ".length) ?? ""));
        if (hasAction(event, "releases", "releases the idle"))
          this.onRelease(
            event.about[0]?.slice("stream ".length) ?? "",
            hasAction(event, "releases the idle"),
          );
        if (!hasAction(event, "starts to take over", "recovers the abandoned")) return;
        this.takeovers += 1;
        const model = run.models.streams.get(event.about.at(-1)?.slice("stream ".length) ?? "");
        if (model === undefined) return;
        model.lastWriter = this.name;
        this.onTakeover(model);
      },
    };
    const metadata = run.cluster.metadata(host);
    this.metadata = metadata;
    this.store = new StreamStore(metadata, namespace);
    checkListings(this.store, run.models, this.name);
    this.ledgers = this.observed(run.cluster.ledgers(host, metadata));
    this.observeRefusals();
  }

  private observeRefusals(): void {
    const { store, run } = this;
    const { process } = this.host;
    const { life } = process;
    const isRunning = (): boolean => process.up && process.life === life;
    observe(store, "begin", (call, _stream, { ledgerId }) =>
      call.ended((fault) => {
        const { code } = (fault ?? {}) as { code?: string };
        if (code === "bad-version" || code === "node-exists" || code === "no-node")
          run.models.refusedWriters.set(ledgerId, { isRunning });
      }),
    );
  }

  private noted(wall: Micros): Micros {
    this.run.models.noteWallTime(Math.floor(wall / millisecond));
    return wall;
  }

  /** Until the faults end, each reading of its wall time is behind by up to `lagMax`, so it steps both ways. */
  unsteadyClock(lagMax: Micros): Clock {
    const lag = (): Micros => (this.run.isFinished ? 0 : this.draw(lagMax + 1));
    return { ...this.clock, wall: () => this.noted(this.host.clock.wall() - lag()) };
  }

  /** A new ledger client for this process, which can be closed by itself. */
  newLedgers(): Ledgers {
    return this.observed(this.run.cluster.ledgers(this.host, this.metadata));
  }

  private observed(ledgers: Ledgers): Ledgers {
    const { models, ensembles, world } = this.run;
    observe(ledgers, "create", (call, _options, done) => {
      const startedAt = world.now();
      call.before(done, (error, writer) => {
        if (error !== undefined) return;
        ensembles.checkCreated(writer.ledgerId, writer.metadata, startedAt);
        this.observeWriter(writer);
      });
    });
    observe(ledgers, "metadataOf", (call, ledgerId) =>
      call.ended((error, found) => {
        if ((error ?? found ?? models.ownerOf(ledgerId)) === undefined) models.overlooked.add(ledgerId);
      }),
    );
    return ledgers;
  }

  private observeWriter(writer: LedgerWriter): void {
    const { models, settings } = this.run;
    const { segmentBytesMax, segmentSpan, entryBytesTarget } = settings.config;
    const { ledgerId } = writer;
    let [bytes, storedHere] = [0, 0];
    let startedAt: Micros | undefined;
    const { takeovers } = this;
    observe(writer, "close", () => {
      const owner = models.ownerOf(ledgerId);
      const age = this.clock.monotonic() - (startedAt ?? 0);
      if (owner !== undefined && bytes < segmentBytesMax && age < segmentSpan - millisecond)
        this.closedEarly.set(owner.model, { sequence: owner.segment.node.sequence, takeovers });
      this.openLedgers.delete(ledgerId);
    });
    observe(writer, "append", (call, entry, done) => {
      const owner = models.ownerOf(ledgerId);
      if (owner === undefined) return;
      const { model, segment } = owner;
      const foreign = this.foreignEntries.get(entry);
      const records = foreign === undefined ? withoutTrailer(entry) : entry;
      const slots = foreign ?? parseEntry(records);
      if (startedAt === undefined) {
        this.openLedgers.add(ledgerId);
        this.segmentsStarted += 1;
      }
      const early = this.closedEarly.get(model);
      if (early?.takeovers === this.takeovers && early.sequence === segment.node.sequence - 1)
        model.fail("stream-limits", "its writer rolls it before it is full or old", early.sequence);
      startedAt ??= this.clock.monotonic();
      const age = this.clock.monotonic() - startedAt;
      const isTooLarge = slots.length > 1 && records.length - envelopeBytes > entryBytesTarget;
      if (foreign === undefined && (bytes >= segmentBytesMax || age >= segmentSpan || isTooLarge)) {
        const what = `it gets an entry of ${entry.length} bytes after ${bytes} bytes and ${age} microseconds`;
        model.fail("stream-limits", what, segment.node.sequence);
      }
      bytes += records.length;
      // The entry carries the last add confirmed to the bookies.
      const confirms = storedHere;
      call.before(done, (error, entryId) => {
        if (error !== undefined) return void this.openLedgers.delete(ledgerId);
        storedHere = model.indexOf({ segment: segment.node.sequence, entryId: entryId + 1, slot: 0 });
        model.stored = Math.max(model.stored, storedHere);
        model.confirmed = Math.max(model.confirmed, confirms);
      });
      call.ended((error) => {
        if (error !== undefined) return void this.openLedgers.delete(ledgerId);
        if (foreign === undefined) checkTrailer(model, segment, slots, decodeTrailer(decodeRecords(entry)));
        model.send(segment, slots, models.isWallTime);
      });
    });
  }

  /** A seeded integer from 0 to `below` - 1. */
  draw(below: number): number {
    return this.host.random.draw("stream", this.draws++) % below;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.draw(values.length)] as T;
  }

  /** One of the streams that exist. @param weightOf how likely each is. */
  pickStream(weightOf: (plan: StreamPlan) => number = () => 1): Target | undefined {
    const targets = plans.flatMap((plan) => {
      const model = this.run.models.streams.get(plan.name);
      if (model === undefined || model.isDeleted || !this.run.created.has(model)) return [];
      return Array.from({ length: weightOf(plan) }, () => ({ plan, model }));
    });
    return targets.length === 0 ? undefined : this.pick(targets);
  }

  /** A position at or near one of the latest records, or a boundary of a segment. It may not exist. */
  pickPosition(model: StreamModel, latest = 60): Dlsn {
    const dlsn = model.records[model.stored - 1 - this.draw(latest)]?.dlsn ?? startOf(1);
    const { segment, entryId, slot } = dlsn;
    const others = [
      { ...dlsn, slot: slot + 1 },
      { segment, entryId: entryId + 1, slot: 0 },
      startOf(segment),
    ];
    return this.pick([dlsn, dlsn, dlsn, ...others, startOf(segment + 1), { segment, entryId: 900, slot: 0 }]);
  }

  /** A transaction id for the next record: often the same as the last, and sometimes too low. */
  pickTxid({ plan, model }: Target): bigint | undefined {
    if (plan.hasOwnTxids !== true) return undefined;
    const { firstTxid } = this.run.settings;
    const latest = model.txidMax > firstTxid ? model.txidMax : firstTxid;
    return latest + this.pick([0n, 0n, 0n, 1n, 1n, 1n, 1n, 1n, 2n, 3n, 3n, -1n]);
  }

  *sleep(span: Micros): Task<void> {
    const { clock } = this;
    yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
  }

  /** Runs a task in the background. An exception fails the run. */
  spawn(task: Task<unknown>, then?: () => void): void {
    runSteps(task, then);
  }

  /** Runs a task again and again until the faults end, after random pauses. */
  repeat(pauseMax: Micros, task: () => Task<unknown>): void {
    this.spawn(this.loop(pauseMax, task));
  }

  private *loop(pauseMax: Micros, task: () => Task<unknown>): Task<void> {
    for (yield* this.sleep(this.draw(pauseMax)); !this.run.isFinished; yield* this.sleep(this.draw(pauseMax)))
      if (!this.run.world.isIdle()) yield* task();
  }
}

/** Runs a task, and returns its fault instead of throwing it. */
export function* attempt<T>(stream: string, task: Task<T>): Task<T | StreamFault> {
  try {
    return yield* task;
  } catch (error) {
    return streamFaultOf(stream, error);
  }
}

/** @returns whether the result is a fault. One that failed servers and links do not explain is a violation. */
export function hasFailed(
  model: StreamModel,
  result: unknown,
  alsoAllowed: readonly string[] = [],
): result is StreamFault {
  if (!(result instanceof StreamFault)) return false;
  if (result.code !== "unavailable" && !alsoAllowed.includes(result.code))
    model.fail("stream-refusals", `a call failed with ${result.code}: ${result.message}`);
  return true;
}
