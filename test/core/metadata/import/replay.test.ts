import { deepStrictEqual } from "node:assert";
import { expect } from "chai";
import * as fc from "fast-check";
import { ApacheModel, type ModelRequest, modelRequest } from "#bench/metadata/apache-model";
import { concatBytes } from "#core/base/bytes";
import { LogError } from "#core/base/errors";
import { configPath } from "#core/metadata/ensemble-config";
import { parseLog } from "#core/metadata/import/apache-log";
import { parseSnapshot } from "#core/metadata/import/apache-snapshot";
import { parse } from "#core/metadata/import/input";
import { TransactionReplay } from "#core/metadata/import/replay";
import { follows, startOfEpoch } from "#core/metadata/import/zxid";
import { Tree } from "#core/metadata/tree";
import type { Znode } from "#core/metadata/znode";

const requests = (minLength: number, maxLength: number) =>
  fc.array(modelRequest, { minLength, maxLength, size: "max" });
const preallocated = (log: Uint8Array): Uint8Array => concatBytes([log, new Uint8Array(70_000)]);

function modelOf(all: readonly ModelRequest[]): ApacheModel {
  const model = new ApacheModel();
  for (const request of all) model.run(request);
  return model;
}

function piecesOf(bytes: Uint8Array, size: number): Uint8Array[] {
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, n) =>
    bytes.subarray(n * size, (n + 1) * size),
  );
}

function zxidsIn(log: Uint8Array): { zxids: number[]; tornAt: number | undefined } {
  const zxids: number[] = [];
  return {
    zxids,
    tornAt: parse(
      parseLog(({ zxid }) => zxids.push(zxid)),
      [log],
    ),
  };
}

function isCorrupt(read: () => unknown): boolean {
  try {
    read();
    return false;
  } catch (error) {
    if (error instanceof LogError && error.code === "damaged") return true;
    throw error;
  }
}

describe("reading Apache ZooKeeper's files", () => {
  let sample = [];
  before(async () => {
    [sample] = await fc.sample(requests(12, 12), { numRuns: 1, seed: 3 });
  });

  it("gives the server's state, however fuzzy the snapshot and however the input is cut", async () => {
    const bursts = fc.array(requests(0, 12), { maxLength: 7, size: "max" });
    await fc.assert(
      fc.property(
        requests(0, 40),
        bursts,
        requests(0, 3),
        fc.integer({ min: 1, max: 500 }),
        (before, during, after, cut) => {
          const model = modelOf(before);
          const { zxid } = model;
          const snapshot = model.snapshot(() => {
            for (const request of during.pop() ?? []) model.run(request);
          });
          for (const request of after) model.run(request);
          const replay = new TransactionReplay(parse(parseSnapshot(), piecesOf(snapshot, cut)), zxid);
          parse(
            parseLog((transaction) => replay.apply(transaction)),
            piecesOf(model.log(), cut),
          );
          replay.checkComplete();
          const state = replay.finish(0);
          deepStrictEqual(
            new Map([...state.tree.entries()].filter(([path]) => !path.startsWith("/zookeeper"))),
            model.znodes,
          );
          deepStrictEqual(new Set(state.sessions.keys()), model.sessions);
          expect(state.zxid).to.equal(model.zxid);
        },
      ),
      { numRuns: 300 },
    );
  });

  it("keeps the ACL of /zookeeper/config, but not the former servers", () => {
    const replay = new TransactionReplay(parse(parseSnapshot(), [new ApacheModel().snapshot()]), 0);
    const fresh = Tree.fresh().get(configPath) as Znode;
    const restricted = { ...fresh, acl: [{ perms: 31, id: { scheme: "sasl", id: "admin" } }], aversion: 2 };
    replay.tree.put(configPath, { ...restricted, data: new TextEncoder().encode("server.1=old:1:2") });
    deepStrictEqual(replay.finish(0).tree.get(configPath), restricted);
  });

  it("reads a log that was cut at any byte up to its last whole record", () => {
    const model = modelOf(sample);
    const log = model.log();
    for (let length = 16; length <= log.length; length++) {
      // A record that lacks only its end mark is whole.
      const whole = model.records.filter((_, at) => model.log(1, at + 1).length - 1 <= length).length;
      const cut = log.subarray(0, length);
      expect(zxidsIn(cut).zxids, `${length} bytes`).to.have.length(whole);
      expect(zxidsIn(concatBytes([cut, new Uint8Array(512)])).zxids.length - whole).to.be.within(0, 1);
    }
    expect(zxidsIn(preallocated(log.subarray(0, log.length - 30))).tornAt).to.equal(model.log(1, 11).length);
    expect(zxidsIn(preallocated(log)).tornAt).to.equal(undefined);
  });

  it("never mistakes a flipped bit in a log for a torn record", () => {
    const log = modelOf(sample.slice(0, 4)).log();
    // Bytes 8 to 15 are an unused id.
    for (let bit = 16 * 8; bit < log.length * 8; bit++) {
      const flipped = concatBytes([log, new Uint8Array(1_024)]);
      flipped[bit >> 3] ^= 1 << (bit & 7);
      expect(
        isCorrupt(() => zxidsIn(flipped)),
        `bit ${bit}`,
      ).to.equal(true);
    }
  });

  it("refuses a log with a zeroed range before its end", () => {
    const log = modelOf(sample).log();
    for (let at = 0; at < log.length - 200; at += 7)
      expect(
        isCorrupt(() => zxidsIn(log.slice().fill(0, at, at + 64))),
        `offset ${at}`,
      ).to.equal(true);
  });

  it("refuses a snapshot that is truncated or has a changed byte", () => {
    const snapshot = modelOf(sample).snapshot();
    for (let at = 0; at < snapshot.length; at++)
      for (const invalid of [snapshot.subarray(0, at), snapshot.with(at, (snapshot[at] as number) ^ 4)])
        expect(
          isCorrupt(() => parse(parseSnapshot(), [invalid])),
          `offset ${at}`,
        ).to.equal(true);
  });

  it("accepts only the next zxid, or the first of a later epoch", () => {
    const [two, four] = [startOfEpoch(2), startOfEpoch(4)];
    expect([two + 6, two + 7, four + 1, four + 2, 6].map((next) => follows(next, two + 5))).to.deep.equal([
      true,
      false,
      true,
      false,
      false,
    ]);
  });
});
