import { expect } from "chai";
import { concatBytes, sameBytes } from "#core/base/bytes";
import { mebibyte, second } from "#core/base/units";
import { EntryStream } from "#core/ledger/client/entry-stream";
import { encodeEntry, entryBytesMax, payloadBytesMax } from "#core/ledger/protocol/entry";
import { encodeRequest } from "#core/ledger/protocol/frames";
import { BookieRig, digest, key } from "./bookie/bookie-rig.ts";
import { int64, WireClient } from "./bookie/wire-client.ts";
import { LedgerCluster } from "./support/ledger-cluster.ts";
import { NodeCluster, password } from "./support/node-cluster.ts";

/** No two of its mebibytes are equal. */
const largest = new Uint8Array(payloadBytesMax);
for (let at = 0; at < largest.length; at += 4_096) largest.fill((at / 4_096) % 251, at, at + 4_096);

const entryOf = (entryId: number, payload = largest) =>
  encodeEntry(digest, { ledgerId: 7n, entryId, lastAddConfirmed: -1, length: 0 }, payload);
const add = (entryId: number, body: Uint8Array) => ({
  type: "add",
  ledgerId: 7n,
  entryId,
  masterKey: key,
  body,
});

describe("entries of Pulsar's frame size", function () {
  this.timeout(60_000);

  it("are read from memory, the journal and an entry log, singly and in a batch", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    const entries = [entryOf(0), entryOf(1, Uint8Array.of(1))];
    for (const body of entries) new WireClient(rig).ask(concatBytes([Uint8Array.of(2, 1, 0, 0), key, body]));
    const check = (): void => {
      for (const [entryId, body] of entries.entries())
        expect(sameBytes(rig.ask({ type: "read", ledgerId: 7n, entryId }).body, body)).to.equal(true);
      const batch = [
        Uint8Array.of(2, 7, 0, 0),
        ...[7n, 0n, 1n].map(int64),
        new Uint8Array(4),
        int64(2n ** 40n),
      ];
      // The large entry fills the batch.
      expect(sameBytes(new WireClient(rig).ask(concatBytes(batch)).subarray(36), entries[0])).to.equal(true);
    };
    check();
    rig.restart("power");
    check();
    rig.store.checkpoint();
    rig.pass(10 * second);
    rig.restart("power");
    expect(rig.store.memoryBytes).to.equal(0);
    check();
    const tooLarge = concatBytes([entries[0], new Uint8Array(entryBytesMax + 1 - entries[0].length)]);
    expect(rig.ask(add(0, tooLarge)).status).to.equal("EBADREQ");
    expect(rig.refusals.at(-1)).to.contain(`the limit is ${entryBytesMax}`);
  });

  it("are absent, and affect no later entry, after a crash between their parts", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    rig.add(7n, 0);
    const before = rig.store.journal.lastIndex;
    rig.send(add(1, entryOf(1)));
    rig.settle(() => rig.store.journal.durable > before);
    rig.restart("power");
    expect(rig.store.journal.lastIndex).to.be.within(before + 1, before + 2);
    expect(rig.read(7n, 1)).to.equal("ENOENTRY");
    const later = entryOf(2);
    expect(rig.ask(add(2, later)).status).to.equal("EOK");
    rig.restart("power");
    expect(rig.read(7n, 1)).to.equal("ENOENTRY");
    expect(sameBytes(rig.ask({ type: "read", ledgerId: 7n, entryId: 2 }).body, later)).to.equal(true);
  });

  it("are written by our client, recovered, and copied to a new disk", () => {
    const cluster = new NodeCluster(3);
    const writer = cluster.create();
    cluster.append(writer, largest);
    const [bookie, ...others] = cluster.bookies;
    bookie.kill();
    bookie.replaceDisk();
    bookie.start();
    cluster.until(() => bookie.isReady);
    for (const other of others) other.kill();
    const reader = cluster.call((done) =>
      cluster.client.open(writer.ledgerId, { password, recover: false }, done),
    );
    expect(reader.isClosed).to.equal(true);
    expect(sameBytes(cluster.call((done) => reader.read(0, done)).payload, largest)).to.equal(true);
  });

  it("fail their writer when every bookie has a lower limit", () => {
    const cluster = new LedgerCluster(3);
    for (const bookie of cluster.bookies) bookie.whim = () => "EBADREQ";
    const writer = cluster.create(cluster.client({ addTimeout: second / 4 }));
    let fault: Error | undefined;
    writer.append(largest, (error) => {
      fault = error;
    });
    cluster.pass(3 * second);
    expect(fault?.message).to.contain("accept entries of this size");
  });
});

describe("byte limits", () => {
  it("stop a bookie from loading entries for a client that reads no responses", () => {
    const rig = new BookieRig();
    rig.ask(add(0, entryOf(0, new Uint8Array(100_000))));
    rig.pass(second);
    let loads = 0;
    const read = rig.store.read.bind(rig.store);
    rig.store.read = (...given) => {
      loads += 1;
      read(...given);
    };
    const client = new WireClient(rig);
    client.isStalled = true;
    const poll = { entryId: -1, previousLac: -1, timeoutMs: 60_000, flag: "ENTRY_PIGGYBACK" };
    for (let n = 0n; n < 200n; n++)
      client.server.frame(
        encodeRequest({ type: "read", txnId: n, ledgerId: 7n, ...(n % 2n ? poll : { entryId: 0 }) }),
      );
    rig.add(7n, 1);
    rig.pass(second);
    expect(loads).to.equal(16);
    client.isStalled = false;
    client.server.drained();
    rig.pass(second);
    expect(client.responses.filter(({ length }) => length > 100_000)).to.have.length(200);
  });

  it("bound what a reader holds when small entries are followed by large ones", () => {
    const cluster = new LedgerCluster(3);
    const client = cluster.client({ readAheadBytesMax: 20_000 });
    const writer = cluster.create(client);
    const sizes = Array.from({ length: 300 }, (_, n) => (n < 100 ? 1 : 10_000));
    for (const size of sizes) writer.append(new Uint8Array(size), () => undefined);
    cluster.call((done) => writer.close(done));
    const stream = new EntryStream(writer.reader(), client.limits, { from: 0, to: 299, follow: false });
    for (const [entryId, size] of sizes.entries()) {
      const entry = cluster.call((done) => stream.next(done));
      expect([entry.entryId, entry.payload.length]).to.deep.equal([entryId, size]);
      cluster.pass(second / 10);
      expect(stream.fetchedBytes).to.be.at.most(60_000);
    }
  });

  it("bound the entries that repair copies at a time", () => {
    const cluster = new NodeCluster(3);
    const writer = cluster.create({ digestType: "DUMMY" });
    for (let n = 0; n < 6; n++) cluster.append(writer, largest.subarray(0, 1.5 * mebibyte));
    cluster.call((done) => writer.close(done));
    const [returning, ...sources] = cluster.bookies;
    returning.kill();
    returning.replaceDisk();
    returning.start();
    let ahead = 0;
    for (const { bookie } of sources.map(({ node }) => node)) {
      const handle = bookie.handle.bind(bookie);
      bookie.handle = (request, ...rest) => {
        const copied = returning.node.entries?.ledgers.get(writer.ledgerId)?.lastEntryId ?? -1;
        if (request.type === "read") ahead = Math.max(ahead, request.entryId - copied);
        handle(request, ...rest);
      };
    }
    cluster.until(() => returning.isReady);
    expect(ahead).to.be.within(1, 2);
  });
});
