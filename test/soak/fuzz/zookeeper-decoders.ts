import * as fc from "fast-check";
import { ApacheModel, modelRequest } from "#bench/metadata/apache-model";
import { ByteWriter, concatBytes, getU32, putU32 } from "#core/base/bytes";
import { adler32 } from "#core/metadata/import/adler32";
import { parseLog } from "#core/metadata/import/apache-log";
import { parseSnapshot } from "#core/metadata/import/apache-snapshot";
import { parse } from "#core/metadata/import/input";
import { TransactionReplay } from "#core/metadata/import/replay";
import { parseSnappyStream } from "#core/metadata/import/snappy";
import { SnapshotDecoder, snapshotChunks } from "#core/metadata/snapshot";
import type { Decoder } from "./decoder.ts";

const models = fc.array(modelRequest, { maxLength: 16 }).map((requests) => {
  const model = new ApacheModel();
  for (const request of requests) model.run(request);
  return model;
});

const replayOf = (snapshot: Uint8Array): TransactionReplay =>
  new TransactionReplay(parse(parseSnapshot(), [snapshot]), 0);
const emptySnapshot = new ApacheModel().snapshot();
const sealBytes = 13;

const apacheSnapshot: Decoder = {
  name: "zookeeper-snapshot",
  valid: models.map((model) => model.snapshot()),
  seal: (input) => {
    const end = input.length - sealBytes;
    if (end >= 0) putU32(input, end + 4, adler32(input, 0, end));
  },
  decode: (input) => replayOf(input).finish(0),
  codes: ["damaged"],
};

const apacheLog: Decoder = {
  name: "zookeeper-log",
  valid: models.map((model) => model.log()),
  seal: (input) => {
    for (let at = 16; at + 12 <= input.length; at += 13 + getU32(input, at + 8))
      putU32(input, at + 4, adler32(input, at + 12, Math.min(at + 12 + getU32(input, at + 8), input.length)));
  },
  decode: (input) => {
    const replay = replayOf(emptySnapshot);
    parse(
      parseLog((transaction) => replay.apply(transaction)),
      [input],
    );
    replay.checkComplete();
    return replay.finish(0);
  },
  codes: ["damaged"],
};

const snappy: Decoder = {
  name: "snappy-stream",
  // Each block is a literal, and a copy that overlaps its own output.
  valid: fc.array(fc.uint8Array({ minLength: 1, maxLength: 60 }), { maxLength: 4 }).map((literals) => {
    const w = new ByteWriter().u32(0x8253_4e41).u32(0x5050_5900).u32(1).u32(1);
    for (const literal of literals)
      w.bytes(Uint8Array.of(literal.length + 4, (literal.length - 1) << 2, ...literal, 1, 1));
    return w.finish();
  }),
  decode: (input) => {
    const blocks: Uint8Array[] = [];
    parse(
      parseSnappyStream((block) => blocks.push(block)),
      [input],
    );
    return blocks;
  },
  codes: ["damaged"],
};

const ownSnapshot: Decoder = {
  name: "metadata-snapshot",
  valid: models.map((model) => {
    const chunks = snapshotChunks(replayOf(model.snapshot()).finish(0));
    return concatBytes([...{ [Symbol.iterator]: () => chunks }]);
  }),
  decode: (input) => {
    const decoder = new SnapshotDecoder();
    decoder.add(input);
    return decoder.finish();
  },
  codes: ["damaged", "wrong-version"],
};

/** The files that `quorumlog import zookeeper` reads, and the snapshot that it writes. */
export const zookeeperDecoders: readonly Decoder[] = [apacheSnapshot, apacheLog, snappy, ownSnapshot];
