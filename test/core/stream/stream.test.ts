import { expect } from "chai";
import { runTask, wait } from "#core/base/task";
import { compareDlsn, type Dlsn, firstDlsn } from "#core/stream/dlsn";
import type { StreamFault } from "#core/stream/fault";
import type { Segment } from "#core/stream/segment";
import { createLedger, type StreamPorts } from "#core/stream/stream-ports";
import { type ReadFrom, type ReadRecord, StreamReader } from "#core/stream/stream-reader";
import { lastRecordOf } from "#core/stream/stream-scan";
import { StreamWriter } from "#core/stream/stream-writer";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (payload: Uint8Array): string => new TextDecoder().decode(payload);

describe("a stream", function () {
  this.timeout(60_000);

  const writerOf = (rig: StreamRig, ports: StreamPorts = rig.ports()): StreamWriter =>
    rig.ask((done) => StreamWriter.open(ports, "s", smallSegments, done));
  const append = (rig: StreamRig, writer: StreamWriter, payload: string, txid?: bigint): Dlsn =>
    rig.ask((done) => writer.append(bytes(payload), txid, done));
  const readerOf = (rig: StreamRig, from: ReadFrom): { take(count: number): string[] } => {
    const reader = new StreamReader(rig.ports(), "s", from);
    const read: ReadRecord[] = [];
    return {
      take(count) {
        while (read.length < count) read.push(...(rig.run(reader.next()) ?? []));
        return read.splice(0, count).map(({ payload }) => text(payload));
      },
    };
  };
  const numbers = (from: number, to: number): string[] =>
    Array.from({ length: to - from }, (_, n) => `record ${from + n}`);

  it("delivers every record to its readers in order, across segments, from any position", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const writer = writerOf(rig);
    const places: Dlsn[] = [];
    for (let n = 0; n < 200; n++)
      writer.append(bytes(`record ${n}`), BigInt(n), (error, dlsn) => {
        if (error !== undefined) throw error;
        places.push(dlsn);
      });
    rig.settle(() => places.length === 200);
    for (let n = 200; n < 300; n++) places.push(append(rig, writer, `record ${n}`, BigInt(n)));
    expect([...places].sort(compareDlsn)).to.deep.equal(places);
    expect(places[299]?.segment, "it has rolled").to.be.above(2);
    expect(readerOf(rig, { dlsn: { segment: 1, entryId: 0, slot: 0 } }).take(300)).to.deep.equal(
      numbers(0, 300),
    );
    expect(readerOf(rig, { dlsn: places[150] as Dlsn }).take(20)).to.deep.equal(numbers(150, 170));
    expect(readerOf(rig, { txid: 222n }).take(5)).to.deep.equal(numbers(222, 227));
    let newest: readonly ReadRecord[] | undefined;
    runTask(new StreamReader(rig.ports(), "s", "end").next(), (_, read) => {
      newest = read;
    });
    rig.pass(second);
    expect(newest).to.equal(undefined);
    append(rig, writer, "record 300");
    rig.settle(() => newest !== undefined);
    expect(newest?.map(({ payload }) => text(payload))).to.deep.equal(["record 300"]);
    expect(() => append(rig, writer, "late", 5n)).to.throw("transaction id 5 is lower than");
    rig.ask((done) => writer.close(done));
  });

  it("has no last record if its newest segment was truncated while the segments were being read", () => {
    const rig = new StreamRig();
    const ports = rig.ports();
    rig.run(ports.store.create("s"));
    for (const payload of ["older", "newer"]) {
      const writer = writerOf(rig);
      append(rig, writer, payload);
      rig.ask((done) => writer.close(done));
    }
    const listed = rig.run(ports.store.read("s"));
    expect(text(rig.run(lastRecordOf(ports, listed.all)).payload)).to.equal("newer");
    listed.all[1] = { ...listed.all[1], truncation: "truncated" };
    expect(rig.run(lastRecordOf(ports, listed.all))).to.equal(undefined);
    ports.store.read = () => wait((done) => ports.clock.soon(() => done(undefined, listed)));
    expect(rig.run(new StreamReader(ports, "s", "last", { follow: false }).next())).to.equal(undefined);
  });

  it("has one writer: a takeover keeps all acknowledged records, and the old writer is notified", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const first = writerOf(rig);
    for (let n = 0; n < 10; n++) append(rig, first, `record ${n}`);
    const tail = readerOf(rig, { dlsn: { segment: 1, entryId: 0, slot: 0 } });
    const second_ = writerOf(rig);
    let refused: StreamFault | undefined;
    first.append(bytes("lost"), undefined, (error) => {
      refused = error as StreamFault;
    });
    rig.settle(() => refused !== undefined);
    expect(refused?.code).to.equal("stream-taken");
    for (let n = 10; n < 20; n++) append(rig, second_, `record ${n}`);
    expect(tail.take(20)).to.deep.equal(numbers(0, 20));
  });

  it("shows a reader what follows a segment that stayed empty, though it has the same number", () => {
    const rig = new StreamRig();
    const ports = rig.ports();
    rig.run(ports.store.create("s"));
    const { ledgerId } = rig.run(
      createLedger(ports, smallSegments, { ledgerId: undefined, customMetadata: new Map() }),
    );
    const segment: Segment = {
      ledgerId,
      sequence: 1,
      firstTxid: 0n,
      completed: undefined,
      truncation: "active",
      minActive: { entryId: 0, slot: 0 },
      startRecords: -1,
      region: 0,
    };
    rig.run(ports.store.begin("s", segment, rig.run(ports.store.read("s"))));
    let read: readonly ReadRecord[] = [];
    runTask(new StreamReader(rig.ports(), "s", { dlsn: firstDlsn }).next(), (_, records = []) => {
      read = records;
    });
    rig.pass(second);
    const writer = writerOf(rig);
    rig.pass(second);
    expect(append(rig, writer, "record 0").segment).to.equal(1);
    rig.settle(() => read.length > 0);
    expect(read.map(({ payload }) => text(payload))).to.deep.equal(["record 0"]);
  });

  it("continues while one of three bookies is down, and after all were killed", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const writer = writerOf(rig);
    for (let n = 0; n < 5; n++) append(rig, writer, `record ${n}`);
    rig.crashBookie(0, "power");
    for (let n = 5; n < 10; n++) append(rig, writer, `record ${n}`);
    rig.startBookie(0);
    rig.pass(15 * second);
    for (const n of [0, 1, 2]) rig.crashBookie(n, "power");
    for (const n of [0, 1, 2]) rig.startBookie(n);
    rig.pass(15 * second);
    const next = writerOf(rig);
    append(rig, next, "record 10");
    expect(readerOf(rig, { dlsn: { segment: 1, entryId: 0, slot: 0 } }).take(11)).to.deep.equal(
      numbers(0, 11),
    );
  });
});
