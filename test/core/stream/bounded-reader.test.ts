import { expect } from "chai";
import { runTask, wait } from "#core/base/task";
import { LedgerFault } from "#core/ledger/fault";
import { type Dlsn, firstDlsn } from "#core/stream/dlsn";
import { type ReadFrom, StreamReader } from "#core/stream/stream-reader";
import { StreamWriter } from "#core/stream/stream-writer";
import { StreamRig, smallSegments } from "./stream-rig.ts";

describe("a stream reader without follow", () => {
  let rig: StreamRig;
  beforeEach(() => {
    rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
  });

  const writerOf = (ports = rig.ports()): StreamWriter =>
    rig.ask((done) => StreamWriter.open(ports, "s", smallSegments, done));
  /** A record is identified by its size. */
  const append = (writer: StreamWriter, size: number): Dlsn =>
    rig.ask((done) => writer.append(new Uint8Array(size), undefined, done));

  function read(from: ReadFrom = { dlsn: firstDlsn }, recover = true) {
    const reader = new StreamReader(rig.ports(), "s", from, { follow: false, recover });
    const state = { reader, sizes: [] as number[], isOver: false };
    function* all() {
      for (let records = yield* reader.next(); records !== undefined; records = yield* reader.next())
        state.sizes.push(...records.map(({ payload }) => payload.length));
    }
    runTask(all(), (error) => {
      if (error !== undefined) throw error;
      state.isOver = true;
    });
    return state;
  }

  function sizes(from?: ReadFrom): number[] {
    const state = read(from);
    rig.settle(() => state.isOver);
    return state.sizes;
  }

  it("ends immediately in an empty stream", () => {
    for (const from of [undefined, "last", "end"] as const) expect(sizes(from)).to.deep.equal([]);
  });

  it("delivers a record immediately after its acknowledgement, across segments", () => {
    const writer = writerOf();
    const written: number[] = [];
    for (let size = 700; size < 708; size++) {
      const { segment } = append(writer, size);
      written.push(size);
      expect(sizes(size % 2 === 0 ? "last" : undefined)).to.deep.equal(size % 2 === 0 ? [size] : written);
      expect(sizes("end")).to.deep.equal([]);
      expect(sizes({ dlsn: { segment: segment + 1, entryId: 0, slot: 0 } })).to.deep.equal([]);
    }
    expect(append(writer, 1).segment).to.be.above(2);
  });

  it("lists the segments again if the one in progress was completed and deleted in the meantime", () => {
    for (const size of [1, 2, 3]) {
      const writer = writerOf();
      append(writer, size);
      rig.ask((done) => writer.close(done));
    }
    const ports = rig.ports();
    const { all, segments } = rig.run(ports.store.read("s"));
    const outdated = { segments, all: [all[0], { ...all[1], completed: undefined, ledgerId: 999n }] };
    ports.store.read = () => {
      delete ports.store.read;
      return wait((done) => ports.clock.soon(() => done(undefined, outdated)));
    };
    const [last] = rig.run(new StreamReader(ports, "s", "last", { follow: false }).next());
    expect(last.payload).to.have.lengthOf(3);
  });

  it("leaves no watch behind, so that polling a stream does not accumulate them", () => {
    append(writerOf(), 1);
    const ports = rig.ports();
    // The ledger client watches the bookies' registrations from its first call on, however many follow.
    rig.run(wait((done) => ports.ledgers.newId(done)));
    const watches: unknown[] = [];
    for (const method of ["get", "children"] as const) {
      const original = ports.metadata[method].bind(ports.metadata);
      ports.metadata[method] = (path, done, watch) => {
        watches.push(watch);
        original(path, done, watch);
      };
    }
    expect(rig.run(new StreamReader(ports, "s", "last", { follow: false }).next())).to.have.length(1);
    expect(new Set(watches)).to.deep.equal(new Set([undefined]));
  });

  it("recovers a record whose writer died before confirming it", () => {
    const ports = rig.ports();
    const writer = writerOf(ports);
    for (const size of [1, 2]) append(writer, size);
    ports.ledgers.close();
    expect(sizes()).to.deep.equal([1, 2]);
  });

  it("recovers the current segment if it starts again after a failure", () => {
    const writeAndDie = (...sizes: number[]): void => {
      const ports = rig.ports();
      const writer = writerOf(ports);
      for (const size of sizes) append(writer, size);
      ports.ledgers.close();
    };
    writeAndDie(1, 2);
    const ports = rig.ports();
    const reader = new StreamReader(ports, "s", "last", { follow: false });
    const open = ports.ledgers.open.bind(ports.ledgers);
    ports.ledgers.open = (id, options, done) => {
      // The first attempt fails after it has found its bound.
      if (options.recover)
        ports.ledgers.open = (_id, _options, fail) => fail(new LedgerFault("bookies-unavailable", "down"));
      open(id, options, done);
    };
    expect(() => rig.run(reader.next())).to.throw(/down/);
    ports.ledgers.open = open;
    writeAndDie(3, 4);
    expect(rig.run(reader.next()).map(({ payload }) => payload.length)).to.deep.equal([4]);
  });

  it("delivers only the confirmed records, and leaves the ledger open, if it must not recover", () => {
    const ports = rig.ports();
    const writer = writerOf(ports);
    for (const size of [1, 2]) append(writer, size);
    ports.ledgers.close();
    // Had one of these reads recovered the ledger, the next would deliver the second record.
    for (const from of [undefined, "last", undefined] as const) {
      const state = read(from, false);
      rig.pass(5_000_000);
      expect(state).to.deep.include({ sizes: [1], isOver: true });
    }
    expect(sizes()).to.deep.equal([1, 2]);
  });

  it("waits for an unconfirmed record while the stream is locked, until the next writer recovers it", () => {
    const ports = rig.ports();
    const lock = `${ports.store.pathOf("s")}/lock/member_`;
    rig.ask((done) => ports.metadata.create(lock, new Uint8Array(0), "ephemeral-sequential", done));
    const writer = writerOf(ports);
    for (const size of [1, 2]) append(writer, size);
    ports.ledgers.close();
    const state = read();
    rig.pass(5_000_000);
    expect(state).to.deep.include({ sizes: [1], isOver: false });
    expect(state.reader.isAwaitingConfirmation).to.equal(true);
    append(writerOf(), 3);
    rig.settle(() => state.isOver);
    expect(state.sizes).to.deep.equal([1, 2]);
  });
});
