import { createHash } from "node:crypto";
import { expect } from "chai";
import * as fc from "fast-check";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import { sha1Base64 } from "#core/base/sha1";
import { operations } from "#core/metadata/codes";
import { boolean, buffer, type Field, int, long, record, ustring, vector } from "#core/metadata/jute";
import {
  authPacket,
  connectRequest,
  connectResponse,
  createRequest,
  createTtlRequest,
  pathType,
  pathVersion,
  pathWatch,
  setAclRequest,
  setDataRequest,
  setWatches,
  stat,
  watcherEvent,
} from "#core/metadata/records";
import { recordedFrames } from "./support/recordings.ts";

function again<T>(field: Field<T>, bytes: Uint8Array): string {
  const w = new ByteWriter();
  field.put(w, field.get(new ByteReader(bytes)));
  return Buffer.from(w.finish()).toString("hex");
}

const requests: ReadonlyMap<number, Field<never>> = new Map<number, Field<never>>(
  Object.entries({
    create: createRequest,
    create2: createRequest,
    createContainer: createRequest,
    createTTL: createTtlRequest,
    delete: pathVersion,
    check: pathVersion,
    exists: pathWatch,
    getData: pathWatch,
    getChildren: pathWatch,
    getChildren2: pathWatch,
    setData: setDataRequest,
    setACL: setAclRequest,
    getACL: ustring,
    sync: ustring,
    auth: authPacket,
    setWatches,
    addWatch: pathType,
    checkWatches: pathType,
    removeWatches: pathType,
  }).map(([name, field]) => [operations[name as "create"], field as Field<never>]),
);

describe("jute", () => {
  it("decodes every recorded request, handshake and event, and encodes it to the same bytes", () => {
    let compared = 0;
    const same = (field: Field<never>, bytes: Uint8Array): void => {
      compared += 1;
      const whole = Buffer.from(bytes).toString("hex");
      // Old clients, and servers that respond to them, omit the last flag. Extra bytes are allowed.
      expect(whole.startsWith(again(field, bytes))).to.equal(true);
    };
    for (const { frame, isFirst, byServer } of recordedFrames()) {
      if (frame.length < 28 && isFirst) continue;
      if (isFirst) same((byServer ? connectResponse : connectRequest) as Field<never>, frame);
      else if (!byServer && frame.length > 8) {
        const field = requests.get(new DataView(frame.buffer, frame.byteOffset).getInt32(4));
        if (field !== undefined) same(field, frame.subarray(8));
      } else if (byServer && frame[0] === 255 && frame[3] === 255)
        same(watcherEvent as Field<never>, frame.subarray(16));
    }
    expect(compared).to.be.above(700);
  });

  it("keeps all 64 bits of a long, and distinguishes null from empty @slow", async () => {
    interface All {
      readonly a: number;
      readonly b: bigint;
      readonly c: boolean;
      readonly d: string | null;
      readonly e: Uint8Array | null;
      readonly f: readonly (string | null)[] | null;
    }
    const all: Field<All> = record<All>({
      a: int,
      b: long,
      c: boolean,
      d: ustring,
      e: buffer,
      f: vector(ustring),
    });
    const text = fc.string({ unit: "binary", maxLength: 100 });
    const values = fc.record({
      a: fc.integer(),
      b: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      c: fc.boolean(),
      d: fc.option(text),
      e: fc.option(fc.uint8Array()),
      f: fc.option(fc.array(fc.option(text))),
    });
    await fc.assert(
      fc.property(values, (value) => {
        const w = new ByteWriter();
        all.put(w, value);
        expect(all.get(new ByteReader(w.finish()))).to.deep.equal(value);
      }),
    );
  });

  it("rejects an impossible length before it allocates memory", () => {
    for (const field of [ustring, buffer, vector(stat, 68)] as Field<unknown>[])
      for (const length of [-2, 5, 0x7fff_ffff])
        expect(() => field.get(new ByteReader(new ByteWriter().u32(length).u32(0).finish()))).to.throw(
          /length/,
        );
  });

  it("hashes credentials with standard SHA-1 and Base64", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(sha1Base64(bytes)).to.equal(createHash("sha1").update(bytes).digest("base64"));
      }),
    );
  });
});
