import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes, putU32 } from "#core/base/bytes";
import type { WireProtocol } from "#core/io/wire";
import { WireReader } from "#core/wire/wire-reader";

const mebibyte = 1_024 * 1_024;
const protocol: WireProtocol = {
  name: "test",
  frameBytesMax: 16 * mebibyte,
  firstFrameBytesMax: 16 * mebibyte,
};

function lengthOf(bytes: number): Uint8Array {
  const length = new Uint8Array(4);
  putU32(length, 0, bytes);
  return length;
}

/** Counts the memory that partly received frames use. */
class Meter {
  taken = 0;
  private readonly bytesMax: number;

  constructor(bytesMax = Number.POSITIVE_INFINITY) {
    this.bytesMax = bytesMax;
  }

  take(bytes: number): boolean {
    if (this.taken + bytes > this.bytesMax) return false;
    this.taken += bytes;
    return true;
  }

  release(bytes: number): void {
    this.taken -= bytes;
  }
}

describe("reader of foreign frames", () => {
  it("returns the same frames however the bytes are split, and retains no memory for them", async () => {
    const sizes = fc.array(fc.oneof(fc.nat(20), fc.nat(30_000)), { maxLength: 12 });
    const cuts = fc.array(fc.nat(9_000), { minLength: 1, maxLength: 20 });
    await fc.assert(
      fc.property(sizes, cuts, (frames, chunks) => {
        const sent = frames.map((size, i) => new Uint8Array(size).fill(i + 1));
        const bytes = concatBytes(sent.flatMap((frame) => [lengthOf(frame.length), frame]));
        const meter = new Meter();
        const reader = new WireReader(protocol, true, meter);
        const received: Uint8Array[] = [];
        for (let at = 0, i = 0; at < bytes.length; i++) {
          const end = at + 1 + (chunks[i % chunks.length] as number);
          reader.feed(bytes.slice(at, end));
          at = end;
          for (let frame = reader.next(); frame !== undefined; frame = reader.next()) received.push(frame);
        }
        expect(received.map((frame) => frame.length)).to.deep.equal(frames);
        expect(received.every((frame, i) => frame.every((byte) => byte === i + 1))).to.equal(true);
        expect(meter.taken).to.equal(0);
      }),
      { numRuns: 100 },
    );
  });

  it("allocates for the bytes received, not for the declared length", () => {
    const meter = new Meter();
    const reader = new WireReader(protocol, true, meter);
    reader.feed(lengthOf(16 * mebibyte));
    reader.feed(new Uint8Array(100));
    expect(reader.next()).to.equal(undefined);
    expect(meter.taken).to.be.within(100, 4_096);
    reader.release();
    expect(meter.taken).to.equal(0);
  });

  it("abandons a frame when other connections have exhausted the memory budget", () => {
    const meter = new Meter(10_000);
    const reader = new WireReader(protocol, true, meter);
    reader.feed(lengthOf(mebibyte));
    reader.feed(new Uint8Array(20_000));
    expect(reader.next()).to.equal(undefined);
    expect(reader.fault).to.contain("used up the budget");
    expect(meter.taken).to.equal(0);
  });
});
