import { type Task, wait } from "../../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import { LedgerFault, type LedgerFaultCode } from "../../../../core/ledger/fault.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import type { Dice } from "../../../engine/dice.ts";
import { inject, observe } from "../../../engine/hook.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import { bookiesOf } from "../model/ledger-registry.ts";
import { AdminWorkload } from "./admin-workload.ts";
import { isLedgerFault, type SimLedgerClient } from "./ledger-client.ts";
import { ReaderWorkload } from "./reader-workload.ts";

const thinkTimeMax: Micros = 500 * millisecond;
const silentMax: Micros = 12 * second;
/** Bookies usually collect a deleted ledger within this time. */
const collectedWithin: Micros = 9 * second;
/** Long enough for a recovery, and much shorter than the timeout of an add. */
const copyDelay: Micros = 150 * millisecond;
const firstCopyStoredWithin: Micros = 20 * millisecond;
/** A bookie usually syncs its journal within this time, even without a force. */
const syncedWithin: Micros = 50 * millisecond;
const forceAttemptsMax = 6;
const payloadBytesMax = 5_253_120;
const digestBytes = { CRC32: 8, CRC32C: 4, HMAC: 20, DUMMY: 0 } as const;

/** Writes one ledger in pipelined bursts, with invalid calls among them, and checks every result. */
export class WriterWorkload {
  private readonly client: SimLedgerClient;
  private readonly dice: Dice;
  private readonly writer: LedgerWriter;
  private readonly model: LedgerModel;
  private nextId = 0;
  private inFlight = 0;
  private hasFailed = false;
  /** An entry of a deleted ledger that has lost its ack quorum. */
  private unstorableId: number | undefined;
  private hasGap = false;
  private isClosing = false;
  private onDrained: (() => void) | undefined;

  constructor(client: SimLedgerClient, dice: Dice, writer: LedgerWriter, model: LedgerModel) {
    this.client = client;
    this.dice = dice;
    this.writer = writer;
    this.model = model;
    observe(writer.entries, "add", (_call, entryId) => model.sent(entryId));
    client.wakes.watch(writer, model);
    client.acknowledgements.watch(writer, model);
    if (model.options.deferredSync) client.forces.watch(model.ledgerId, writer);
  }

  /** Some ledgers are left open, and their writer resumes after a silence in which they may have been recovered. */
  *run(): Task<void> {
    const { client, dice } = this;
    // In the background, so that it takes no time from the other ledgers.
    if (this.model.options.deferredSync && dice.oneIn(4)) return client.spawn(this.forceAfterLoss());
    if (this.model.options.deferredSync && client.workload.recoveriesDuringForces.strikes())
      return client.spawn(this.forceDuringRecovery());
    const isAbandoned = dice.oneIn(3);
    this.model.isLeftOpen = isAbandoned && dice.oneIn(2);
    yield* this.appendBursts(dice.below(client.workload.cluster.world.hasLargeState ? 60 : 10));
    if (!isAbandoned && dice.oneIn(5)) yield* this.provokeCompetingRecoveries();
    if (!isAbandoned) return yield* this.close();
    client.spawn(this.resume());
  }

  /**
   * The last entries reach one bookie each and are delayed on their way to the others. Meanwhile all readers start to
   * recover the ledger together. Each may keep or drop those entries, depending on which bookie responds to it first.
   */
  private *provokeCompetingRecoveries(): Task<void> {
    const { client, dice, model } = this;
    // A force must not overtake an add.
    if (model.options.deferredSync) return;
    yield* this.drain();
    if (!client.isActive || this.hasFailed) return;
    this.delayAllButFirstCopies(this.nextId);
    for (let left = dice.between(1, 3); left > 0; left--) {
      const entryId = this.nextId++;
      yield* this.append(entryId, this.payloadOf(entryId, true));
    }
    yield* client.pause(firstCopyStoredWithin);
    for (const recover of client.workload.recoverers.values()) recover(model);
  }

  private delayAllButFirstCopies(firstEntryId: number): void {
    const { client, model } = this;
    const { clock } = client.ports;
    const until = clock.monotonic() + copyDelay;
    const sent = new Set<number>();
    inject(
      client.ledgers.bookies,
      "sendRequest",
      "late-copy",
      (sendRequest, bookie, request, timeout, onResponse) => {
        const send = (): void => sendRequest(bookie, request, timeout, onResponse);
        const isOwn =
          request.type === "add" && request.flag === undefined && request.ledgerId === model.ledgerId;
        if (!isOwn || request.entryId < firstEntryId || clock.monotonic() >= until) return send();
        if (sent.has(request.entryId)) return void clock.at(until, send);
        sent.add(request.entryId);
        send();
      },
    );
  }

  private *resume(): Task<void> {
    const { client, dice } = this;
    const { writeQuorumSize, ackQuorumSize } = this.model.options;
    if (client.workload.cluster.fault("decommission").isActive && dice.oneIn(2)) yield* this.outliveBookie();
    else if (dice.oneIn(4)) yield* this.outliveLedger();
    else if (writeQuorumSize === ackQuorumSize && dice.oneIn(3)) yield* this.loseBookieOfDeletedLedger();
    else yield* client.pause(dice.below(silentMax));
    yield* this.appendBursts(1 + dice.below(2));
    if (client.isActive && !this.model.isLeftOpen && dice.oneIn(2)) yield* this.close();
  }

  /** The silence lasts until one of the writer's bookies serves from a new disk. */
  private *outliveBookie(): Task<void> {
    const { client, model } = this;
    const monitors = (model.metadata?.fragments.at(-1)?.bookies ?? []).map((id) =>
      client.workload.cluster.watch(id),
    );
    const disks = monitors.map((monitor) => monitor.model);
    const isReplaced = (): boolean =>
      monitors.some((monitor, at) => monitor.model !== disks[at] && !monitor.isLost);
    while (client.isActive && !isReplaced()) yield* client.pause(thinkTimeMax);
  }

  /** The ledger is recovered, deleted and collected during the silence. */
  private *outliveLedger(): Task<void> {
    const { client, dice, model } = this;
    yield* new ReaderWorkload(client, dice).open(model, true);
    if (!client.isActive) return;
    yield* new AdminWorkload(client, dice).remove(model);
    yield* client.pause(collectedWithin);
  }

  /** Apache's bookies forget a collected ledger's fence, so the writer must not take a failed bookie back. */
  private *loseBookieOfDeletedLedger(): Task<void> {
    const { client, dice, model } = this;
    yield* this.drain();
    if (!client.isActive) return;
    yield* new AdminWorkload(client, dice).remove(model);
    if (model.metadata !== undefined) return;
    inject(
      client.ledgers.bookies,
      "sendRequest",
      "lost-add",
      (sendRequest, bookie, request, timeout, onResponse) => {
        if (request.type !== "add" || request.ledgerId !== model.ledgerId || this.unstorableId !== undefined)
          return sendRequest(bookie, request, timeout, onResponse);
        this.unstorableId = request.entryId;
        client.ports.clock.soon(() => onResponse(undefined));
      },
    );
  }

  private *appendBursts(count: number): Task<void> {
    const { client, dice, model } = this;
    for (let burst = 0; burst < count && client.isActive && !this.hasFailed; burst++) {
      const size = dice.oneIn(25) ? 70 : 1 + dice.below(8);
      const ids = Array.from({ length: size }, () => this.nextId++);
      if (model.options.ownEntryIds && size <= 4 && dice.oneIn(2)) ids.reverse();
      for (const entryId of ids)
        yield* this.append(entryId, this.payloadOf(entryId, size <= 4 && model.options.ownEntryIds));
      if (dice.oneIn(8)) this.appendInvalid();
      if (dice.oneIn(2)) yield* this.drain();
      if (model.options.deferredSync && dice.oneIn(16)) yield* this.forceAfterCrash();
      else if (model.options.deferredSync && dice.oneIn(10)) yield* this.appendAfterCrash();
      else if (dice.oneIn(model.options.deferredSync ? 2 : 20)) client.spawn(this.force());
      if (dice.oneIn(10)) client.spawn(this.readOwn());
      if (burst + 1 < count || dice.oneIn(2))
        yield* client.pause(dice.below(dice.oneIn(3) ? 5 * millisecond : thinkTimeMax));
    }
  }

  private payloadOf(entryId: number, isSmall: boolean): Uint8Array {
    const { dice, model } = this;
    const largest =
      Math.min(this.client.workload.entryBytesMax, 20 * kibibyte) -
      32 -
      digestBytes[model.options.digestType];
    const bytes = !isSmall && dice.oneIn(40) ? dice.pick([0, 0, 1_500, 1_500, largest]) : 1 + dice.below(120);
    return new Uint8Array(bytes).fill(1 + ((entryId + Number(model.ledgerId % 97n)) % 250));
  }

  private *append(entryId: number, payload: Uint8Array): Task<void> {
    const { client, writer, model } = this;
    const { pendingAddsMax, pendingBytesMax, extraAddsMax } = client.workload.limits;
    while (!this.hasFailed) {
      let completed = (_error: Error | undefined, _entryId: number): void =>
        client.fail("ledger-errors", model, `append ${entryId} completed synchronously`);
      try {
        writer.append(
          payload,
          (error, id) => completed(error, id),
          model.options.ownEntryIds ? entryId : undefined,
        );
      } catch (error) {
        if (!isLedgerFault(error, "pending-full")) return this.refused(error);
        const { appendedCount, appendedBytes } = model;
        if (
          appendedCount < pendingAddsMax &&
          appendedBytes + 200 * appendedCount + payload.length <= pendingBytesMax
        )
          client.fail(
            "ledger-errors",
            model,
            `append ${entryId} was refused below the limits on pending appends`,
          );
        yield* client.call<void>("wait for capacity", model, (done) => {
          writer.onCapacity = () => {
            writer.onCapacity = () => undefined;
            client.ports.clock.soon(() => done(undefined, undefined));
          };
        });
        continue;
      }
      if (this.inFlight++ >= pendingAddsMax + extraAddsMax)
        client.fail("ledger-errors", model, `${this.inFlight} appends are pending`);
      model.idleWriter = undefined;
      model.appended(entryId, payload);
      const startedAt = client.now;
      const allowed: readonly LedgerFaultCode[] = this.hasGap ? ["ledger-closed"] : [];
      completed = client.track<number>(
        `append ${entryId}`,
        model,
        (error, id) => this.completed(entryId, startedAt, error, id),
        { allowed },
      );
      return;
    }
  }

  private refused(error: unknown): void {
    this.hasFailed = true;
    this.client.checkError("append", this.model, error);
    if (error instanceof LedgerFault && error.retry !== "never")
      this.client.fail(
        "ledger-errors",
        this.model,
        `a failed writer refuses an append with retry=${error.retry}`,
      );
  }

  private completed(entryId: number, startedAt: Micros, error: Error | undefined, id: number): void {
    const { client, model, writer } = this;
    this.inFlight -= 1;
    if (error === undefined) {
      if (id !== entryId)
        client.fail("acknowledged-in-order", model, `append ${entryId} returned the id ${id}`);
      if (entryId === this.unstorableId)
        client.fail("acknowledged-is-stored", model, `append ${entryId} reconnected after the deletion`);
      model.acknowledge(entryId, client.now);
      client.wakes.checkSoon(model.ledgerId);
      if (this.inFlight === 0) client.emit("has acknowledgements for", model, { upTo: entryId });
      const length = model.isOrdered ? model.lengthAt(model.confirmed) : writer.length;
      if (writer.lastAddConfirmed !== model.confirmed || writer.length !== length)
        client.fail(
          "ledger-metadata",
          model,
          `the writer reports entry ${writer.lastAddConfirmed} and ${writer.length} bytes as confirmed; expected ${model.confirmed} and ${length}`,
        );
    } else {
      this.hasFailed = true;
      if (error instanceof LedgerFault && error.retry !== "unknown") model.refused(entryId);
      const isNeedless =
        isLedgerFault(error, "not-enough-bookies") &&
        !model.options.deferredSync &&
        client.calmSince(model) < startedAt - client.completesWithin;
      if (isNeedless)
        client.fail("ledger-progress", model, `the writer gave up without a cause: ${error.message}`);
    }
    if (this.inFlight > 0) return;
    if (!this.hasFailed && !this.isClosing) model.idleWriter = client;
    this.onDrained?.();
  }

  private *drain(): Task<void> {
    if (this.inFlight === 0) return;
    yield* wait<void>((done) => {
      this.onDrained = () => {
        this.onDrained = undefined;
        this.client.ports.clock.soon(() => done(undefined, undefined));
      };
    });
  }

  private appendInvalid(): void {
    const { dice, model } = this;
    const { ownEntryIds } = model.options;
    const small = new Uint8Array(1);
    if (dice.oneIn(4))
      this.expectRefusal(
        "entry-too-large",
        new Uint8Array(payloadBytesMax + 1),
        ownEntryIds ? this.nextId : undefined,
      );
    else if (!ownEntryIds) this.expectRefusal("bad-arguments", small, this.nextId);
    else if (dice.oneIn(2)) this.expectRefusal("duplicate-entry", small, dice.pick([0, this.nextId - 1]));
    else
      this.expectRefusal(
        "bad-arguments",
        small,
        dice.oneIn(2) ? undefined : dice.pick([-1, this.nextId + 0.5]),
      );
  }

  private expectRefusal(code: LedgerFaultCode, payload: Uint8Array, entryId: number | undefined): void {
    if (this.hasFailed && code !== "ledger-closed") return;
    try {
      this.writer.append(payload, () => undefined, entryId);
      this.client.fail("ledger-errors", this.model, `an append was accepted; expected ${code}`);
    } catch (error) {
      if (!isLedgerFault(error, code, "pending-full")) this.refused(error);
    }
  }

  /** The writer is idle while one of its bookies restarts, so no append tells it about the restart. */
  private *forceAfterCrash(): Task<void> {
    const { client, dice, model } = this;
    yield* this.drain();
    const bookies = model.metadata?.fragments.at(-1)?.bookies;
    if (bookies !== undefined) client.workload.crashes.crash(dice.pick(bookies));
    yield* client.pause(thinkTimeMax);
    client.spawn(this.force());
  }

  private *appendAfterCrash(): Task<void> {
    if (yield* this.restartWriteSet()) this.client.spawn(this.force());
  }

  /**
   * So many bookies restart that the last entry has no ack quorum without them. Appends then reconnect to them.
   * @returns false if the ledger can no longer be written.
   */
  private *restartWriteSet(): Task<boolean> {
    const { client, dice, model } = this;
    yield* this.drain();
    const { metadata } = model;
    if (metadata === undefined || this.hasFailed) return false;
    const writeSet = bookiesOf(metadata, Math.max(0, model.acknowledged));
    for (const bookie of writeSet.slice(metadata.ackQuorumSize - 1)) client.workload.crashes.crash(bookie);
    yield* client.pause(thinkTimeMax + dice.below(thinkTimeMax));
    yield* this.appendAndDrain(metadata.ensembleSize);
    return true;
  }

  /**
   * Bookies keep some of their unforced entries and lose the last one, which has no ack quorum without them.
   * The force is retried, because the first attempt only finds that their connections are dead.
   */
  private *forceAfterLoss(): Task<void> {
    const { client, model } = this;
    yield* this.appendAndDrain(model.options.ensembleSize);
    yield* client.pause(syncedWithin);
    const { metadata, ledgerId } = model;
    if (metadata === undefined || this.hasFailed) return;
    for (const bookie of bookiesOf(metadata, this.nextId).slice(metadata.ackQuorumSize - 1))
      client.workload.crashes.crashAtAcknowledgement(bookie, ledgerId, this.nextId);
    yield* this.appendAndDrain(1);
    for (let left = forceAttemptsMax; left > 0 && this.writer.isWritable; left--) {
      yield* client.pause(thinkTimeMax);
      if (!client.isActive || model.confirmed === model.acknowledged) break;
      yield* wait<void>((done) => client.spawn(this.force(), () => done(undefined, undefined)));
    }
    if (client.isActive) yield* this.close();
  }

  /** The force relies on the entries that restarted bookies list, and starts just after a recovery has begun. */
  private *forceDuringRecovery(): Task<void> {
    const { client, model } = this;
    yield* this.appendAndDrain(model.options.ensembleSize);
    yield* client.pause(syncedWithin);
    if (!(yield* this.restartWriteSet())) return;
    for (const recover of client.workload.recoverers.values()) recover(model);
    const until = client.now + thinkTimeMax;
    while (model.metadata?.state === "OPEN" && client.now < until) yield* client.pause(millisecond);
    if (client.isActive) yield* this.force();
  }

  private *appendAndDrain(count: number): Task<void> {
    for (let left = count; left > 0 && this.client.isActive; left--) {
      const entryId = this.nextId++;
      yield* this.append(entryId, this.payloadOf(entryId, true));
    }
    yield* this.drain();
  }

  private *force(): Task<void> {
    const { client, model } = this;
    const before = model.acknowledged;
    const upTo = yield* client.call<number>("force", model, (done) => this.writer.force(done), {
      allowed: ["ledger-closed"],
    });
    client.emit("has forced", model, { upTo });
    client.forces.check(model.ledgerId);
    if (upTo < before || upTo > model.acknowledged)
      client.fail(
        "ledger-metadata",
        model,
        `force returned ${upTo}; expected ${before} to ${model.acknowledged}`,
      );
    model.confirm(upTo, client.now);
    client.wakes.checkSoon(model.ledgerId);
  }

  private *readOwn(): Task<void> {
    const { client, model } = this;
    const reader = this.writer.reader(true);
    const entryId = reader.lastAddConfirmed;
    if (!reader.isClosed && !this.isClosing && entryId !== model.confirmed)
      client.fail(
        "ledger-metadata",
        model,
        `the writer's reader ends at entry ${entryId}; expected ${model.confirmed}`,
      );
    if (entryId >= 0)
      model.checkEntry(
        entryId,
        yield* client.retried<Entry>(`read ${entryId}`, model, (done) => reader.read(entryId, done)),
      );
  }

  /** Closes the ledger, often with appends in flight, and sometimes with a gap in the caller's entry ids. */
  private *close(): Task<void> {
    const { client, dice, model, writer } = this;
    // After a failed force, the entry beyond the gap would wait for the next close.
    if (model.options.ownEntryIds && !model.options.deferredSync && dice.oneIn(3)) {
      yield* this.drain();
      this.hasGap = true;
      yield* this.append(this.nextId + 1, Uint8Array.of(1));
    }
    this.isClosing = true;
    model.idleWriter = undefined;
    const attempts = dice.pick([1, 1, 2]);
    // The next call then overlaps this one, and its result must be as true.
    if (attempts === 2 && model.acknowledged % 2 === 0) writer.close(() => undefined);
    for (let attempt = attempts; attempt > 0; attempt--) {
      const last = yield* client.call<number>("close", model, (done) => {
        writer.close(done);
        this.expectRefusal(
          "ledger-closed",
          Uint8Array.of(1),
          model.options.ownEntryIds ? this.nextId : undefined,
        );
      });
      const { metadata } = model;
      if (metadata !== undefined && (metadata.state !== "CLOSED" || metadata.lastEntryId !== last))
        client.fail(
          "ledger-metadata",
          model,
          `close returned entry ${last}, but the ledger is ${metadata.state} at ${metadata.lastEntryId}`,
        );
      // A writer that has failed closes the ledger without a force.
      if (!model.options.deferredSync || writer.lastAddConfirmed === model.acknowledged)
        model.confirm(model.acknowledged, client.now);
      else if (
        !this.hasFailed &&
        client.calmSince(model) < model.confirmedAt - client.completesWithin &&
        metadata?.lastEntryId === writer.lastAddConfirmed
      )
        client.fail("acknowledged-is-stored", model, `close did not force entry ${model.acknowledged}`);
    }
  }
}
