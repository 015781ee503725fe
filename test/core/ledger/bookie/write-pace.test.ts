import { expect } from "chai";
import * as fc from "fast-check";
import { mebibyte, millisecond, second } from "#core/base/units";
import { WritePace } from "#core/ledger/bookie/store/write-pace";

/** Writes an entry log on a disk that alternates between its chunks and the batches of a journal. */
function writeLog({ logBytes, bytesPerSecond, latency, journalBatchBytes = 0 }) {
  let now = 0;
  let journalBytes = 0;
  const pace = new WritePace({ monotonic: () => now }, () => journalBytes);
  const timeOf = (bytes) => latency + (bytes * second) / bytesPerSecond;
  let chunkTimeMax = 0;
  for (let written = 0; written < logBytes;) {
    const { chunkBytes } = pace;
    const synced = pace.measure(chunkBytes);
    if (journalBatchBytes > 0) now += timeOf(journalBatchBytes);
    journalBytes += journalBatchBytes;
    now += timeOf(chunkBytes);
    synced();
    written += chunkBytes;
    chunkTimeMax = Math.max(chunkTimeMax, timeOf(chunkBytes));
  }
  return { chunkTimeMax, journalBytes, chunkBytes: pace.chunkBytes };
}

describe("the pace of an entry log", () => {
  const bytesPerSecond = fc.integer({ min: 300_000, max: 5_000_000 });

  it("keeps each write short on a disk with little bandwidth", async () => {
    await fc.assert(
      fc.property(bytesPerSecond, (bytesPerSecond) => {
        const { chunkTimeMax } = writeLog({ logBytes: 16 * mebibyte, bytesPerSecond, latency: millisecond });
        expect(chunkTimeMax).to.be.below(120 * millisecond);
      }),
    );
  });

  it("uses the largest chunks on a disk with much bandwidth, however slow its syncs are", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 100, max: second }), (latency) => {
        const { chunkBytes } = writeLog({ logBytes: 16 * mebibyte, bytesPerSecond: 200_000_000, latency });
        expect(chunkBytes).to.equal(mebibyte);
      }),
    );
  });

  it("is faster than a busy journal", async () => {
    await fc.assert(
      fc.property(
        bytesPerSecond,
        fc.integer({ min: 1, max: 500_000 }),
        (bytesPerSecond, journalBatchBytes) => {
          const logBytes = 64 * mebibyte;
          const { journalBytes } = writeLog({
            logBytes,
            bytesPerSecond,
            latency: millisecond,
            journalBatchBytes,
          });
          expect(journalBytes).to.be.below(0.7 * logBytes);
        },
      ),
    );
  });
});
