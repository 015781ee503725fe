import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import type { StreamFault } from "../../../core/stream/fault.ts";
import type { WriteContext, WriteProxy, Written } from "../../../core/stream/write-proxy.ts";
import { observe } from "../../engine/hook.ts";
import { sessionTimeout } from "../ledger/ledger-cluster.ts";
import { HandOverMonitor } from "./hand-over-monitor.ts";
import { LockMonitor } from "./lock-monitor.ts";
import { decodeText } from "./stream-formats.ts";
import { originText, recordName, type StreamModel } from "./stream-model.ts";
import type { StreamProcess } from "./stream-process.ts";

/** How long a fault-free owner may take for a write. */
const writeWithin: Micros = 4 * second;
/** Each roll that a write waits for adds this many. The streams of a proxy may have to roll in turn. */
const roundTripsPerRoll = 20;
/** A session reports a lost connection only after the calls that it fails. */
const verdictDelay: Micros = 50 * millisecond;
/** The results with which a proxy keeps a stream. */
const servedResults = ["ok", "a session", "no position", "pending-full", "txid-too-low"];
const never = Number.POSITIVE_INFINITY;
/** A writer without an ack quorum takes a returned bookie back within this time. */
const returnedWithin: Micros = 2 * second;

interface PendingWrite {
  readonly model: StreamModel;
  readonly text: string;
  readonly since: Micros;
  /** How many segments the proxy had started by then. */
  readonly segmentsBefore: number;
  /** Its client and stream, and its sequence number if it has one. */
  readonly writer: string;
  readonly sequence: number;
}

/** Checks the responses of one proxy process: its limits, its use of locks, its progress and its shutdown. */
export class ProxyMonitor {
  private readonly process: StreamProcess;
  private readonly self: string;
  private readonly proxy: WriteProxy;
  private readonly calmSince: (proxy: string) => Micros;
  private readonly pending = new Set<PendingWrite>();
  /** When it last held the oldest lock of each stream, and last acknowledged a record of it. */
  private readonly ownedUntil = new Map<string, Micros>();
  private readonly recoveringSince = new Map<string, Micros>();
  /** The streams that it has taken over for a sweep, and has neither released nor been sent a write for since. */
  private readonly unused = new Set<string>();
  private readonly ackedAt = new Map<StreamModel, Micros>();
  /** When it last acknowledged a record of each stream that it has not lost since. */
  private readonly servedAt = new Map<string, Micros>();
  /** Since when its metadata session has been connected, and whether it has been from the start. */
  private connectedSince: Micros = 0;
  private wasDisconnected = false;
  /**
   * The streams that it has taken over, and not redirected since. Its lock is in use then, but need not be the
   * oldest: it may have taken over under a lock of its previous process.
   */
  private readonly taken = new Set<string>();
  private isStopping = false;

  /** @param calmSince since when no fault has affected the proxy and the servers that it needs. */
  constructor(process: StreamProcess, self: string, proxy: WriteProxy, calmSince: (proxy: string) => Micros) {
    this.process = process;
    this.self = self;
    this.proxy = proxy;
    this.calmSince = calmSince;
    const { world, models, settings } = process.run;
    process.metadata.onSession((state) => {
      this.connectedSince = state === "connected" ? world.now() : never;
      this.wasDisconnected ||= state !== "connected";
    });
    const handOver = new HandOverMonitor(process, proxy);
    process.onTakeover = (model) => {
      handOver.onTakeover(model.name);
      this.checkTakeover(model);
    };
    process.onRelease = (stream, isIdle) => {
      handOver.onRelease(stream);
      this.unused.delete(stream);
      if (!isIdle) return;
      // It is no longer the owner, so another writer may take or end the stream before its next write.
      for (const model of this.ackedAt.keys()) if (model.name === stream) this.ackedAt.delete(model);
      this.servedAt.delete(stream);
    };
    const locks = new LockMonitor(process);
    const latest = new Map<string, PendingWrite>();
    observe(proxy, "write", (call, stream, payload, txid, done, context) => {
      this.unused.delete(stream);
      const model = models.streams.get(stream);
      if (model === undefined) return;
      const one = {
        model,
        text: decodeText(payload),
        since: world.now(),
        segmentsBefore: process.segmentsStarted,
        writer: `${context?.origin?.writer} ${stream}`,
        sequence: context?.origin?.sequence ?? Number.NaN,
      };
      model.originsOf(one.text)?.add(originText(context?.origin));
      const ackedAt = this.ackedAt.get(model) ?? -1;
      let bytes = payload.length;
      for (const other of this.pending) if (other.model.name === stream) bytes += other.text.length;
      this.pending.add(one);
      latest.set(stream, one);
      call.before(done, (error, written) => {
        if (!this.pending.delete(one)) this.fail(one, "written-once", "gets a second response");
        const result = describeResult(error, written, context);
        // Behind a rejected record, or behind an earlier copy of itself, a record is refused whatever its size.
        const isBehind = (): boolean =>
          context?.earlierRejection?.() !== undefined ||
          [...this.pending].some((other) => other.writer === one.writer && other.sequence >= one.sequence);
        if (result === "pending-full" && !isBehind() && bytes <= settings.config.pendingBytesMax)
          this.fail(one, "stream-limits", `is refused with only ${bytes} bytes pending`);
        if (error === undefined && "owner" in written && written.owner === self)
          this.fail(one, "owner-holds-the-lock", "is redirected to the same proxy");
        if (result === "txid-too-low" && (txid ?? model.txidMax) >= model.txidMax) this.checkStale(one);
        if (result === "closed" && this.isStopping && this.ackedAt.has(model)) handOver.onRefusal(stream);
        if (result === "a redirect") this.taken.delete(stream);
        // The position of a record that an earlier writer stored does not show that this one has won the stream.
        const segment = error === undefined && "dlsn" in written ? written.dlsn.segment : 0;
        const isOwnWrite = process.openLedgers.has(model.segments[segment - 1]?.node.ledgerId ?? -1n);
        if (isOwnWrite) this.ackedAt.set(model, world.now());
        else if (!servedResults.includes(result)) this.ackedAt.delete(model);
        // A later write may have made the proxy lock the stream again.
        if (!servedResults.includes(result) && latest.get(stream) === one && !this.isStopping)
          locks.expectRelease(model, result);
        this.checkProgress(one, ackedAt, result);
        if (error !== undefined) this.checkShortage(one, error);
        if (result === "ok") this.servedAt.set(stream, world.now());
        else if (!servedResults.includes(result)) this.servedAt.delete(stream);
      });
    });
  }

  /** Follows a sweep that opens a stream. */
  *recovering(stream: string, recovery: Task<void>): Task<void> {
    const { name, run } = this.process;
    this.recoveringSince.set(stream, run.world.now());
    this.unused.delete(stream);
    try {
      yield* recovery;
      if (this.unused.has(stream) && !this.isStopping)
        run.models.streams
          .get(stream)
          ?.fail("stream-resources-are-released", `${name} keeps its lock after it has only recovered it`);
    } finally {
      this.recoveringSince.delete(stream);
    }
  }

  locksChanged(stream: string): void {
    const { models, world } = this.process.run;
    if (models.lockHolders(stream)[0] === this.self) this.ownedUntil.set(stream, never);
    else if (this.ownedUntil.get(stream) === never) this.ownedUntil.set(stream, world.now());
  }

  /** A proxy takes a stream over only if it has had the oldest lock since the write or the sweep that makes it do so. */
  private checkTakeover(model: StreamModel): void {
    this.taken.add(model.name);
    // The stream may have been deleted and created again since that write.
    const first = [...this.pending].find((one) => one.model.name === model.name);
    if (first === undefined) return void this.unused.add(model.name);
    const since = Math.min(first.since, this.recoveringSince.get(model.name) ?? never);
    if (this.connectedSince <= since && (this.ownedUntil.get(model.name) ?? -1) < since)
      this.fail(first, "owner-holds-the-lock", "causes a takeover without the oldest lock");
  }

  /** Only the writer of a deleted stream refuses the highest transaction id, until the proxy is notified. */
  private checkStale(one: PendingWrite): void {
    const { run, host } = this.process;
    const deletedAt = run.deletedAt.get(one.model.name) ?? 0;
    const calmSince = Math.max(deletedAt, this.connectedSince, this.calmSince(host.process.id));
    if (one.since > calmSince + sessionTimeout)
      this.fail(one, "stream-refusals", "is refused although no transaction id is higher");
  }

  /** An owner that has acknowledged a record keeps doing so promptly, until a fault or a takeover. */
  private checkProgress(one: PendingWrite, ackedAt: Micros, result: string): void {
    const { clock, run, host, name } = this.process;
    const elapsed = run.world.now() - one.since;
    const isServed = servedResults.includes(result);
    const rolls = this.process.segmentsStarted - one.segmentsBefore;
    const roundTrip = 2 * run.world.world.settings["network.latencyMax"];
    const allowed = writeWithin + rolls * roundTripsPerRoll * roundTrip;
    if ((isServed && elapsed <= allowed) || ackedAt < 0 || one.model.lastWriter !== name) return;
    clock.at(clock.monotonic() + verdictDelay, () => {
      if (
        !this.isStopping &&
        Math.max(this.connectedSince, this.calmSince(host.process.id)) < ackedAt - second
      )
        this.fail(
          one,
          "stream-progress",
          `ends with ${result} after ${elapsed} microseconds without a fault`,
        );
    });
  }

  /** While an ack quorum of bookies is fault-free, no roll, takeover or first write fails for lack of bookies. */
  private checkShortage(one: PendingWrite, error: Error): void {
    let cause: unknown = error;
    while (cause instanceof Error && !(cause instanceof LedgerFault)) cause = cause.cause;
    if (
      !(cause instanceof LedgerFault) ||
      !["not-enough-bookies", "bookies-unavailable"].includes(cause.code)
    )
      return;
    const calmSince = Math.max(this.connectedSince, this.calmSince(this.process.host.process.id));
    // A writer that an earlier fault has stopped reports that to the first write after it.
    const wasCalm = calmSince < (this.servedAt.get(one.model.name) ?? one.since) - sessionTimeout;
    const waitedInCalm = this.process.run.world.now() - Math.max(calmSince, one.since);
    if (wasCalm || (cause.code === "not-enough-bookies" && waitedInCalm > returnedWithin))
      this.fail(one, "stream-progress", `fails although an ack quorum is available: ${error.message}`);
  }

  stopping(): void {
    this.isStopping = true;
  }

  /** A proxy that has closed has responded to all writes, and has closed the ledgers of its streams. */
  closed(): void {
    // After its session has expired, it no longer waits for the writers that it has released.
    if (this.wasDisconnected) return;
    for (const one of this.pending)
      this.fail(one, "proxy-stops-cleanly", "has no response after the shutdown");
    for (const ledgerId of this.process.openLedgers) {
      const owner = this.process.run.models.ownerOf(ledgerId);
      owner?.model.fail(
        "proxy-stops-cleanly",
        `${this.process.name} leaves it open`,
        owner.segment.node.sequence,
      );
    }
  }

  get waitingFor(): string | undefined {
    const { name, run } = this.process;
    for (const { text } of this.pending) return `${name} has not responded to ${recordName(text)}`;
    if (run.settings.proxy.idleTimeout !== undefined && this.proxy.streams > 0)
      return `${name} keeps ${this.proxy.streams} idle streams`;
    // A lost response can leave a lock until the session ends.
    if (this.wasDisconnected || this.isStopping) return undefined;
    for (const stream of run.models.streams.keys())
      if (!this.taken.has(stream) && run.models.lockHolders(stream).lastIndexOf(this.self) > 0)
        return `${name} keeps a lock of stream ${stream} that it does not use`;
    return undefined;
  }

  private fail({ model, text }: PendingWrite, checker: string, what: string): void {
    model.fail(checker, `${recordName(text)} at ${this.process.name} ${what}`, undefined, text);
  }
}

function describeResult(
  error: Error | undefined,
  written: Written,
  context: WriteContext | undefined,
): string {
  if (error === undefined) return "dlsn" in written ? "ok" : "owner" in written ? "a redirect" : "a session";
  const { code, cause } = error as StreamFault;
  // A fault with a cause is the writer's own failure, not its answer to a resent record.
  return code === "outcome-unknown" && context?.origin !== undefined && cause === undefined
    ? "no position"
    : code;
}
