import * as path from "node:path";
import type { MethodDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { expect } from "chai";
import * as fc from "fast-check";
import { StreamFault } from "#core/stream/fault";
import type { ProxyOutcome } from "#core/stream/proxy-protocol";
import {
  decodeResults,
  decodeWrites,
  encodeResults,
  encodeWrites,
} from "#prod/clients/streams/proxy-messages";
import { projectRoot } from "../../../support/sources.ts";

/** The messages as other languages see them. */
const loaded = loadSync(path.join(projectRoot, "src/prod/proto/streams.proto"), {
  longs: String,
  defaults: true,
});
const { Write } = loaded["quorumlog.v1.Streams"] as unknown as { Write: MethodDefinition<object, object> };

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const write = fc.record({
  id: number,
  attempt: fc.nat(),
  stream: fc.string({ unit: "binary" }),
  txid: fc.option(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), { nil: undefined }),
  payload: fc.uint8Array(),
  origin: fc.option(
    fc.record({
      writer: fc.constantFrom("a", "b"),
      sequence: number.filter((n) => n > 0),
      firstPending: number,
      session: fc.constantFrom("", "7/1:0:0"),
    }),
    { nil: undefined },
  ),
  unreachable: fc.constantFrom(undefined, "a:1"),
});
const outcome: fc.Arbitrary<ProxyOutcome> = fc.oneof(
  fc.record({ dlsn: fc.record({ segment: number, entryId: number, slot: number }) }),
  fc.record({ owner: fc.string() }),
  fc.record({ session: fc.string() }),
  fc.string().map((text) => ({ fault: new StreamFault("pending-full", text) })),
);

describe("messages of write proxies", () => {
  it("match streams.proto in both directions", async () => {
    await fc.assert(
      fc.property(fc.array(write), fc.array(fc.record({ id: number, outcome })), (writes, answers) => {
        const request = Write.requestDeserialize(encodeWrites(writes)) as { records: { txid?: string }[] };
        expect(request.records.map(({ txid }) => txid)).to.deep.equal(
          writes.map(({ txid }) => txid?.toString()),
        );
        expect(decodeWrites(Write.requestSerialize(request))).to.deep.equal(writes);
        const response = Write.responseDeserialize(encodeResults(answers));
        const read = decodeResults(Write.responseSerialize(response));
        expect(JSON.stringify(read)).to.equal(JSON.stringify(answers));
      }),
    );
  });

  it("fail to decode with a typed error when truncated or malformed", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        for (const decode of [decodeWrites, decodeResults])
          try {
            decode(Buffer.from(bytes));
          } catch (error) {
            expect(error).to.have.property("code", "malformed-frame");
          }
      }),
    );
    const [one] = [encodeWrites([{ id: 1, attempt: 0, stream: "s", txid: 1n, payload: new Uint8Array(9) }])];
    expect(() => decodeWrites(one.subarray(0, -1))).to.throw("extends past the end");
  });
});
