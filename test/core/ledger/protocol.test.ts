import { expect } from "chai";
import * as fc from "fast-check";
import { LogError } from "#core/base/errors";
import { decodeAvailability, encodeAvailability } from "#core/ledger/protocol/availability";
import { type DigestType, digestOf, masterKeyOf } from "#core/ledger/protocol/digest";
import { decodeEntry, decodeLac, encodeEntry, encodeLac } from "#core/ledger/protocol/entry";
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from "#core/ledger/protocol/frames";
import type { BookieRequest } from "#core/ledger/protocol/request";
import { faultOf, fromHex, golden, hex, utf8 } from "./support/golden.ts";

const malformed = { code: "malformed-frame" };

describe("bookie protocol", () => {
  /** Maps our name of a field to Apache's, for comparison with the captured values. */
  const names: Readonly<Record<string, string>> = {
    maxLac: "maxLAC",
    previousLac: "previousLAC",
    timeoutMs: "timeOut",
    availability: "availabilityOfEntriesOfLedger",
  };

  it("reads and writes Apache BookKeeper's frames", () => {
    for (const { from, dir, frame, decoded } of golden("frames")) {
      const bytes = fromHex(frame);
      const isRequest = dir === "request";
      const message = isRequest ? decodeRequest(bytes) : decodeResponse(bytes);
      const encoded = isRequest ? encodeRequest(message as never) : encodeResponse(message as never);
      expect(hex(encoded), from).equal(frame);

      expect(message.txnId, from).equal(decoded.header.txnId);
      if (!isRequest) expect(message, from).property("status", decoded.status);
      const part = decoded[Object.keys(decoded).find((key) => /Request$|Response$/.test(key)) ?? ""] ?? {};
      const values = Object.entries(message).filter(([name]) => (names[name] ?? name) in part);
      expect(values.length, from).equal(Object.keys(part).length);
      for (const [name, value] of values) {
        const expected = part[names[name] ?? name];
        if (!(value instanceof Uint8Array)) expect(value, `${from} ${name}`).equal(expected);
        else if (typeof expected === "string") expect(hex(value), `${from} ${name}`).equal(expected);
        else expect(value.length, `${from} ${name}`).equal(expected.size);
      }
    }
  });

  it("reads a request without its operation's message as one for ledger 0, as Apache BookKeeper does", () => {
    const add = decodeRequest(fromHex("0a06080310021853"));
    expect(add).include({ type: "add", txnId: 83n, ledgerId: 0n, entryId: 0 });
  });

  it("skips unknown fields", () => {
    const withContext = "0a06080310011858a2060608ae9f2c1000c20c060a016b120176";
    const withField1202 = "0a06080310011859a2060608ae9f2c1000924b020102";
    for (const frame of [withContext, withField1202])
      expect(decodeRequest(fromHex(frame))).include({ type: "read", ledgerId: 724_910n, entryId: 0 });
  });

  it("rejects unknown operations, frames without a header and truncated frames", () => {
    const frames = ["0a06080310631859a2060608ae9f2c1000", "", "0affff", "0affffffff", "a2060608ae9f2c1000"];
    for (const frame of frames) expect(faultOf(() => decodeRequest(fromHex(frame)))).include(malformed);
  });

  it("identifies the operations that no bookie serves", () => {
    expect(decodeRequest(fromHex("0a060803100c1851"))).include({ type: "unserved", operation: 12 });
    expect(hex(encodeResponse({ type: "bare", txnId: 81n, status: "EBADREQ", operation: 12 }))).equal(
      "0a060803100c1851109403",
    );
  });

  it("carries every 64-bit ledger and transaction id", async () => {
    await fc.assert(
      fc.property(
        fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
        fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
        fc.maxSafeInteger(),
        fc.uint8Array({ maxLength: 300 }),
        (ledgerId, txnId, entryId, body) => {
          const request: BookieRequest = { type: "add", txnId, ledgerId, entryId, masterKey: body, body };
          expect(decodeRequest(encodeRequest(request))).deep.include(request);
        },
      ),
    );
  });

  it("decodes any bytes to a message or fails with malformed-frame", async () => {
    const captured: string[] = golden("frames").map(({ frame }: { frame: string }) => frame);
    const corrupt = fc
      .tuple(fc.constantFrom(...captured), fc.nat(), fc.integer({ min: 1, max: 255 }), fc.nat())
      .map(([frame, at, flip, end]) => {
        const bytes = fromHex(frame);
        bytes[at % bytes.length] = (bytes[at % bytes.length] as number) ^ flip;
        return bytes.subarray(0, bytes.length - (end % 4));
      });
    await fc.assert(
      fc.property(fc.oneof(corrupt, fc.uint8Array({ maxLength: 60 })), (bytes) => {
        for (const decode of [decodeRequest, decodeResponse]) {
          const fault = faultOf(() => decode(bytes));
          if (fault !== undefined) expect(fault).instanceOf(LogError).include(malformed);
        }
      }),
    );
  });
});

describe("lists of entries", () => {
  it("are read as Apache BookKeeper writes them", () => {
    const packets = golden("frames").flatMap(({ frame, dir }: { frame: string; dir: string }) => {
      const message = dir === "response" ? decodeResponse(fromHex(frame)) : undefined;
      return message?.type === "list-entries" && message.availability !== undefined
        ? [message.availability]
        : [];
    });
    const ids = packets.map((packet: Uint8Array) => {
      const has = decodeAvailability(packet);
      return Array.from({ length: 30 }, (_, id) => id).filter(has);
    });
    expect(ids).deep.include([0, 1, 5, 9, 11, 13, 16, 17, 18, 19, 20]);
  });

  it("hold any set of entries, and a stripe in a few bytes", async () => {
    const some = fc.uniqueArray(fc.nat({ max: 60 })).map((ids) => ids.sort((a, b) => a - b));
    await fc.assert(
      fc.property(some, (ids) => {
        const has = decodeAvailability(encodeAvailability(ids));
        expect(Array.from({ length: 70 }, (_, id) => id).filter(has)).deep.equal(ids);
      }),
    );
    const stripe = Array.from({ length: 30_000 }, (_, id) => id).filter((id) => id % 5 < 2);
    expect(encodeAvailability(stripe).length).equal(88);
  });
});

describe("entries and their digests", () => {
  const { keys, entries, lacs } = golden("digests");

  it("derives the master key from the password", () => {
    for (const { password, masterKey } of keys) expect(hex(masterKeyOf(utf8(password)))).equal(masterKey);
  });

  it("encodes and decodes Apache BookKeeper's entries", () => {
    for (const { digest: type, password, ledgerId, entryId, lac, length, payload, entry } of entries) {
      const digest = digestOf(type, utf8(password));
      const head = { ledgerId, entryId, lastAddConfirmed: lac, length };
      expect(hex(encodeEntry(digest, head, fromHex(payload))), type).equal(entry);
      const read = decodeEntry(digest, fromHex(entry), { ledgerId, entryId });
      expect(read).include(head);
      expect(hex(read.payload)).equal(payload);
    }
  });

  it("encodes and decodes Apache BookKeeper's explicit LACs", () => {
    for (const { digest: type, password, ledgerId, lac, packet } of lacs) {
      const digest = digestOf(type, utf8(password));
      expect(hex(encodeLac(digest, ledgerId, lac)), type).equal(packet);
      expect(decodeLac(digest, fromHex(packet), ledgerId)).equal(lac);
    }
  });

  const types: readonly DigestType[] = ["CRC32", "CRC32C", "HMAC"];

  it("detects any changed byte, a wrong entry id and a wrong ledger id", async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...types),
        fc.uint8Array({ maxLength: 100 }),
        fc.nat(),
        fc.integer({ min: 1, max: 255 }),
        (type, payload, at, flip) => {
          const digest = digestOf(type, utf8("secret"));
          const head = { ledgerId: 7n, entryId: 3, lastAddConfirmed: 2, length: 400 };
          const entry = encodeEntry(digest, head, payload);
          expect(faultOf(() => decodeEntry(digest, entry, { ledgerId: 7n, entryId: 4 }))).include({
            code: "damaged",
          });
          expect(faultOf(() => decodeEntry(digest, entry, { ledgerId: 8n, entryId: 3 }))).include({
            code: "damaged",
          });
          entry[at % entry.length] = (entry[at % entry.length] as number) ^ flip;
          expect(faultOf(() => decodeEntry(digest, entry, { ledgerId: 7n, entryId: 3 }))).include({
            code: "damaged",
          });
        },
      ),
    );
  });

  it("rejects an HMAC that was computed with the wrong password", () => {
    const head = { ledgerId: 7n, entryId: 3, lastAddConfirmed: 2, length: 400 };
    const entry = encodeEntry(digestOf("HMAC", utf8("guess")), head, utf8("hello"));
    const decode = () => decodeEntry(digestOf("HMAC", utf8("secret")), entry, { ledgerId: 7n, entryId: 3 });
    expect(faultOf(decode)).include({ code: "damaged" });
  });
});
