import { expect } from "chai";
import { sameBytes } from "#core/base/bytes";
import { MetadataFault } from "#core/io/metadata";
import { EntryStream } from "#core/ledger/client/entry-stream";
import type { LedgerWriter } from "#core/ledger/client/ledger-writer";
import { LedgerFault } from "#core/ledger/fault";
import { encodeLedgerMetadata } from "#core/ledger/metadata/metadata-codec";
import { type Entry, payloadBytesMax } from "#core/ledger/protocol/entry";
import { faultOf, utf8 } from "./support/golden.ts";
import { lagUntilSync } from "./support/lagging-metadata.ts";
import { LedgerCluster, password } from "./support/ledger-cluster.ts";

/** Appends without waiting. @returns the result of each append, in completion order. */
function flood(writer: LedgerWriter, count: number, from = 0): (number | string)[] {
  const outcomes: (number | string)[] = [];
  for (let i = from; i < from + count; i++)
    writer.append(utf8(`e${i}`), (error, id) =>
      outcomes.push(error === undefined ? id : (error as { code: string }).code),
    );
  return outcomes;
}

const texts = (count: number) => Array.from({ length: count }, (_, i) => `e${i}`);
const ids = (count: number) => Array.from({ length: count }, (_, i) => i);

describe("ledger client", () => {
  it("appends in order with many adds in flight, closes, and reads everything back", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client);
    const outcomes = flood(writer, 200);
    expect(cluster.call((done) => writer.close(done))).equal(199);
    expect(outcomes).deep.equal(ids(200));
    const reader = cluster.open(cluster.client(), writer.ledgerId);
    expect(cluster.texts(client, reader)).deep.equal(texts(200));
    expect(cluster.stored(writer)).include({ state: "CLOSED", lastEntryId: 199, length: 690 });
    expect(cluster.texts(client, reader, { from: 5, to: 7 })).deep.equal(["e5", "e6", "e7"]);
  });

  it("stripes entries across the ensemble as the protocol specifies", () => {
    const cluster = new LedgerCluster(5);
    const writer = cluster.create(cluster.client(), {
      ensembleSize: 5,
      writeQuorumSize: 2,
      ackQuorumSize: 2,
    });
    flood(writer, 20);
    cluster.call((done) => writer.close(done));
    const [{ bookies } = { bookies: [] }] = cluster.stored(writer).fragments;
    for (const entryId of ids(20)) {
      const holders = bookies.flatMap((id, at) =>
        cluster.bookie(id).has(writer.ledgerId, entryId) ? [at] : [],
      );
      expect(holders).deep.equal([entryId % 5, (entryId + 1) % 5].sort());
    }
  });

  it("reports a failing bookie, even though the writer continues without it", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    cluster.append(writer, "one");
    expect([...cluster.suspected]).deep.equal([]);
    const [lost] = cluster.bookies;
    lost?.crash();
    for (const text of ["two", "three"]) cluster.append(writer, text);
    cluster.call((done) => writer.close(done));
    expect([...cluster.suspected]).deep.equal([lost?.id]);
  });

  it("switches to another bookie when one crashes, and records the change in the metadata", () => {
    const cluster = new LedgerCluster(5);
    const client = cluster.client();
    const writer = cluster.create(client);
    flood(writer, 50);
    cluster.pass(100_000);
    const lost = cluster.bookie(cluster.stored(writer).fragments[0]?.bookies[1]);
    lost.crash();
    const outcomes = flood(writer, 50, 50);
    expect(cluster.call((done) => writer.close(done))).equal(99);
    expect(outcomes).deep.equal(ids(100).slice(50));
    const { fragments } = cluster.stored(writer);
    expect(fragments.map(({ firstEntryId }) => firstEntryId)).deep.equal([0, 50]);
    expect(fragments[1]?.bookies).not.include(lost.id);
    expect(cluster.texts(client, cluster.open(cluster.client(), writer.ledgerId))).deep.equal(texts(100));
    for (const id of fragments[1]?.bookies ?? [])
      for (const entryId of ids(100).slice(50))
        expect(cluster.bookie(id).has(writer.ledgerId, entryId)).equal(true);
  });

  it("replaces a bookie that turned read-only, and one that does not answer", () => {
    const cluster = new LedgerCluster(5);
    const writer = cluster.create(cluster.client());
    const [first, second] = cluster.stored(writer).fragments[0]?.bookies ?? [];
    cluster.bookie(first).turnReadOnly();
    expect(cluster.append(writer, "a")).equal(0);
    cluster.bookie(second).whim = () => "silence";
    expect(cluster.append(writer, "b")).equal(1);
    cluster.pass(10_000_000);
    expect(cluster.append(writer, "c")).equal(2);
    const last = cluster.stored(writer).fragments.at(-1);
    expect(last?.bookies).not.include(first).and.not.include(second);
  });

  it("continues with an ack quorum when there is no spare bookie, and lets the lost one rejoin", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    cluster.append(writer, "a");
    const lost = cluster.bookies[0] as LedgerCluster["bookies"][number];
    lost.crash();
    expect(cluster.append(writer, "b")).equal(1);
    lost.restart();
    cluster.pass(5_000_000);
    expect(cluster.append(writer, "c")).equal(2);
    cluster.pass(1_000_000);
    expect(lost.has(writer.ledgerId, 2)).equal(true);
    for (const bookie of cluster.bookies.slice(1)) bookie.crash();
    expect(faultOf(() => cluster.append(writer, "d"))).include({ code: "not-enough-bookies" });
  });

  it("does not count a response from a bookie that was replaced", () => {
    const cluster = new LedgerCluster(4);
    const writer = cluster.create(cluster.client(), { ackQuorumSize: 3 });
    cluster.append(writer, "a");
    const [one, two] = (cluster.stored(writer).fragments[0]?.bookies ?? []).map((id) => cluster.bookie(id));
    const held: boolean[] = [];
    // One bookie rejects the add, so that it is replaced while the other's response is still pending.
    if (one !== undefined) one.whim = (request) => (request.type === "add" ? "EIO" : undefined);
    if (two !== undefined) two.whim = (request) => (request.type === "add" ? "ETOOMANYREQUESTS" : undefined);
    writer.append(utf8("b"), () => held.push(true));
    cluster.pass(1_000_000);
    expect(held).deep.equal([]);
    if (two !== undefined) two.whim = () => undefined;
    cluster.until(() => held.length === 1);
    for (const id of cluster.stored(writer).fragments.at(-1)?.bookies ?? [])
      expect(cluster.bookie(id).has(writer.ledgerId, 1), id).equal(true);
  });

  it("gives a busy replacement the whole timeout, however long the entry has waited", () => {
    const cluster = new LedgerCluster(5);
    const writer = cluster.create(cluster.client({ addTimeout: 1_000_000 }), { ackQuorumSize: 3 });
    const members = cluster.stored(writer).fragments[0].bookies.map((id) => cluster.bookie(id));
    const spares = cluster.bookies.filter((bookie) => !members.includes(bookie));
    const refusing = new Set();
    for (const bookie of [members[0], ...spares])
      bookie.whim = (request) => {
        if (request.type !== "add") return undefined;
        refusing.add(bookie);
        return "ETOOMANYREQUESTS";
      };
    const outcomes = flood(writer, 1);
    cluster.pass(1_500_000);
    expect(refusing.size, "the member and one replacement").equal(2);
    cluster.pass(1_000_000);
    expect(refusing.size, "the replacement times out too").equal(3);
    for (const spare of spares) spare.whim = () => undefined;
    cluster.until(() => outcomes.length === 1);
    expect(outcomes).deep.equal([0]);
  });

  it("sends every append of a burst that fills the send buffers several times", () => {
    const cluster = new LedgerCluster(3, 1, { "network.bufferBytes": 65_536 });
    const writer = cluster.create(cluster.client());
    const outcomes: unknown[] = [];
    for (let n = 0; n < 20; n++)
      writer.append(new Uint8Array(50_000), (error, id) => outcomes.push(error ?? id));
    cluster.pass(1_000_000);
    expect(outcomes).deep.equal(ids(20));
    expect([...cluster.suspected]).deep.equal([]);
  });

  it("rejects appends beyond its limit, and accepts them once there is capacity", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client({ pendingAddsMax: 4, extraAddsMax: 6 }));
    const outcomes = flood(writer, 10);
    expect(faultOf(() => flood(writer, 1))).include({ code: "pending-full", retry: "later" });
    cluster.until(() => outcomes.length === 10);
    cluster.pass(100_000);
    expect(cluster.append(writer, "more")).equal(10);
  });
});

describe("ledger recovery", () => {
  it("fences the writer and keeps every acknowledged entry", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    const outcomes = flood(writer, 30);
    cluster.until(() => outcomes.length === 30);
    const other = cluster.client();
    const reader = cluster.open(other, writer.ledgerId);
    expect(cluster.texts(other, reader)).deep.equal(texts(30));
    expect(cluster.stored(writer)).include({ state: "CLOSED", lastEntryId: 29, length: 80 });
    expect(faultOf(() => cluster.append(writer, "late"))).include({ code: "ledger-fenced" });
    // The ledger is closed after the last entry that was acknowledged to this writer.
    expect(cluster.call((done) => writer.close(done))).equal(29);
  });

  it("closes an empty ledger, and one whose last ensemble stored nothing, with its length", () => {
    const cluster = new LedgerCluster(4);
    const client = cluster.client();
    const empty = cluster.create(client);
    cluster.open(cluster.client(), empty.ledgerId);
    expect(cluster.stored(empty)).include({ state: "CLOSED", lastEntryId: -1, length: 0 });

    const writer = cluster.create(client);
    const outcomes = flood(writer, 3);
    cluster.until(() => outcomes.length === 3);
    const { fragments } = cluster.stored(writer);
    const [, ...left] = fragments[0]?.bookies ?? [];
    const spare = cluster.bookies.find(({ id }) => !fragments[0]?.bookies.includes(id))?.id ?? "";
    const path = "/ledgers/00/0000/L0001";
    const changed = {
      ...cluster.stored(writer),
      fragments: [...fragments, { firstEntryId: 3, bookies: [spare, ...left] }],
    };
    const node = cluster.tree.nodes.get(path);
    if (node !== undefined) node.data = encodeLedgerMetadata(changed);
    cluster.open(cluster.client(), writer.ledgerId);
    expect(cluster.stored(writer)).include({ state: "CLOSED", lastEntryId: 2, length: 6 });
  });

  it("fails rather than guess when too few bookies answer", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    const outcomes = flood(writer, 5);
    cluster.until(() => outcomes.length === 5);
    for (const bookie of cluster.bookies.slice(1)) bookie.crash();
    const open = () => cluster.open(cluster.client(), writer.ledgerId);
    expect(faultOf(open)).include({ code: "bookies-unavailable", retry: "later" });
    for (const bookie of cluster.bookies.slice(1)) bookie.restart();
    expect(open().lastAddConfirmed).equal(4);
  });

  it("requires the password", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    const client = cluster.client();
    const open = () =>
      cluster.call((done) => client.open(writer.ledgerId, { password: utf8("guess"), recover: true }, done));
    expect(faultOf(open)).include({ code: "wrong-password" });
    expect(cluster.append(writer, "a")).equal(0);
  });
});

describe("reading a ledger that is open", () => {
  it("follows the writer to the end, the last entry included", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    const client = cluster.client();
    const reader = cluster.open(client, writer.ledgerId, false);
    const clock = cluster.world.clock(cluster.machine("pace"));
    for (const i of ids(20))
      clock.at(clock.monotonic() + i * 300_000, () => writer.append(utf8(`e${i}`), () => undefined));
    clock.at(clock.monotonic() + 8_000_000, () => writer.close(() => undefined));
    expect(cluster.texts(client, reader, { follow: true })).deep.equal(texts(20));
  });

  it("sees the last entry of an idle writer soon", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    cluster.append(writer, "only");
    cluster.pass(1_000_000);
    expect(cluster.open(cluster.client(), writer.ledgerId, false).lastAddConfirmed).equal(0);
  });

  it("waits for the next entry at the bookie that reported the last one, because others may lag", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client());
    const reader = cluster.open(cluster.client(), writer.ledgerId, false);
    const stream = new EntryStream(reader, cluster.client().limits, { from: 0, to: 9, follow: true });
    for (const entryId of ids(10)) {
      flood(writer, 1, entryId);
      expect(cluster.call<Entry | undefined>((done) => stream.next(done))?.entryId).equal(entryId);
    }
    const [{ bookies } = { bookies: [] }] = cluster.stored(writer).fragments;
    const waits = bookies.map(
      (id) =>
        cluster.bookie(id).requests.filter((one) => one.type === "read" && (one.previousLac ?? -1) >= 0)
          .length,
    );
    expect(waits.filter((count) => count > 0)).have.length(1);
  });

  it("reads an entry from another bookie when a copy is corrupt, and reports when all are", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client);
    cluster.append(writer, "e0");
    cluster.call((done) => writer.close(done));
    const corruptCopy = (at: number) => {
      const body = cluster.bookies[at]?.ledgers.get(writer.ledgerId)?.entries.get(0);
      if (body !== undefined) body[body.length - 1] = 0;
    };
    corruptCopy(0);
    corruptCopy(1);
    const reader = cluster.open(client, writer.ledgerId);
    expect(cluster.texts(client, reader)).deep.equal(["e0"]);
    corruptCopy(2);
    expect(faultOf(() => cluster.texts(client, reader))).include({ code: "damaged" });
    const [, ...others] = cluster.stored(writer).fragments[0].bookies;
    for (const id of others) cluster.bookie(id).ledgers.get(writer.ledgerId).entries.delete(0);
    const { message } = faultOf(() => cluster.texts(client, reader));
    expect(message.match(/damaged|ENOENTRY/g).sort()).deep.equal(["ENOENTRY", "ENOENTRY", "damaged"]);
  });
});

describe("ledgers with caller-assigned ids, and deferred sync", () => {
  it("accepts entries in any order and acknowledges them in id order", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client, { ledgerId: 77n, ownEntryIds: true });
    const reported: number[] = [];
    for (const id of [2, 0, 1]) writer.append(utf8(`e${id}`), (_, entryId) => reported.push(entryId), id);
    expect(faultOf(() => writer.append(utf8("x"), () => undefined, 1))).include({ code: "duplicate-entry" });
    cluster.until(() => reported.length === 3);
    expect(reported).deep.equal([0, 1, 2]);
    writer.append(utf8("behind a gap"), () => undefined, 9);
    expect(cluster.call((done) => writer.close(done))).equal(2);
    expect(cluster.texts(client, cluster.open(client, 77n))).deep.equal(texts(3));
    expect(faultOf(() => cluster.create(client, { ledgerId: 77n }))).include({ code: "ledger-exists" });
  });

  it("confirms entries of a deferred sync only once they are forced", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client, { deferredSync: true });
    cluster.append(writer, "e0");
    cluster.append(writer, "e1");
    expect(writer.lastAddConfirmed).equal(-1);
    expect(cluster.call((done) => writer.force(done))).equal(1);
    expect(writer.lastAddConfirmed).equal(1);
    cluster.append(writer, "e2");
    expect(cluster.call((done) => writer.close(done))).equal(2);
    expect(cluster.texts(client, cluster.open(client, writer.ledgerId))).deep.equal(texts(3));
  });

  it("fails a force that completes after a failed writer has closed the ledger before its entries", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client(), { deferredSync: true });
    cluster.append(writer, "e0");
    const results = [];
    writer.force((error, upTo) => results.push(error?.code ?? upTo));
    cluster.until(() => cluster.bookies.some(({ requests }) => requests.at(-1)?.type === "force"));
    writer.abandon(new LedgerFault("not-enough-bookies", "two bookies have failed"));
    expect(cluster.call((done) => writer.close(done))).equal(-1);
    cluster.until(() => results.length > 0);
    expect(results).deep.equal(["not-enough-bookies"]);
  });

  it("completes a close whose force fails after that of an overlapping close has succeeded", () => {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client(), { deferredSync: true });
    cluster.append(writer, "e0");
    let forces = 0;
    cluster.bookies[0].whim = ({ type }) => (type === "force" && ++forces === 2 ? "silence" : undefined);
    const results = [];
    for (const _ of [1, 2]) writer.close((error, lastEntryId) => results.push(error?.code ?? lastEntryId));
    cluster.until(() => results.length === 2);
    expect(forces).equal(2);
    expect(results).deep.equal([0, 0]);
    expect(cluster.stored(writer)).include({ state: "CLOSED", lastEntryId: 0 });
  });

  it("deletes", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const { ledgerId } = cluster.create(client);
    expect(cluster.call((done) => client.remove(ledgerId, done))).equal(true);
    expect(cluster.call((done) => client.remove(ledgerId, done))).equal(false);
    const open = () => cluster.call((done) => client.open(ledgerId, { password, recover: true }, done));
    expect(faultOf(open)).include({ code: "no-such-ledger" });
  });
});

describe("ledger client with unavailable or newer metadata", () => {
  it("keeps writing, reading and following while the metadata is unresponsive, even if a bookie crashes", () => {
    const cluster = new LedgerCluster(4);
    const writer = cluster.create(cluster.client());
    const client = cluster.client();
    const reader = cluster.open(client, writer.ledgerId, false);
    cluster.tree.isSilent = true;
    const outcomes = flood(writer, 5);
    cluster.until(() => outcomes.length === 5);
    cluster.bookie(cluster.stored(writer).fragments[0]?.bookies[0]).crash();
    const more = flood(writer, 5, 5);
    cluster.until(() => more.length === 5);
    expect(more).deep.equal([5, 6, 7, 8, 9]);
    const stream = new EntryStream(reader, client.limits, { from: 0, to: 9, follow: true });
    for (const id of ids(10))
      expect(cluster.call<Entry | undefined>((done) => stream.next(done))?.entryId).equal(id);
  });

  it("does not report an entry as missing while the metadata may name other bookies", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client);
    cluster.append(writer, "moved");
    cluster.call((done) => writer.close(done));
    const reader = cluster.open(client, writer.ledgerId);
    for (const bookie of cluster.bookies) bookie.ledgers.clear();
    const read = () => cluster.call((done) => reader.read(0, done));
    expect(read).to.throw().with.property("code", "no-such-entry");
    const { metadata } = client.ports;
    metadata.get = (path, done) => done(new MetadataFault("session-expired", path));
    expect(read).to.throw().with.property("code", "metadata-unavailable");
    metadata.get = (path, done) => done(new MetadataFault("closed", path));
    expect(read).to.throw().with.property("code", "client-closed");
    metadata.get = (path, done) => done(new MetadataFault("no-node", path));
    expect(read).to.throw().with.property("code", "no-such-entry");
  });

  it("does not report an entry as missing because a lagging metadata server names its former bookies", () => {
    const cluster = new LedgerCluster(2);
    const client = cluster.client();
    const writer = cluster.create(client, { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
    const { metadata } = client.ports;
    const reader = cluster.open(client, writer.ledgerId, false);
    const before = cluster.call((done) => metadata.get("/ledgers/00/0000/L0000", done));
    const first = cluster.bookie(cluster.stored(writer).fragments[0]?.bookies[0]);
    first.crash();
    cluster.append(writer, "moved");
    first.restart();
    lagUntilSync(metadata, before);
    expect(cluster.call<Entry>((done) => reader.read(0, done)).entryId).equal(0);
  });

  it("finds the end of a ledger that a lagging metadata server still shows as open", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client);
    const { metadata } = client.ports;
    const before = cluster.call((done) => metadata.get("/ledgers/00/0000/L0000", done));
    writer.append(new Uint8Array(1), () => undefined);
    cluster.call((done) => writer.close(done));
    lagUntilSync(metadata, before);
    const reader = cluster.open(client, writer.ledgerId, false);
    expect(reader.lastAddConfirmed).equal(-1);
    expect(cluster.call((done) => reader.update(done))).equal(0);
  });

  it("reads an entry whose bookies were replaced after the ledger was opened", () => {
    const cluster = new LedgerCluster(4);
    const client = cluster.client();
    const writer = cluster.create(client, { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
    cluster.append(writer, "moved");
    cluster.call((done) => writer.close(done));
    const reader = cluster.open(client, writer.ledgerId);
    // Simulate re-replication: copy the lost bookie's entries and update the metadata.
    const closed = cluster.stored(writer);
    const old = cluster.bookie(closed.fragments[0]?.bookies[0]);
    const [next] = cluster.bookies.filter((bookie) => bookie !== old);
    for (const [id, ledger] of old.ledgers) next?.ledgers.set(id, ledger);
    old.crash("power");
    const node = cluster.tree.nodes.get("/ledgers/00/0000/L0000");
    if (node !== undefined) {
      node.data = encodeLedgerMetadata({
        ...closed,
        fragments: [{ firstEntryId: 0, bookies: [next?.id ?? ""] }],
      });
      node.version += 1;
    }
    expect(cluster.texts(client, reader)).deep.equal(["moved"]);
  });
});

describe("large entries", () => {
  it("are stored and read unchanged, up to the frame size limit", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client();
    const writer = cluster.create(client);
    const sizes = [0, 1, 2_000, 2_100, 100_000, payloadBytesMax];
    const payloads = sizes.map((size) => Uint8Array.from({ length: size }, (_, at) => at * 7 + size));
    for (const [id, payload] of payloads.entries())
      expect(cluster.call<number>((done) => writer.append(payload, done))).equal(id);
    const larger = new Uint8Array(payloadBytesMax + 1);
    expect(faultOf(() => writer.append(larger, () => undefined))).include({ code: "entry-too-large" });
    cluster.call((done) => writer.close(done));
    const reader = cluster.open(client, writer.ledgerId);
    for (const [id, payload] of payloads.entries())
      expect(sameBytes(cluster.call<Entry>((done) => reader.read(id, done)).payload, payload)).equal(true);
  });
});
