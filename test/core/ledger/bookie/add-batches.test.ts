import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes, SlabAllocator } from "#core/base/bytes";
import { kibibyte, mebibyte, millisecond, second } from "#core/base/units";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { addBatchFields, splitBatch } from "#core/ledger/protocol/add-batch";
import { encodeEntry } from "#core/ledger/protocol/entry";
import {
  decodeRequest,
  decodeRequestOrBatch,
  decodeResponse,
  encodeAddBatch,
  encodeOutgoingRequest,
} from "#core/ledger/protocol/frames";
import { decodeV2Request } from "#core/ledger/protocol/frames-v2";
import { ProtoWriter } from "#core/ledger/protocol/protobuf-bytes";
import { addBatches } from "#core/ledger/protocol/request";
import { BookieRig, digest, entryOf, key } from "./bookie-rig.ts";
import { WireClient } from "./wire-client.ts";

const range = (count) => Array.from({ length: count }, (_, n) => n);

function addOf(entryId, more = {}) {
  return { type: "add", ledgerId: 1n, entryId, masterKey: key, body: entryOf(1n, entryId, -1), ...more };
}

function frameOf(adds, txnId = 0n) {
  const { first, rest } = encodeAddBatch(adds, txnId);
  return concatBytes([first, ...rest]);
}

/** A batch with any table of numbers below 128. */
function frameWithTable(table, entries) {
  const fields = { ledgerId: 1n, masterKey: key, table: Uint8Array.from(table), entries };
  const body = new ProtoWriter(new Uint8Array(addBatchFields.sizeOfFields(fields)));
  addBatchFields.putFields(body, fields);
  const bytes = body.finish();
  const header = [10, 7, 8, 3, 16, 0xd0, 0x0f, 24, 0];
  const tagAndLength = [0x82, 0x7d, 128 | (bytes.length & 127), bytes.length >> 7];
  return concatBytes([Uint8Array.of(...header, ...tagAndLength), bytes]);
}

/** By transaction id. */
function statuses({ responses }) {
  const all = [];
  for (const { txnId, status, count = 1 } of responses.map(decodeResponse))
    for (const n of range(count)) {
      expect(all[Number(txnId) + n], "an earlier response to the same add").to.equal(undefined);
      all[Number(txnId) + n] = status;
    }
  return all;
}

describe("a batch of adds", () => {
  it("decodes as the same adds in frames of their own, wherever their entries are in memory", async () => {
    const entry = fc.record({ entryId: fc.maxSafeNat(), bytes: fc.nat(300), slab: fc.nat(2) });
    const batch = fc.record({
      entries: fc.array(entry, { minLength: 1, maxLength: 40 }),
      ledgerId: fc.bigInt(0n, 2n ** 63n - 1n),
      txnId: fc.bigInt(0n, 2n ** 64n - 41n),
      writeFlags: fc.constantFrom(undefined, 1),
    });
    await fc.assert(
      fc.property(batch, ({ entries, ledgerId, txnId, writeFlags }) => {
        const slabs = [new SlabAllocator(kibibyte), new SlabAllocator(4 * kibibyte), undefined];
        const adds = entries.map(({ entryId, bytes, slab }, n) => {
          const head = { ledgerId, entryId, lastAddConfirmed: -1, length: n };
          const body = encodeEntry(digest, head, new Uint8Array(bytes).fill(n), slabs[slab]);
          return { type: "add", ledgerId, entryId, masterKey: key, body, writeFlags };
        });
        const singly = adds.map((add, n) => decodeRequest(encodeOutgoingRequest(add, txnId + BigInt(n))));
        expect(splitBatch(decodeRequestOrBatch(frameOf(adds, txnId)), 40)).to.deep.equal(singly);
      }),
    );
  });

  it("is not a request of either protocol version for a bookie that does not know batches", () => {
    for (const txnId of range(64).map((bits) => 2n ** BigInt(bits))) {
      const frame = frameOf([addOf(0), addOf(1)], txnId);
      expect(() => decodeRequest(frame)).to.throw("unknown operation");
      expect(() => decodeV2Request(frame)).to.throw();
    }
  });

  it("is offered only to a client that asks", () => {
    const rig = new BookieRig();
    expect(rig.ask({ type: "bookie-info", requested: addBatches }).batchAddsMax).to.equal(256);
    expect(rig.ask({ type: "bookie-info", requested: 3 }).batchAddsMax).to.equal(undefined);
  });

  it("is acknowledged in one response, and then survives a power loss", () => {
    const rig = new BookieRig(1, mebibyte);
    const client = new WireClient(rig);
    const ids = [0, 1, 3, 4, 6];
    client.server.frame(frameOf(ids.map((id) => addOf(id))));
    rig.settle(() => client.responses.length > 0);
    expect(statuses(client)).to.deep.equal(ids.map(() => "EOK"));
    expect(client.server.addsInFlight).to.equal(0);
    rig.restart("power");
    expect(ids.map((id) => rig.read(1n, id))).to.deep.equal(ids.map((id) => `1/${id}`));
  });

  it("has the same results, stored entries and counted refusals as its adds one by one", async () => {
    const kind = fc.constantFrom("valid", "valid", "valid", "mislabelled", "foreign", "short");
    const run = fc.record({
      kinds: fc.array(kind, { minLength: 1, maxLength: 12 }),
      state: fc.constantFrom("new", "new", "open", "fenced", "read-only", "other key"),
      writeFlags: fc.constantFrom(undefined, 1),
    });
    const bodies = {
      valid: (id) => entryOf(1n, id, -1),
      mislabelled: (id) => entryOf(1n, id + 1, -1),
      foreign: (id) => entryOf(2n, id, -1),
      short: (id) => new Uint8Array(id),
    };
    await fc.assert(
      fc.property(run, ({ kinds, state, writeFlags }) => {
        const adds = kinds.map((one, id) => addOf(id, { body: bodies[one](id), writeFlags }));
        const outcome = (frames) => {
          const rig = new BookieRig(1, mebibyte);
          if (state === "other key") rig.add(1n, 99, -1, { masterKey: new Uint8Array(20) });
          else if (state !== "new") rig.add(1n, 99, -1);
          if (state === "fenced") rig.fence(1n);
          rig.bookie.readOnly = state === "read-only";
          const client = new WireClient(rig);
          for (const frame of frames) client.server.frame(frame);
          rig.pass(second);
          const refusals = [...rig.refusals];
          return { statuses: statuses(client), refusals, stored: adds.map((_, id) => rig.read(1n, id)) };
        };
        const singly = outcome(adds.map((add, n) => encodeOutgoingRequest(add, BigInt(n))));
        expect(singly.statuses).to.have.lengthOf(adds.length);
        expect(outcome([frameOf(adds)])).to.deep.equal(singly);
      }),
      { numRuns: 50 },
    );
  });

  it("is acknowledged as far as it is stored while the rest waits, and a fence applies to that rest", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    const client = new WireClient(rig);
    rig.world.settings["disk.bytesPerSecond"] = 100 * kibibyte;
    const text = "x".repeat(2 * kibibyte);
    client.server.frame(frameOf(range(256).map((id) => addOf(id, { body: entryOf(1n, id, -1, text) }))));
    rig.settle(() => client.responses.length > 0);
    expect(new Set(statuses(client))).to.deep.equal(new Set(["EOK"]));
    rig.fence(1n);
    rig.pass(5 * second);
    const stored = rig.list(1n).length;
    expect(stored).to.be.within(1, 255);
    expect(statuses(client)).to.deep.equal(range(256).map((id) => (id < stored ? "EOK" : "EFENCED")));
  });

  it("counts as its adds towards the connection's limit on requests, which refuses none of them", () => {
    const rig = new BookieRig(1, mebibyte);
    const client = new WireClient(rig, { ...defaultBookieLimits, connectionRequestsMax: 20 });
    client.server.frame(frameOf(range(15).map((id) => addOf(id))));
    expect(client.isPaused).to.equal(false);
    const later = range(15).map((id) => addOf(15 + id));
    client.server.frame(frameOf(later, 15n));
    expect(client.isPaused).to.equal(true);
    rig.pass(100 * millisecond);
    expect(statuses(client)).to.deep.equal(Array(30).fill("EOK"));
    expect(client.isPaused).to.equal(false);
  });

  it("is denied for each add if the client may only read", () => {
    const rig = new BookieRig();
    const client = new WireClient(rig);
    client.server.connection.refusal = (needs) => (needs === "read" ? undefined : "no role");
    client.server.frame(frameOf([addOf(0), addOf(1)]));
    expect(statuses(client)).to.deep.equal(["EUA", "EUA"]);
    expect(rig.refusals).to.have.lengthOf(2);
    expect(rig.store.ledgers.size).to.equal(0);
  });

  const two = concatBytes([entryOf(1n, 0, -1), entryOf(1n, 1, -1)]);
  const size = two.length / 2;
  for (const [why, frame] of [
    ["is empty", frameWithTable([], new Uint8Array(0))],
    [`lists ${size} bytes of entries, but carries ${2 * size}`, frameWithTable([0, size], two)],
    [`lists ${size + 1} bytes for entry 1, but ${size} remain`, frameWithTable([0, size, 1, size + 1], two)],
    ["lists -1 bytes for entry 1", frameWithTable([0, size, 1, ...Array(9).fill(255), 1], two)],
    ["ends within a field", frameWithTable([0, size, 1], two)],
    ["has more than 256 entries", frameOf(range(257).map((id) => addOf(id)))],
    ["needs a transaction id above", frameOf([addOf(0), addOf(1)], 2n ** 64n - 1n)],
  ])
    it(`stores nothing, and closes the connection, if it ${why}`, () => {
      const rig = new BookieRig();
      const client = new WireClient(rig);
      client.server.frame(frame);
      expect(client.isClosed).to.equal(true);
      expect(rig.refusals.join()).to.include("frame EBADREQ").and.to.include(why);
      expect([rig.store.ledgers.size, client.contained.length]).to.deep.equal([0, 0]);
    });
});
