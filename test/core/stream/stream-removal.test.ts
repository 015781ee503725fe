import { expect } from "chai";
import { runTask, type Task, wait } from "#core/base/task";
import { MetadataFault } from "#core/io/metadata";
import { LedgerFault } from "#core/ledger/fault";
import { type Dlsn, firstDlsn } from "#core/stream/dlsn";
import { type StreamFault, streamFaultOf } from "#core/stream/fault";
import { NamespaceAges } from "#core/stream/namespace-ages";
import { identifyNamespace } from "#core/stream/proxy-members";
import { RetentionSweep } from "#core/stream/retention-sweep";
import type { Retention } from "#core/stream/stream-ports";
import { StreamReader } from "#core/stream/stream-reader";
import { deleteStream, removeExpired, truncateStream } from "#core/stream/stream-removal";
import { countRecords, lastRecordOf, type ScannedRecord, scanStream } from "#core/stream/stream-scan";
import { StreamStore } from "#core/stream/stream-store";
import { StreamWriter } from "#core/stream/stream-writer";
import { WriteProxy } from "#core/stream/write-proxy";
import { DelayedTransaction } from "#sim/models/stream/delayed-transaction";
import { attempt } from "#sim/models/stream/stream-process";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;
const day = 86_400 * second;
const forEver: Retention = { span: undefined, truncatedOnly: false };
const behindAll: Dlsn = { segment: Number.MAX_SAFE_INTEGER, entryId: 0, slot: 0 };

/** One stream and the clients that maintain it. */
class Kept {
  readonly rig = new StreamRig();
  readonly ports = this.rig.ports();
  readonly places: Dlsn[] = [];
  writer: StreamWriter;

  constructor(retention: Retention) {
    this.rig.run(this.ports.store.create("s"));
    new NamespaceAges({
      ports: this.ports,
      metadata: this.ports.metadata,
      namespace: "/ns",
      self: "a:1",
      intervalMin: second,
    });
    this.writer = this.open(retention);
  }

  open(retention: Retention, clockError = 0): StreamWriter {
    const config = { ...smallSegments, retention };
    const ports = this.rig.ports();
    ports.clock.jumpWall(clockError);
    this.writer = this.rig.ask((done) => StreamWriter.open(ports, "s", config, done));
    return this.writer;
  }

  /** Records of 500 bytes: four fill a segment. */
  write(count: number): void {
    for (let n = 0; n < count; n++) {
      const payload = new Uint8Array(500).fill(this.places.length);
      this.places.push(this.rig.ask((done) => this.writer.append(payload, undefined, done)));
    }
    // Segments that a roll expires are removed concurrently with the writes.
    this.rig.pass(second);
  }

  segments(): readonly number[] {
    return this.rig.run(this.ports.store.read("s")).all.map(({ sequence }) => sequence);
  }

  /** The records that currently exist. */
  records(from: Dlsn = firstDlsn): readonly ScannedRecord[] {
    const found: ScannedRecord[] = [];
    const { all } = this.rig.run(this.ports.store.read("s"));
    const each = function* (records: readonly ScannedRecord[]): Task<boolean> {
      yield* wait<void>((done) => done(undefined, undefined));
      found.push(...records);
      return true;
    };
    this.rig.run(scanStream(this.ports, "s", all, { dlsn: from }, each));
    return found;
  }

  /** Their first bytes. */
  scan(): readonly number[] {
    return this.records().map(({ payload }) => payload[0] ?? -1);
  }

  count(from: Dlsn, before: Dlsn): number {
    const { all } = this.rig.run(this.ports.store.read("s"));
    return this.rig.run(countRecords(this.ports, all, from, before));
  }

  ledgerExists(ledgerId: bigint): boolean {
    try {
      const password = new Uint8Array(0);
      this.rig.ask((done) => this.ports.ledgers.open(ledgerId, { password, recover: false }, done));
      return true;
    } catch (error) {
      expect((error as { code?: string }).code).to.equal("no-such-ledger");
      return false;
    }
  }
}

const range = (from: number, to: number): readonly number[] =>
  Array.from({ length: to - from }, (_, n) => from + n);

describe("removal from streams", function () {
  this.timeout(60_000);

  it("counts and scans the records between any two DLSNs, and truncates at any", () => {
    const kept = new Kept(forEver);
    kept.write(14);
    const { places } = kept;
    for (const [from, start] of places.entries())
      for (const [to, end] of places.entries())
        expect(kept.count(start, end), `${from} to ${to}`).to.equal(Math.max(0, to - from));
    expect(kept.count(firstDlsn, behindAll)).to.equal(14);
    for (const at of [0, 2, 6, 4, 8, 11]) {
      kept.rig.run(truncateStream(kept.ports, "s", places[at] as Dlsn));
      const left = range(at === 4 ? 6 : at, 14);
      expect(kept.scan(), `truncated at ${at}`).to.deep.equal(left);
      expect(kept.count(firstDlsn, behindAll)).to.equal(left.length);
      const reader = new StreamReader(kept.rig.ports(), "s", "start");
      expect(kept.rig.run(reader.next())?.[0]?.payload[0]).to.equal(left[0]);
    }
    const { all } = kept.rig.run(kept.ports.store.read("s"));
    expect(kept.rig.run(lastRecordOf(kept.ports, all))?.dlsn).to.deep.equal(places[13]);
  });

  it("reports a truncation as complete if its segments are deleted while it reads them", () => {
    const kept = new Kept(forEver);
    kept.write(6);
    const { store } = kept.ports;
    const [before, other] = [kept.places[1] as Dlsn, kept.rig.ports()];
    const readSegment = store.segment.bind(store);
    store.segment = function* (stream, name) {
      store.segment = readSegment;
      yield* wait<void>((done) => kept.writer.close(done));
      const writer = yield* wait<StreamWriter>((done) => StreamWriter.open(other, "s", smallSegments, done));
      yield* wait<Dlsn>((done) => writer.append(new Uint8Array(1), undefined, done));
      yield* wait<void>((done) => writer.close(done));
      yield* truncateStream(other, "s", behindAll);
      yield* removeExpired(other, "s", forEver);
      return yield* readSegment(stream, name);
    };
    expect(kept.rig.run(truncateStream(kept.ports, "s", before))).to.deep.equal(before);
    expect(kept.segments()).to.deep.equal([3]);
  });

  describe("with segments that DistributedLog named with logSegmentNameVersion=0", () => {
    const padded = (value: number): string => String(value).padStart(18, "0");
    const hourly: Retention = { span: 3_600 * second, truncatedOnly: false };

    /** Three completed segments and one in progress, of which one is renamed. */
    function renamed(from: string, to: string): Kept {
      const kept = new Kept(forEver);
      kept.write(14);
      const { metadata, store } = kept.ports;
      const pathOf = (name: string): string => `${store.pathOf("s")}/ledgers/${name}`;
      const { data } = kept.rig.ask((done) => metadata.get(pathOf(from), done));
      kept.rig.ask((done) => metadata.create(pathOf(to), data, "persistent", done));
      kept.rig.ask((done) => metadata.remove(pathOf(from), -1, done));
      return kept;
    }

    const removals = {
      truncation: (kept: Kept) => truncateStream(kept.ports, "s", behindAll),
      deletion: (kept: Kept) => deleteStream(kept.ports, "s"),
      retention: (kept: Kept) => removeExpired(kept.ports, "s", hourly, () => day),
    };
    for (const [name, removal] of Object.entries(removals))
      it(`refuses ${name}, and keeps every record`, () => {
        const kept = renamed(`logrecs_${padded(1)}`, `logrecs_${padded(100)}_${padded(103)}`);
        expect(() => kept.rig.run(removal(kept))).to.throw(/logSegmentNameVersion=0/);
        expect(kept.scan()).to.have.length(14);
      });

    it("appends after a completed one", () => {
      const kept = renamed(`logrecs_${padded(1)}`, `logrecs_${padded(100)}_${padded(103)}`);
      kept.open(forEver);
      kept.write(1);
      kept.rig.run(removeExpired(kept.ports, "s", forEver));
      expect(kept.scan()).to.have.length(15);
    });

    it("refuses to take over one in progress, and does not fence its writer", () => {
      const kept = renamed(`inprogress_${padded(4)}`, "inprogress_70");
      expect(() => kept.open(forEver)).to.throw(/logSegmentNameVersion=0/);
      kept.write(1);
      expect(kept.scan()).to.have.length(15);
    });
  });

  describe("with a writer that stalls while it starts a segment", () => {
    function* takeOverAndWrite(ports): Task<void> {
      const writer = yield* wait<StreamWriter>((done) => StreamWriter.open(ports, "s", smallSegments, done));
      yield* wait<Dlsn>((done) => writer.append(new Uint8Array(1), undefined, done));
    }

    /** Makes the first append, with `meanwhile` between the reservation and the creation of its ledger. */
    function appendStalled(kept: Kept, meanwhile: Task<void>): bigint {
      const ports = kept.rig.ports();
      const create = ports.ledgers.create.bind(ports.ledgers);
      let created = -1n;
      ports.ledgers.create = (options, done) => {
        created = options.ledgerId;
        runTask(meanwhile, (error) => (error ? done(error, undefined) : create(options, done)));
      };
      const writer = kept.rig.ask<StreamWriter>((done) => StreamWriter.open(ports, "s", smallSegments, done));
      expect(() => kept.rig.ask((done) => writer.append(new Uint8Array(1), undefined, done))).to.throw(
        /lost the stream/,
      );
      expect(created).to.not.equal(-1n);
      return created;
    }

    it("deletes the ledger that it creates after a takeover", () => {
      const kept = new Kept(forEver);
      expect(kept.ledgerExists(appendStalled(kept, takeOverAndWrite(kept.ports)))).to.equal(false);
      const { all } = kept.rig.run(kept.ports.store.read("s"));
      expect(all.map(({ ledgerId }) => kept.ledgerExists(ledgerId))).to.deep.equal([true]);
    });

    it("deletes the ledger that it creates after the stream's deletion", () => {
      const kept = new Kept(forEver);
      expect(kept.ledgerExists(appendStalled(kept, deleteStream(kept.ports, "s")))).to.equal(false);
    });

    it("keeps the ledger if an attempt whose response was lost has started the segment", () => {
      const kept = new Kept(forEver);
      const { store } = kept.ports;
      const begin = store.begin.bind(store);
      store.begin = function* (...args) {
        yield* begin(...args);
        throw new MetadataFault("node-exists", "segment");
      };
      const writer = kept.rig.ask<StreamWriter>((done) =>
        StreamWriter.open(kept.ports, "s", smallSegments, done),
      );
      expect(() => kept.rig.ask((done) => writer.append(new Uint8Array(1), undefined, done))).to.throw();
      const { all } = kept.rig.run(store.read("s"));
      expect(all.map(({ ledgerId }) => kept.ledgerExists(ledgerId))).to.deep.equal([true]);
    });
  });

  it("removes truncated segments with their ledgers when the next one begins", () => {
    const kept = new Kept({ span: undefined, truncatedOnly: true });
    kept.write(14);
    const { all } = kept.rig.run(kept.ports.store.read("s"));
    expect(kept.segments()).to.deep.equal([1, 2, 3, 4]);
    kept.rig.run(truncateStream(kept.ports, "s", kept.places[9] as Dlsn));
    kept.write(4);
    expect(kept.segments()).to.deep.equal([3, 4, 5]);
    expect(all.map(({ ledgerId }) => kept.ledgerExists(ledgerId))).to.deep.equal([false, false, true, true]);
    expect(kept.scan()).to.deep.equal(range(9, 18));
  });

  it("removes old segments except the newest, and the stream continues after them", () => {
    const kept = new Kept({ span: 72 * second, truncatedOnly: false });
    kept.write(8);
    kept.rig.pass(60 * second);
    kept.write(4);
    expect(kept.segments()).to.deep.equal([1, 2, 3]);
    kept.rig.pass(20 * second);
    kept.write(4);
    expect(kept.segments(), "the first is 80 seconds old").to.deep.equal([2, 3, 4]);
    kept.rig.ask((done) => kept.writer.close(done));
    kept.rig.pass(100 * second);
    kept.open({ span: 72 * second, truncatedOnly: false });
    kept.write(1);
    expect(kept.segments()).to.deep.equal([4, 5]);
    expect(kept.places[16]).to.deep.equal({ segment: 5, entryId: 0, slot: 0 });
    const last = kept.records().at(-1)?.sequenceId;
    expect(last, "removed records count").to.equal(16);
  });

  it("removes a segment that was completed while the clock was ahead together with the next one", () => {
    const retention = { span: 72 * second, truncatedOnly: false };
    const kept = new Kept(retention);
    const ports = kept.rig.ports();
    const clock = Object.create(ports.clock, { wall: { value: () => ports.clock.wall() + 86_400 * second } });
    kept.writer = kept.rig.ask((done) => StreamWriter.open({ ...ports, clock }, "s", smallSegments, done));
    kept.write(1);
    kept.rig.ask((done) => kept.writer.close(done));
    kept.open(retention);
    kept.write(12);
    expect(kept.segments()).to.deep.equal([1, 2, 3, 4]);
    kept.rig.pass(100 * second);
    kept.write(4);
    expect(kept.segments()).to.deep.equal([4, 5]);
  });

  for (const [what, first, next] of [
    ["were completed by a writer whose clock is behind", -day, 0],
    ["look old to a writer whose clock is ahead", 0, day],
    ["were completed before the writer's clock was corrected", -day, day],
  ] as const)
    it(`keeps segments that ${what}, until they are old`, () => {
      const retention = { span: 72 * second, truncatedOnly: false };
      const kept = new Kept(retention);
      kept.open(retention, first);
      kept.write(8);
      kept.open(retention, next);
      kept.write(8);
      expect(kept.scan()).to.deep.equal(range(0, 16));
      kept.rig.pass(100 * second);
      kept.write(1);
      expect(kept.segments()).to.deep.equal([4, 5]);
    });

  it("fails a reader whose stream was deleted and created again, instead of skipping the new records", () => {
    const kept = new Kept(forEver);
    kept.write(5);
    const reader = new StreamReader(kept.rig.ports(), "s", { dlsn: kept.places[3] });
    expect(kept.rig.run(reader.next())).to.have.length(1);
    kept.rig.run(deleteStream(kept.ports, "s"));
    kept.rig.run(kept.ports.store.create("s"));
    kept.open(forEver);
    kept.write(12);
    expect(() => kept.rig.run(reader.next()))
      .to.throw(/deleted and created again/)
      .with.property("code", "no-such-stream");
  });

  it("keeps old segments if only the application truncates", () => {
    const kept = new Kept({ span: 72 * second, truncatedOnly: true });
    kept.write(8);
    kept.rig.pass(100 * second);
    kept.write(4);
    expect(kept.segments()).to.deep.equal([1, 2, 3]);
  });

  for (const follow of [true, false]) {
    it(`fails a reader whose segment is removed while it reads, with follow: ${follow}`, () => {
      const kept = new Kept({ span: undefined, truncatedOnly: true });
      kept.write(14);
      const ports = kept.rig.ports();
      // One entry is prefetched, so it has been read before its ledger is deleted.
      const limits = { ...ports.ledgers.limits, readAheadEntriesMax: 1 };
      const ledgers = Object.create(ports.ledgers, { limits: { value: limits } });
      const reader = new StreamReader({ ...ports, ledgers }, "s", "start", { follow });
      const next = (): number | undefined => kept.rig.run(reader.next())?.[0]?.payload[0];
      expect(next()).to.equal(0);
      kept.rig.run(truncateStream(kept.ports, "s", kept.places[9] as Dlsn));
      kept.write(4);
      // The bookies free the disk space of deleted ledgers.
      kept.rig.pass(60 * second);
      expect(next()).to.equal(1);
      for (const _ of ["fails", "and stays failed"])
        expect(next)
          .to.throw("oldest position is 3:1:0")
          .deep.include({ code: "records-deleted", oldest: kept.places[9] });
    });

    it(`resumes a reader only if it has missed no record, with follow: ${follow}`, () => {
      const kept = new Kept(forEver);
      const { rig, places } = kept;
      kept.write(18);
      const resumed = (after: number): unknown => {
        const dlsn = { ...places[after], slot: places[after].slot + 1 };
        const reader = new StreamReader(rig.ports(), "s", { dlsn, resumes: true }, { follow });
        try {
          return rig.run(reader.next())?.[0]?.payload[0];
        } catch (error) {
          return error.oldest ?? error;
        } finally {
          reader.close();
        }
      };
      // Within a segment and at its start; first only hidden, and then deleted.
      for (const oldest of [2, 4, 8, 11])
        for (const isDeleted of [false, true]) {
          rig.run(
            isDeleted
              ? removeExpired(kept.ports, "s", forEver)
              : truncateStream(kept.ports, "s", places[oldest]),
          );
          for (let after = 0; after <= oldest; after++)
            expect(resumed(after), `after ${after}, from ${oldest}`).to.deep.equal(
              after + 1 < oldest ? places[oldest] : after + 1,
            );
        }
    });
  }

  it("fails a scan whose next segment is removed", () => {
    const kept = new Kept(forEver);
    const { rig, ports } = kept;
    kept.write(14);
    const { all } = rig.run(ports.store.read("s"));
    rig.run(truncateStream(ports, "s", kept.places[8]));
    rig.run(removeExpired(ports, "s", forEver));
    expect(() =>
      rig.run(scanStream(ports, "s", all, { dlsn: firstDlsn }, () => expect.fail("it has records"))),
    ).to.throw("oldest position is 3:0:0");
  });

  describe("with a transaction that is delayed until its stream has been created again", () => {
    const changes = {
      "reserves a ledger": appendOne,
      "truncates a segment": (ports) => truncateStream(ports, "s", { segment: 2, entryId: 1, slot: 0 }),
      "deletes a segment": (ports) => removeExpired(ports, "s", forEver),
      "deletes the stream": (ports) => deleteStream(ports, "s"),
    };
    function* appendOne(ports) {
      const writer = yield* wait((done) => StreamWriter.open(ports, "s", smallSegments, done));
      yield* wait((done) => writer.append(new Uint8Array(1), undefined, done));
    }
    for (const [name, change] of Object.entries(changes))
      it(`leaves the new stream unchanged: ${name}`, () => {
        const kept = new Kept(forEver);
        const { rig, ports } = kept;
        const fill = (): void => {
          if (name === "deletes the stream") return;
          kept.write(10);
          rig.ask((done) => kept.writer.close(done));
          rig.run(truncateStream(ports, "s", { segment: 2, entryId: 0, slot: 0 }));
        };
        fill();
        const other = rig.ports();
        const delayed = new DelayedTransaction(other.metadata, 0);
        const stale = attempt("s", change({ ...other, store: new StreamStore(delayed.metadata, "/ns") }));
        expect(rig.run(delayed.start(stale)), "whether it is delayed").to.equal(true);
        rig.run(deleteStream(ports, "s"));
        rig.run(ports.store.create("s"));
        kept.open(forEver);
        fill();
        const before = rig.run(ports.store.read("s"));
        expect(rig.run(delayed.release()), "whether it commits").to.equal(false);
        expect(rig.run(ports.store.read("s"))).to.deep.equal(before);
        const children = rig.ask((done) => ports.metadata.children(ports.store.pathOf("s"), done));
        expect(children.join()).not.to.include("guard");
      });
  });

  it("deletes a stream with its ledgers, notifies its writer, and keeps the streams below it", () => {
    const kept = new Kept(forEver);
    kept.rig.run(kept.ports.store.create("s/below"));
    kept.write(6);
    const { all } = kept.rig.run(kept.ports.store.read("s"));
    kept.rig.run(deleteStream(kept.ports, "s"));
    expect(all.map(({ ledgerId }) => kept.ledgerExists(ledgerId))).to.deep.equal([false, false]);
    expect(() => kept.rig.run(deleteStream(kept.ports, "s"))).to.throw("/ns/s");
    expect(kept.rig.run(kept.ports.store.read("s/below")).all).to.deep.equal([]);
    let fault: StreamFault | undefined;
    kept.writer.append(new Uint8Array(1), undefined, (error) => {
      fault = error as StreamFault;
    });
    kept.rig.settle(() => fault !== undefined);
    expect(fault?.code).to.equal("stream-taken");
    let refused: unknown;
    runTask(kept.ports.store.read("s"), (error) => {
      refused = error;
    });
    kept.rig.settle(() => refused !== undefined);
    expect(refused).to.have.property("code", "no-node");
  });
});

describe("a stream whose ledger id now belongs to another stream, as after the bookies were formatted", () => {
  /** Adds a stream whose segment in progress names the ledger of `s`. */
  function outdated(kept: Kept): void {
    const { rig, ports } = kept;
    kept.write(1);
    const [segment] = rig.run(ports.store.read("s")).all;
    rig.run(ports.store.create("old"));
    rig.run(ports.store.begin("old", segment, rig.run(ports.store.read("old"))));
  }

  it("is deleted without fencing or deleting that ledger", () => {
    const kept = new Kept(forEver);
    outdated(kept);
    kept.rig.run(deleteStream(kept.ports, "old"));
    kept.write(1);
    expect(kept.rig.run(kept.ports.store.list())).to.deep.equal(["s"]);
    expect(kept.records()).to.have.length(2);
  });

  it("cannot be taken over, which would adopt the other stream's records", () => {
    const kept = new Kept(forEver);
    outdated(kept);
    const open = () => kept.rig.ask((done) => StreamWriter.open(kept.ports, "old", smallSegments, done));
    expect(open).to.throw(/belongs to \/ns\/s/);
    kept.write(1);
    expect(kept.records()).to.have.length(2);
  });
});

describe("the deletion of segments", () => {
  for (const step of ["open", "remove"])
    it(`leaves no active segment without a ledger if a takeover precedes the deletion's ${step}`, () => {
      const kept = new Kept(forEver);
      const { rig, ports } = kept;
      kept.write(2);
      const other = rig.ports();
      const call = ports.ledgers[step].bind(ports.ledgers);
      ports.ledgers[step] = (...args) => {
        ports.ledgers[step] = call;
        StreamWriter.open(other, "s", smallSegments, () => call(...args));
      };
      const forget = ports.store.forget.bind(ports.store);
      const withoutLedger = [];
      ports.store.forget = function* (stream, segment) {
        const { all } = yield* other.store.read(stream);
        withoutLedger.push(...all.filter(({ ledgerId }) => ledgerId === segment.ledgerId));
        yield* forget(stream, segment);
      };
      rig.run(deleteStream(ports, "s"));
      expect(withoutLedger.map(({ truncation }) => truncation)).to.deep.equal(["truncated"]);
      expect(rig.run(ports.store.list())).to.deep.equal([]);
    });

  it("deletes a stream whose segment in progress another client deletes first", () => {
    const kept = new Kept(forEver);
    const { rig, ports } = kept;
    kept.write(1);
    const other = rig.ports();
    const complete = ports.store.complete.bind(ports.store);
    ports.store.complete = function* (stream, segment, counters) {
      yield* other.store.forget(stream, { ...segment, completed: undefined });
      return yield* complete(stream, segment, counters);
    };
    rig.run(deleteStream(ports, "s"));
    expect(rig.run(ports.store.list())).to.deep.equal([]);
  });

  it("leaves a usable stream if its deletion is interrupted at the segment in progress", () => {
    const kept = new Kept(forEver);
    const { rig, ports } = kept;
    kept.write(2);
    const reader = new StreamReader(rig.ports(), "s", "start");
    const denial = new LedgerFault("not-authorised", "protected");
    ports.ledgers.remove = (_, done) => ports.clock.soon(() => done(denial));
    expect(() => rig.run(deleteStream(ports, "s"))).to.throw(denial);
    expect(kept.scan()).to.deep.equal([]);
    kept.open(forEver);
    kept.write(1);
    expect(kept.scan()).to.deep.equal([2]);
    expect(kept.count(firstDlsn, behindAll)).to.equal(1);
    expect(rig.run(reader.next())?.[0]?.payload[0]).to.equal(2);
  });

  it("leaves a stalled writer with stream-taken, not with no-such-stream", () => {
    const kept = new Kept(forEver);
    const { rig, ports } = kept;
    kept.write(1);
    const stale = rig.run(ports.store.read("s"));
    kept.write(12);
    const [completed] = rig.run(ports.store.read("s")).all;
    rig.run(truncateStream(ports, "s", behindAll));
    kept.write(4);
    expect(kept.segments()).not.to.include(completed.sequence);
    expect(() => rig.run(ports.store.complete("s", completed, stale)))
      .to.throw()
      .that.satisfies((error) => streamFaultOf("s", error).code === "stream-taken");
  });

  it("continues after a ledger that cannot be deleted, and leaves no gap in the list", () => {
    const kept = new Kept(forEver);
    const { rig, ports } = kept;
    kept.write(17);
    rig.run(truncateStream(ports, "s", behindAll));
    const ledgerIds = rig.run(ports.store.read("s")).all.map(({ ledgerId }) => ledgerId);
    const denial = new LedgerFault("not-authorised", "protected");
    const remove = ports.ledgers.remove.bind(ports.ledgers);
    ports.ledgers.remove = (id, done) =>
      id === ledgerIds[1] ? ports.clock.soon(() => done(denial)) : remove(id, done);
    expect(() => rig.run(removeExpired(ports, "s", forEver))).to.throw(denial);
    expect(kept.segments()).to.deep.equal([2, 3, 4, 5]);
    expect(
      rig.ask((done) => remove(ledgerIds[2], done)),
      "whether the next ledger still existed",
    ).to.equal(false);
    ports.ledgers.remove = remove;
    rig.run(removeExpired(ports, "s", forEver));
    expect(kept.segments()).to.deep.equal([4, 5]);
  });
});

describe("the retention of an idle stream", () => {
  const span = 100 * second;
  const sweepOf = (
    kept: Kept,
    expiresIdle: boolean,
    clockError = 0,
    ports = kept.rig.ports(),
  ): RetentionSweep => {
    const config = { ...smallSegments, retention: { span, truncatedOnly: false, expiresIdle } };
    ports.clock.jumpWall(clockError);
    kept.rig.run(identifyNamespace(ports.metadata, "/ns"));
    return new RetentionSweep({
      ports,
      config,
      interval: 5 * second,
    });
  };
  const idle = (clockError = 0): Kept => {
    const kept = new Kept(forEver);
    kept.open(forEver, clockError);
    kept.write(6);
    kept.rig.ask((done) => kept.writer.close(done));
    return kept;
  };
  const createWithRecord = ({ rig, ports }: Kept, streams: string[]): void => {
    const config = { ...smallSegments, retention: forEver };
    for (const stream of streams) {
      rig.run(ports.store.create(stream));
      const writer = rig.ask((done) => StreamWriter.open(ports, stream, config, done));
      rig.ask((done) => writer.append(new Uint8Array(500), undefined, done));
      rig.ask((done) => writer.close(done));
    }
  };
  const withRecords = ({ rig, ports }: Kept, streams: string[]): string[] =>
    streams.filter((stream) =>
      rig.run(ports.store.read(stream)).all.some(({ truncation }) => truncation !== "truncated"),
    );

  it("is only reported with expireIdleStreams=false; otherwise all ledgers expire and positions continue", () => {
    const kept = idle();
    const { rig, ports } = kept;
    const { all } = rig.run(ports.store.read("s"));
    const reporting = sweepOf(kept, false);
    rig.pass(1.4 * span);
    expect(reporting.overdue).to.deep.equal({ count: 1, examples: ["s"] });
    expect(kept.segments()).to.deep.equal([1, 2]);
    sweepOf(kept, true);
    rig.pass(15 * second);
    expect(reporting.overdue.count).to.equal(0);
    for (const { ledgerId } of all) expect(rig.run(ports.ledgers.metadataOf(ledgerId))).to.equal(undefined);
    kept.open(forEver);
    kept.write(1);
    expect(kept.places.at(-1)?.segment).to.equal(3);
  });

  for (const end of ["closes", "is taken over from"])
    it(`resumes only a reader that has read everything, if the writer ${end} the last segment`, () => {
      const kept = new Kept(forEver);
      const { rig, places } = kept;
      kept.write(6);
      if (end !== "closes") kept.open(forEver);
      rig.ask((done) => kept.writer.close(done));
      sweepOf(kept, true);
      rig.pass(1.5 * span);
      expect(kept.scan()).to.deep.equal([]);
      const read = (after: number): unknown => {
        const dlsn = { ...places[after], slot: places[after].slot + 1 };
        const reader = new StreamReader(rig.ports(), "s", { dlsn, resumes: true }, { follow: false });
        return rig.run(reader.next())?.[0]?.payload[0];
      };
      expect(read(5)).to.equal(undefined);
      expect(() => read(4))
        .to.throw()
        .with.property("code", "records-deleted");
      kept.open(forEver);
      kept.write(6);
      rig.pass(15 * second);
      expect(kept.segments()).to.deep.equal([3, 4]);
      expect(read(5)).to.equal(6);
      expect(() => read(4))
        .to.throw()
        .with.property("code", "records-deleted");
    });

  for (const deleter of ["sweep", "writer"])
    it(`is not hastened in a proxy's ${deleter} by a clock jump that the metadata server shares`, () => {
      const kept = idle();
      const { rig } = kept;
      const ports = rig.ports();
      const { metadata } = ports;
      const config = { ...smallSegments, retention: { span, truncatedOnly: false } };
      const proxy = new WriteProxy({ ports, metadata, config, self: "a:1" });
      if (deleter === "sweep") sweepOf(kept, true, 0, ports);
      ports.clock.jumpWall(day);
      const get = metadata.get.bind(metadata);
      metadata.get = (path, done, ...rest) => {
        const isTimeSource = path.endsWith("/.write_proxy") || path.endsWith("/ledgers");
        const later = (znode) => ({
          ...znode,
          stat: { ...znode.stat, modifiedAt: ports.clock.wall() / 1_000 },
        });
        get(path, (error, znode) => done(error, isTimeSource && znode ? later(znode) : znode), ...rest);
      };
      if (deleter === "writer")
        rig.ask((done) => proxy.write("s", new Uint8Array(1).fill(6), undefined, done));
      rig.pass(15 * second);
      expect(kept.scan().slice(0, 6)).to.deep.equal(range(0, 6));
    });

  it("does not trust the completion times of a writer whose clock was behind", () => {
    const kept = idle(-day);
    const reporting = sweepOf(kept, false);
    kept.rig.pass(15 * second);
    expect(reporting.overdue.count).to.equal(0);
    sweepOf(kept, true);
    kept.rig.pass(15 * second);
    expect(kept.scan()).to.deep.equal(range(0, 6));
    kept.rig.pass(span);
    expect(kept.scan()).to.deep.equal([]);
  });

  for (const parent of ["audit", "s"])
    it(`is left to the proxies of a nested namespace without a binding, here /ns/${parent}`, () => {
      const kept = idle();
      const { rig, ports } = kept;
      const nested = `${parent}/events`;
      rig.run(identifyNamespace(ports.metadata, `/ns/${parent}`));
      createWithRecord(kept, [nested, "own/events"]);
      sweepOf(kept, true);
      rig.pass(2 * span);
      expect(withRecords(kept, ["s", "own/events", nested])).to.deep.equal([nested]);
    });

  it("is left alone in a bound namespace whose znode is also a stream", () => {
    const kept = idle();
    const { rig, ports } = kept;
    createWithRecord(kept, ["audit", "audit/events", "s/events"]);
    const binding = new TextEncoder().encode("1\nBKDL\n{}");
    rig.ask((done) => ports.metadata.set("/ns/audit", binding, -1, done));
    sweepOf(kept, true);
    rig.pass(2 * span);
    expect(withRecords(kept, ["audit", "audit/events", "s/events"])).to.deep.equal(["audit/events"]);
  });

  it("expires other streams if one cannot be listed", () => {
    const kept = idle();
    const ports = kept.rig.ports();
    kept.rig.run(ports.store.create("denied"));
    const children = ports.metadata.children.bind(ports.metadata);
    ports.metadata.children = (path, done, watch) =>
      path === "/ns/denied"
        ? ports.clock.soon(() => done(new MetadataFault("not-authorised", path)))
        : children(path, done, watch);
    sweepOf(kept, true, 0, ports);
    kept.rig.pass(2 * span);
    expect(kept.scan()).to.deep.equal([]);
  });

  it("counts the age of a restored segment from the restore", () => {
    const kept = idle();
    const { rig, ports } = kept;
    const { all, segments, txid } = rig.run(ports.store.read("s"));
    rig.pass(2 * span);
    for (const segment of all) rig.run(ports.store.forget("s", segment));
    rig.run(ports.store.remove("s", rig.run(ports.store.creation("s"))));
    rig.run(ports.store.restore("s", { lastSegment: segments.last, lastTxid: txid.last }, all));
    sweepOf(kept, true);
    rig.pass(span - 10 * second);
    expect(kept.scan()).to.deep.equal(range(0, 6));
    // The proxies publish ages once a minute.
    rig.pass(130 * second);
    expect(kept.scan()).to.deep.equal([]);
  });

  it("does not trust a proxy's clock that is ahead of the metadata servers", () => {
    const kept = idle();
    sweepOf(kept, true, 10 * span);
    kept.rig.pass(15 * second);
    expect(kept.segments()).to.deep.equal([1, 2]);
  });
});
