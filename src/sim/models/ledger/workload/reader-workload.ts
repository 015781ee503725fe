import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { EntryStream, type EntryStreamOptions } from "../../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import type { Entry } from "../../../../core/ledger/protocol/entry.ts";
import type { Dice } from "../../../engine/dice.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import { callOf, type SimLedgerClient } from "./ledger-client.ts";

/** Readers usually pick among this many of the newest ledgers. */
const readWindow = 6;
const endPollsMax = 6;
const endPollIntervalMax: Micros = 200 * millisecond;
const all: number = Number.POSITIVE_INFINITY;

/** Opens ledgers with and without recovery, and reads, scans and follows them. */
export class ReaderWorkload {
  private readonly client: SimLedgerClient;
  private readonly dice: Dice;
  /** Readers that are used again much later, when their metadata may be stale. */
  private readonly kept: [LedgerModel, LedgerReader][] = [];

  constructor(client: SimLedgerClient, dice: Dice) {
    this.client = client;
    this.dice = dice;
  }

  /**
   * Opens a ledger as soon as it is created, when a metadata server may not know it yet, and looks for a missing
   * entry as soon as the metadata is unreachable. Also takes part in competing recoveries.
   */
  react(): void {
    const { client, dice, kept } = this;
    client.workload.onCreated.set(client.name, (model) => {
      if (!client.isActive || dice.oneIn(2)) return;
      client.ports.clock.soon(() => client.spawn(this.openNew(model)));
    });
    client.workload.recoverers.set(client.name, (model) => {
      if (client.isActive) client.ports.clock.soon(() => client.spawn(this.open(model, true)));
    });
    client.metadata.onSession((state) => {
      if (state !== "connected" && kept.length > 0 && client.isActive)
        client.spawn(this.readBeyondEnd(...dice.pick(kept)));
    });
  }

  /** Tails some new ledgers, so that their writers have readers to wake, and polls the end of the others. */
  private *openNew(model: LedgerModel): Task<void> {
    const reader = yield* this.openAndKeep(model, false);
    if (this.dice.oneIn(2)) yield* this.scan(model, reader, { from: 0, to: all, follow: true }, 3 * second);
    else yield* this.pollEnd(model, reader);
  }

  /** While a ledger is written, its bookies differ in their last entries. */
  private *pollEnd(model: LedgerModel, reader: LedgerReader): Task<void> {
    const { client, dice } = this;
    for (let left = endPollsMax; left > 0; left--) {
      yield* client.pause(dice.below(endPollIntervalMax));
      if (!client.isActive || reader.isClosed || model.isDeleted) return;
      yield* this.readEnd(model, reader);
    }
  }

  private *openAndKeep(model: LedgerModel, recover: boolean): Task<LedgerReader> {
    const { dice, kept } = this;
    const reader = yield* this.open(model, recover);
    kept[dice.below(Math.min(kept.length + 1, 6))] = [model, reader];
    return reader;
  }

  *run(): Task<void> {
    const { client, dice, kept } = this;
    const { models } = client.workload;
    if (models.length === 0) return;
    const old = kept.length > 0 && dice.oneIn(4) ? kept[dice.below(kept.length)] : undefined;
    const model =
      old?.[0] ?? dice.pick(dice.oneIn(5) ? models : models.slice(dice.oneIn(4) ? -1 : -readWindow));
    if (model.isDeleted) return;
    const reader = old?.[1] ?? (yield* this.openAndKeep(model, !model.isLeftOpen && dice.oneIn(3)));
    const last = reader.lastAddConfirmed;
    const from = dice.oneIn(2) ? Math.max(0, last + 1 - dice.below(4)) : dice.below(last + 2);
    const to = dice.oneIn(3) ? from - 1 + dice.below(12) : all;
    const kind = dice.below(6);
    if (kind === 0) yield* this.readSome(model, reader);
    else if (kind === 1 || (kind === 2 && !reader.isClosed)) yield* this.readEnd(model, reader);
    else if (kind === 3 || reader.isClosed)
      yield* this.scan(model, reader, { from, to, follow: dice.oneIn(2) && reader.isClosed });
    else client.spawn(this.scan(model, reader, { from, to, follow: true }, dice.pick([1, 3, 15]) * second));
  }

  *open(model: LedgerModel, recover: boolean): Task<LedgerReader> {
    const { client } = this;
    const options = { password: model.options.password, recover, isBrief: this.dice.oneIn(4) };
    const reader = yield* client.retried<LedgerReader>(recover ? "recover" : "open", model, (done) =>
      client.ledgers.open(model.ledgerId, options, done),
    );
    const { lastAddConfirmed, metadata } = reader;
    client.emit(recover ? "has recovered" : "opens", model, { state: metadata.state, lastAddConfirmed });
    model.checkMetadata(metadata);
    model.checkVisible(lastAddConfirmed);
    if (reader.isClosed ? lastAddConfirmed !== metadata.lastEntryId : recover)
      client.fail(
        "ledger-metadata",
        model,
        `it was opened as ${metadata.state} at entry ${lastAddConfirmed}`,
      );
    return reader;
  }

  private *readSome(model: LedgerModel, reader: LedgerReader): Task<void> {
    const { client, dice } = this;
    for (let left = Math.min(4, reader.lastAddConfirmed + 1); left > 0; left--) {
      const entryId = dice.below(reader.lastAddConfirmed + 1);
      model.checkEntry(
        entryId,
        yield* client.retried<Entry>(`read ${entryId}`, model, (done) =>
          client.reads.read(reader, entryId, done),
        ),
      );
    }
    yield* this.readBeyondEnd(model, reader);
  }

  private readBeyondEnd(model: LedgerModel, reader: LedgerReader): Task<void> {
    return this.client.expectRefusal<Entry>("read beyond the end", model, "no-such-entry", (done) =>
      this.client.reads.read(reader, 1_000_000, done),
    );
  }

  /** Checks both bounds on the end of an open ledger. */
  private *readEnd(model: LedgerModel, reader: LedgerReader): Task<void> {
    const { client } = this;
    const { confirmed, piggybackedLac } = model;
    const before = reader.lastAddConfirmed;
    const last = yield* client.retried(
      "read the last entry",
      model,
      callOf(client, () => client.endQueries.lastUnconfirmed(model, reader)),
    );
    const lac = yield* client.retried<number>("read the last add confirmed", model, (done) =>
      runTask(
        client.endQueries.lastAddConfirmed(
          model,
          reader,
          wait<number>((updated) => reader.update(updated)),
        ),
        (error, value) => done(error, value as number),
      ),
    );
    if (last !== undefined) model.checkEntry(last.entryId, last);
    model.checkVisible(lac);
    const upper = Math.max(lac, last?.entryId ?? -1);
    // A bookie that has lost its disk serves again once the ledger is closed, which the reader may not know yet.
    const isBinding = reader.isClosed || model.metadata?.state === "OPEN";
    if (lac < before || (isBinding && (lac < piggybackedLac || upper < confirmed)))
      client.fail(
        "reader-finds-the-end",
        model,
        `it is confirmed up to ${lac} and stored up to ${upper}; expected at least ${Math.max(before, piggybackedLac)} and ${confirmed}`,
      );
  }

  /** @param span the stream is ended after this long. */
  scan(model: LedgerModel, reader: LedgerReader, options: EntryStreamOptions, span?: Micros): Task<void> {
    return this.client.reads.scan(reader, this.readStream(model, reader, options, span));
  }

  private *readStream(
    model: LedgerModel,
    reader: LedgerReader,
    options: EntryStreamOptions,
    span?: Micros,
  ): Task<void> {
    const { client } = this;
    const { clock } = client.ports;
    const stream = new EntryStream(reader, client.workload.limits, options);
    let isEnded = false;
    if (span !== undefined)
      clock.at(clock.monotonic() + span, () => {
        isEnded = true;
        stream.end();
      });
    for (let next = options.from; ; next++) {
      const calmSince = (): Micros =>
        next <= reader.lastAddConfirmed ? client.calmSince(model) : this.dueSince(model, next);
      const entry = yield* client.retried<Entry | undefined>(
        `read ${next}`,
        model,
        (done) => stream.next(done),
        { calmSince },
      );
      if (entry === undefined) {
        const isAtEnd =
          next > options.to || (next > reader.lastAddConfirmed && (!options.follow || reader.isClosed));
        if (!isAtEnd && !isEnded && client.isRunning)
          client.fail("reader-finds-the-end", model, `a scan ended before entry ${next}`);
        client.emit("has read", model, { from: options.from, to: next - 1 });
        return model.checkMetadata(reader.metadata);
      }
      if (next > options.to)
        client.fail("reader-finds-the-end", model, `a scan up to entry ${options.to} returned entry ${next}`);
      model.checkEntry(next, entry);
      model.checkVisible(next);
      if (this.dice.oneIn(40)) yield* client.pause(this.dice.below(100 * millisecond));
    }
  }

  /** Since when a follower could have learned about an entry, or about the end of the ledger. */
  private dueSince(model: LedgerModel, entryId: number): Micros {
    const { clientFaults, registry } = this.client.workload;
    const { metadata, idleWriter, confirmedAt } = model;
    if (metadata === undefined) return all;
    const calmSince = clientFaults.quorumCalmSince(this.client.name, metadata, true);
    if (metadata.state === "CLOSED") return Math.max(calmSince, registry.changedAt(model.ledgerId));
    if (metadata.state !== "OPEN" || entryId > model.confirmed || idleWriter?.isRunning !== true) return all;
    // An explicit LAC is sent once, so a fault at that moment loses it.
    const wasSent = clientFaults.quorumCalmSince(idleWriter.name, metadata, true) < confirmedAt - second;
    return wasSent ? Math.max(calmSince, confirmedAt) : all;
  }
}
