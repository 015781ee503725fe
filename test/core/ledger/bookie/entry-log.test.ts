import { readFileSync } from "node:fs";
import { expect } from "chai";
import { putU32 } from "#core/base/bytes";
import { crc32c } from "#core/base/crc32c";
import { runTask } from "#core/base/task";
import type { DiskFile } from "#core/io/disk";
import { type EntryLog, readEntryLog } from "#core/ledger/bookie/store/entry-log";
import { EntryCache } from "#core/ledger/bookie/store/read-cache";

const golden = new URL("../../../golden/storage/v1-entry-log.bin", import.meta.url);

function fileOf(bytes: Uint8Array): DiskFile {
  return {
    size: (done: (error: undefined, size: number) => void) => done(undefined, bytes.length),
    read: (offset: number, length: number, done: (error: undefined, read: Uint8Array) => void) =>
      done(undefined, bytes.slice(offset, offset + length)),
  } as unknown as DiskFile;
}

function open(bytes: Uint8Array): EntryLog | Error | undefined {
  let found: EntryLog | Error | undefined;
  runTask(
    readEntryLog(0, fileOf(bytes), { directory: "", report: () => ({ isResolved: false }) }),
    (error, log) => {
      found = error ?? log;
    },
  );
  return found;
}

describe("an entry log", () => {
  it("of the first version is readable, and records each ledger's share of it", () => {
    const bytes = new Uint8Array(readFileSync(golden));
    const log = open(bytes) as EntryLog;
    expect([...log.ledgers]).to.deep.equal([3n, 7n, 2n ** 40n]);
    const cache = new EntryCache(1_000_000);
    for (const [ledgerId, entryId] of [
      [3n, 2],
      [7n, 0],
      [2n ** 40n, 1],
    ] as const) {
      let text = "";
      runTask(log.read(ledgerId, entryId, cache), (error, entry) => {
        text = error?.message ?? new TextDecoder().decode(entry?.subarray(36));
      });
      expect(text).to.equal(`${ledgerId}/${entryId}`);
    }
    expect(log.liveBytes).to.equal(bytes.length);
    log.forget(3n);
    expect(log.liveBytes).to.equal(bytes.length / 2);
  });

  it("of a later version is rejected with wrong-version, and a corrupt one with damaged", () => {
    const bytes = new Uint8Array(readFileSync(golden));
    bytes[bytes.length - 5] = 0x39;
    expect(open(bytes)).to.include({ code: "damaged" });
    const footer = bytes.length - 24;
    putU32(bytes, footer + 20, crc32c(bytes, footer, footer + 20));
    expect(open(bytes)).to.include({ code: "wrong-version" });
  });
});
