import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { catchUp, type Store, waitForFlush } from "#bench/read/backlog";
import { recordBytes, recordOf, SequenceCheck } from "#bench/read/records";
import { needsLinux } from "../support/skip.ts";

describe("bench: reading a backlog", () => {
  const pass = (numbers: number[], partitions = 1) => {
    const check = new SequenceCheck({ records: 4, partitions });
    for (const number of numbers) check.receive(recordOf(number), number % partitions);
    check.finish();
  };

  it("accepts any interleaving of partitions that are each in order", () => {
    pass([0, 1, 2, 3]);
    pass([1, 3, 0, 2], 2);
  });

  it("rejects records that are missing, repeated, reordered, extra or truncated", () => {
    expect(() => pass([0, 1, 2])).to.throw("read 3 records; expected 4");
    expect(() => pass([0, 1, 1, 2])).to.throw("read record 1; expected record 2");
    expect(() => pass([0, 3, 1, 2], 2)).to.throw("read record 3; expected record 1");
    expect(() => pass([0, 1, 2, 3, 4])).to.throw("read 5 records; expected 4");
    const check = new SequenceCheck({ records: 1, partitions: 1 });
    expect(() => check.receive(recordOf(0).subarray(0, 8), 0)).to.throw("a record of 8 bytes");
  });

  it("does not retry a wrong result while it waits for the servers to flush", async () => {
    let passes = 0;
    const store = { pids: [process.pid], partitions: 1, readAll: async () => void passes++ };
    expect(await waitForFlush(store, 1).catch(String)).to.include("read 0 records");
    expect(passes).to.equal(1);
  });

  it("fails a turn unless the servers read all records from files", async function () {
    needsLinux(this, "/proc/PID/io");
    const records = 8_192;
    const inMemory = Buffer.concat(Array.from({ length: records }, (_, number) => recordOf(number)));
    const turnOf = (load: () => Buffer) => {
      const readAll: Store["readAll"] = async (receive) => {
        const bytes = load();
        for (let at = 0; at < bytes.length; at += recordBytes)
          receive(bytes.subarray(at, at + recordBytes), 0);
      };
      return catchUp({ pids: [process.pid], partitions: 1, readAll }, { records, seconds: 0 }).catch(String);
    };
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-test-"));
    try {
      const file = path.join(directory, "backlog");
      fs.writeFileSync(file, inMemory);
      expect(await turnOf(() => fs.readFileSync(file))).to.include({ operations: records });
      expect(await turnOf(() => fs.readFileSync(file).subarray(0, -recordBytes))).to.include(
        "read 8191 records",
      );
      expect(await turnOf(() => inMemory)).to.include("had the rest in memory");
    } finally {
      fs.rmSync(directory, { recursive: true });
    }
  });
});
