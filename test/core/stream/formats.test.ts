import * as fs from "node:fs";
import { expect } from "chai";
import * as fc from "fast-check";
import { ByteWriter } from "#core/base/bytes";
import { decompressLz4 } from "#core/base/lz4";
import { type Binding, bindingText, decodeBinding, encodeBinding } from "#core/stream/binding";
import { compareDlsn, decodeDlsn, dlsnText, encodeDlsn } from "#core/stream/dlsn";
import { parseNamespaceUri } from "#core/stream/namespace-uri";
import { decodeRecords, encodeRecords, type StreamRecord } from "#core/stream/record";
import { decodeSegment, encodeSegment, type Segment, segmentName } from "#core/stream/segment";

/**
 * Entries of Apache DistributedLog 4.17.3, and what its reader decoded: transaction id, position, control
 * flag, payload.
 */
const golden = JSON.parse(
  fs.readFileSync(new URL("../../golden/distributedlog/packed-entries.json", import.meta.url), "utf8"),
) as readonly { entry: string; hex: string; records: readonly [number, number, boolean, string][] }[];
const count = fc.integer({ min: 0, max: 2 ** 40 });
const txid = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });

describe("stream formats", () => {
  it("a DLSN round-trips through DistributedLog's text and Base64 forms", async () => {
    expect(encodeDlsn({ segment: 1, entryId: 0, slot: 0 })).to.equal("AQAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAA==");
    expect(encodeDlsn({ segment: 1, entryId: 21_044, slot: 0 })).to.equal(
      "AQAAAAAAAAABAAAAAAAAUjQAAAAAAAAAAA==",
    );
    expect(dlsnText({ segment: 1, entryId: 21_044, slot: 0 })).to.equal(
      "DLSN{logSegmentSequenceNo=1, entryId=21044, slotId=0}",
    );
    const place = fc.record({ segment: count, entryId: count, slot: count });
    await fc.assert(
      fc.property(place, (one) => {
        expect(decodeDlsn(encodeDlsn(one))).to.deep.equal(one);
      }),
    );
    await fc.assert(
      fc.property(place, place, (a, b) => {
        const order = Math.sign(compareDlsn(a, b));
        expect(order).to.equal(-Math.sign(compareDlsn(b, a)) + 0);
        if (order === 0) expect(a).to.deep.equal(b);
      }),
    );
    expect(() => decodeDlsn("nonsense")).to.throw("not a valid DLSN");
  });

  it("records round-trip through their entry, and a malformed entry is rejected", async () => {
    const record: fc.Arbitrary<StreamRecord> = fc.record({
      txid,
      payload: fc.uint8Array({ maxLength: 40 }),
      position: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
      control: fc.boolean(),
      endOfStream: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(record, { minLength: 1, maxLength: 10 }), fc.nat(), (records, cut) => {
        const entry = encodeRecords(records);
        expect(decodeRecords(entry)).to.deep.equal(records);
        expect(() => decodeRecords(entry.subarray(0, cut % entry.length))).to.throw();
      }),
    );
    // One record of txid 7 at position 1: 01, flags, two lengths of 21, then the record.
    const payload = Uint8Array.of(97);
    const bytes = encodeRecords([{ txid: 7n, payload, position: 1, control: false, endOfStream: false }]);
    expect(Buffer.from(bytes).toString("hex")).to.equal(
      "01000000000000001500000015" + "0000000000010000" + "0000000000000007" + "0000000161",
    );
  });

  it("DistributedLog's records are decoded from compressed entries and from record sets", () => {
    for (const { entry, hex, records } of golden) {
      const bytes = new Uint8Array(Buffer.from(hex, "hex"));
      const decoded = decodeRecords(bytes).map(({ txid, position, control, payload }) => [
        Number(txid),
        position,
        control,
        Buffer.from(payload).toString("hex"),
      ]);
      expect(decoded, entry).to.deep.equal(records);
    }
  });

  it("an LZ4 block decompresses to the declared size, or is rejected", async () => {
    // "ab", then 9 bytes repeated from 2 back, then "c".
    const packed = Uint8Array.of(0x25, 0x61, 0x62, 2, 0, 0x10, 0x63);
    expect(Buffer.from(decompressLz4(packed, 12)).toString()).to.equal("abababababac");
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), fc.nat(2_000), (bytes, length) => {
        try {
          expect(decompressLz4(bytes, length)).to.have.length(length);
        } catch (error) {
          expect(error).to.include({ code: "malformed-frame" });
        }
      }),
    );
  });

  it("an entry whose record sets unpack to too many bytes or records is rejected @slow", () => {
    // One zero, repeated to nearly 8 MiB: as a set, two million empty records.
    const length = 1 + 19 + 255 * 32_000;
    const packed = new ByteWriter()
      .u8(0x1f)
      .u8(0)
      .u8(1)
      .u8(0)
      .raw(new Uint8Array(32_000).fill(255))
      .u8(0)
      .finish();
    const entryOf = (counts: readonly number[]): Uint8Array => {
      const records = new ByteWriter();
      for (const count of counts)
        records
          .u32(0)
          .u32(4)
          .u64(1)
          .bytes(new ByteWriter().u32(1).u32(count).u32(length).bytes(packed).finish());
      return new ByteWriter().u8(1).u32(0).u32(records.position).bytes(records.finish()).finish();
    };
    expect(decodeRecords(entryOf([2, 3]))).to.have.length(5);
    expect(() => decodeRecords(entryOf([100_000, 2_000_000]))).to.throw("more than 2097152 records");
    expect(() => decodeRecords(entryOf(Array(40).fill(1)))).to.throw("decompress to more than");
  }).timeout(30_000);

  it("a log segment uses DistributedLog's encoding, of this version and of earlier ones", () => {
    const open: Segment = {
      ledgerId: 123_456_789n,
      sequence: 7,
      firstTxid: 1_000n,
      completed: undefined,
      truncation: "active",
      minActive: { entryId: 4, slot: 2 },
      startRecords: -1,
      region: 0,
    };
    expect(encodeSegment(open)).to.equal("5;123456789;1000;7;4;2;-1");
    const completed = { lastTxid: 2_000n, at: 1_795_319_526_363, lastEntryId: 9, lastSlot: 3, records: 55 };
    const done: Segment = { ...open, completed, startRecords: 42, truncation: "partially", region: 3 };
    const text = encodeSegment(done);
    expect(text).to.equal("237028507909;123456789;1000;2000;1795319526363;7;9;3;4;2;42");
    expect([decodeSegment(encodeSegment(open)), decodeSegment(text)]).to.deep.equal([open, done]);
    expect([segmentName(open), segmentName(done)]).to.deep.equal([
      "inprogress_000000000000000007",
      "logrecs_000000000000000007",
    ]);
    expect(decodeSegment("2;5;1;7")).to.include({ ledgerId: 5n, sequence: 7, startRecords: -1 });
    expect(() => decodeSegment("1;5;1")).to.throw("version 1");
    expect(() => decodeSegment("5;5;1")).to.throw("invalid log segment metadata");
  });

  it("a binding is DistributedLog's, and missing fields have its defaults", () => {
    const binding: Binding = {
      bkZkServers: "127.0.0.1:2181",
      bkLedgersPath: "/ledgers",
      sanityCheckTxid: false,
      encodeRegionId: true,
      bkZkServersForReader: "127.0.0.1:2181",
      dlZkServersForWriter: "127.0.0.1:2181",
      dlZkServersForReader: "127.0.0.1:2181",
      aclRootPath: undefined,
      firstSegment: 5,
      federated: undefined,
    };
    expect(bindingText(binding)).to.equal(
      '{"1":{"str":"127.0.0.1:2181"},"2":{"str":"/ledgers"},"3":{"tf":0},"4":{"tf":1},"5":{"str":"127.0.0.1:2181"},"6":{"str":"127.0.0.1:2181"},"7":{"str":"127.0.0.1:2181"},"9":{"i64":5}}',
    );
    expect(decodeBinding(encodeBinding(binding))).to.deep.equal(binding);
    const least = new TextEncoder().encode('1\nBKDL\n{"1":{"str":"a:1"},"2":{"str":"/l"}}');
    expect(decodeBinding(least)).to.include({
      sanityCheckTxid: true,
      encodeRegionId: false,
      bkZkServersForReader: "a:1",
    });
    expect(() => decodeBinding(new TextEncoder().encode("2\nBKDL\n{}"))).to.throw("not a namespace binding");
  });

  it("a namespace URI yields its servers in every supported form", () => {
    expect(parseNamespaceUri("distributedlog://a:1;b/x/y")).to.deep.equal({
      servers: "a:1,b:2181",
      path: "/x/y",
    });
    expect(parseNamespaceUri("distributedlog-bk://a:1,b:2/x").servers).to.equal("a:1,b:2");
    for (const wrong of [
      "http://a/x",
      "distributedlog://a:1",
      "distributedlog:///x",
      "distributedlog://a:1;b:72181/x",
      "distributedlog://a:x/y",
    ])
      expect(() => parseNamespaceUri(wrong), wrong).to.throw("distributedlog://host:port/path");
  });
});
