import { expect } from "chai";
import { decodeRecords, encodeRecords } from "#core/stream/record";
import { ReadCheck } from "#sim/models/stream/read-check";
import { checkRemovable, startSegment, updateSegment } from "#sim/models/stream/segment-rules";
import {
  bytesOf,
  decodeText,
  foreignEntry,
  parseEntry,
  parseSegmentNode,
  type Slot,
} from "#sim/models/stream/stream-formats";
import { StreamModel } from "#sim/models/stream/stream-model";

const at = (entryId: number) => ({ segment: 1, entryId, slot: 0 });
const slot = (text: string, position: number, txid = 5n): Slot => ({ kind: "record", text, txid, position });

describe("the model of a stream", () => {
  /** A stream with the stored records a#0 and a#1, one per entry. */
  function rig() {
    const found: string[] = [];
    const model = new StreamModel("s", { fail: ({ checker }) => void found.push(checker) });
    const segment = startSegment(model, parseSegmentNode("5;7;5;1;0;0;-1"));
    const send = (text: string, txid = 5n): void => {
      model.submit(text, txid);
      model.send(segment, [slot(text, model.records.length + 1, txid)], () => false);
    };
    send("a#0");
    send("a#1");
    model.stored = 2;
    const complete = (records: bigint, truncation = 0n): void => {
      model.closeLedger(segment, 1);
      const word = (records << 32n) | (truncation << 8n) | 5n;
      updateSegment(model, parseSegmentNode(`${word};7;5;5;0;1;1;0;0;0;0`), false);
    };
    const read = (...entries: number[]): void => {
      const check = new ReadCheck(model, { dlsn: at(0) }, 2);
      for (const n of entries) check.deliver({ dlsn: at(n), txid: 5n, payload: bytesOf(`a#${n}`) });
      check.end();
    };
    return { found, model, segment, send, complete, read };
  }

  const cases: [string, (one: ReturnType<typeof rig>) => void, string[]][] = [
    ["a complete read", ({ read }) => read(0, 1), []],
    ["a correct completion", ({ complete }) => complete(2n), []],
    ["a read that skips its first record", ({ read }) => read(1), ["readers-agree"]],
    ["a read that repeats a record", ({ read }) => read(0, 0, 1), ["readers-agree"]],
    ["a read that ends early", ({ read }) => read(0), ["readers-agree"]],
    ["a duplicate", ({ send }) => send("a#1"), ["written-once"]],
    [
      "a record after the end",
      ({ model, segment, send }) => {
        model.send(segment, [{ ...slot("", 3), kind: "end" }], () => false);
        send("a#2");
      },
      ["end-is-final"],
    ],
    [
      "an overtaken record",
      ({ send }) => ["a#3", "a#2"].map((text) => send(text)),
      ["clients-keep-their-order"],
    ],
    ["a lower transaction id", ({ send }) => send("a#2", 4n), ["txids-increase"]],
    ["a refused record", ({ model }) => model.refuse("a#1", "closed"), ["rejected-is-not-stored"]],
    ["a wrong position", ({ model }) => model.acknowledge("a#1", at(0)), ["acknowledged-is-stored"]],
    ["a lost record", ({ model, segment }) => model.closeLedger(segment, 0), ["acknowledged-is-stored"]],
    ["a wrong count", ({ complete }) => complete(3n), ["segments-are-right"]],
    ["an unrequested truncation", ({ complete }) => complete(2n, 2n), ["truncation-is-exact"]],
    ["a deleted segment", ({ model, segment }) => checkRemovable(model, segment, ""), ["retention-is-exact"]],
  ];
  for (const [title, act, expected] of cases)
    it(`${expected.length === 0 ? "accepts" : "reports"} ${title}`, () => {
      const one = rig();
      act(one);
      expect(one.found).to.deep.equal(expected);
    });

  it("agrees with core on the formats of entries", () => {
    const slots = [slot("x".repeat(600), 70_000), slot("", 70_001), slot("abc".repeat(9), 70_002)];
    for (const isCompressed of [false, true]) {
      const records = decodeRecords(foreignEntry([slots.slice(0, 1), slots.slice(1)], isCompressed));
      expect(records.map(({ payload, position }) => slot(decodeText(payload), position))).to.deep.equal(
        slots,
      );
      expect(parseEntry(encodeRecords(records))).to.deep.equal(slots);
    }
  });
});
