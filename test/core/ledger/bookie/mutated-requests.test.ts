import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes } from "#core/base/bytes";
import { encodeLac } from "#core/ledger/protocol/entry";
import { decodeResponse } from "#core/ledger/protocol/frames";
import { BookieRig, digest, entryOf, key } from "./bookie-rig.ts";
import { int64, WireClient } from "./wire-client.ts";

/** A protobuf field; without a number, a part of a fixed layout. */
interface Field {
  readonly name: string;
  readonly number?: number;
  readonly value: bigint | Uint8Array | readonly Field[];
}

function varint(value: bigint): Uint8Array {
  const bytes = [];
  for (let rest = BigInt.asUintN(64, value); bytes.length === 0 || rest > 0n; rest >>= 7n)
    bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0));
  return Uint8Array.from(bytes);
}

function encode(fields: readonly Field[]): Uint8Array {
  const pieces = fields.flatMap(({ number, value }) => {
    if (typeof value === "bigint")
      return number ? [varint(BigInt(number * 8)), varint(value)] : [int64(value)];
    const bytes = value instanceof Uint8Array ? value : encode(value);
    return number ? [varint(BigInt(number * 8 + 2)), varint(BigInt(bytes.length)), bytes] : [bytes];
  });
  return concatBytes([new Uint8Array(0), ...pieces]);
}

const fixed = (values) => Object.entries(values).map(([name, value]) => ({ name, value }));
const numbered = (values) => fixed(values).map((field, at) => ({ ...field, number: at + 1 }));
const flag = (value: bigint): Field => ({ name: "flag", number: 100, value });

/** The mutated requests are for ledger 7. Nothing that they do may affect this one. */
const bystander = 1_000n;
const ids = { ledgerId: 7n, entryId: 1n };
const entry = fixed({ ...ids, lac: 0n, length: 5n, rest: new Uint8Array(9) });
const lac = fixed({ ledgerId: 7n, lac: 1n, rest: encodeLac(digest, 7n, 1).subarray(16) });
const auth = numbered({ plugin: Uint8Array.of(97), payload: Uint8Array.of(1) });

function v3(operation: bigint, number: number, part: readonly Field[]): readonly Field[] {
  return [
    { name: "header", number: 1, value: numbered({ version: 3n, operation, txnId: 5n, priority: 0n }) },
    { name: "part", number, value: part },
  ];
}

function v2(operation: number, flags: number, rest: object): readonly Field[] {
  const head = {
    version: Uint8Array.of(2),
    operation: Uint8Array.of(operation),
    flags: Uint8Array.of(0, flags),
  };
  return fixed({ ...head, ...rest });
}

const batch = { ...ids, requestId: 9n, count: Uint8Array.of(0, 0, 0, 5), bytes: 1_000n };
const valid: Record<string, readonly Field[]> = {
  add: v3(2n, 101, numbered({ ...ids, key, entry, writeFlags: 0n })),
  "recovery add": v3(2n, 101, [...numbered({ ...ids, key, entry }), flag(1n)]),
  read: v3(1n, 100, numbered(ids)),
  fence: v3(1n, 100, [...numbered({ ...ids, key }), flag(1n)]),
  "long poll": v3(1n, 100, [...numbered({ ...ids, entryId: -1n, key, lac: 0n, timeout: 10n }), flag(2n)]),
  auth: v3(5n, 102, auth),
  "write lac": v3(6n, 103, numbered({ ledgerId: 7n, lac: 1n, key, body: lac })),
  "read lac": v3(7n, 104, numbered({ ledgerId: 7n })),
  "bookie info": v3(8n, 105, numbered({ requested: 3n })),
  "start tls": v3(9n, 106, []),
  force: v3(10n, 107, numbered({ ledgerId: 7n })),
  "list entries": v3(11n, 108, numbered({ ledgerId: 7n })),
  "v2 add": v2(1, 0, { key, entry }),
  "v2 recovery add": v2(1, 6, { key, entry }),
  "v2 read": v2(2, 0, ids),
  "v2 fence": v2(2, 1, { ...ids, key }),
  "v2 auth": v2(3, 0, { auth }),
  "v2 batch read": v2(7, 0, batch),
  "v2 fencing batch read": v2(7, 1, { ...batch, key }),
};

const limit = 2n ** 53n;
const integers = [
  0n,
  1n,
  2n,
  8n,
  -1n,
  -2n,
  2n ** 31n,
  2n ** 32n + 9n,
  limit - 2n,
  limit - 1n,
  limit,
  1n - limit,
];
const replacements = [
  undefined,
  ...[...integers, 2n ** 63n - 1n, -(2n ** 63n)],
  ...[0, 1, 8, 19, 31, 257, 1_025, 20_000].map((length) => new Uint8Array(length).fill(255)),
  new TextEncoder().encode("constructor"),
];

function pathsOf(fields: readonly Field[]): string[][] {
  return fields.flatMap(({ name, value }) => [
    [name],
    ...(Array.isArray(value) ? pathsOf(value).map((path) => [name, ...path]) : []),
  ]);
}

/** @param value undefined removes the field. An integer for bytes, or bytes for an integer, changes its wire type. */
function replaced(fields: readonly Field[], [name, ...rest]: readonly string[], value): readonly Field[] {
  return fields.flatMap((field) => {
    if (field.name !== name) return [field];
    if (rest.length === 0) return value === undefined ? [] : [{ ...field, value }];
    return [Array.isArray(field.value) ? { ...field, value: replaced(field.value, rest, value) } : field];
  });
}

/** Sends the frames to a fresh bookie, and checks that it is intact, even after a replay and a checkpoint. */
function survives(frames: readonly Uint8Array[]): void {
  const rig = new BookieRig(1, 1_024 * 1_024);
  for (const ledgerId of [7n, bystander]) rig.add(ledgerId, 0);
  for (const frame of frames) {
    const client = new WireClient(rig);
    client.ask(frame);
    expect(client.contained).to.deep.equal([]);
  }
  const ledgers = () =>
    structuredClone([...rig.store.ledgers.values()].map(({ fenceIndex: _, ...durable }) => durable));
  expect(rig.add(bystander, 1)).to.equal("EOK");
  const accepted = ledgers();
  rig.restart("power");
  expect(ledgers()).to.deep.equal(accepted);
  rig.store.checkpoint();
  rig.pass(1_000_000);
  expect(rig.store.memoryBytes).to.equal(0);
  rig.restart("power");
  expect(ledgers()).to.deep.equal(accepted);
  expect([rig.read(bystander, 0), rig.read(bystander, 1)]).to.deep.equal(["1000/0", "1000/1"]);
  for (const { id, lastEntryId } of accepted)
    if (lastEntryId >= 0)
      expect(rig.ask({ type: "read", ledgerId: id, entryId: lastEntryId }).status).to.equal("EOK");
}

describe("a bookie and mutated requests", function () {
  this.timeout(60_000);

  it("serves each request before it is mutated", () => {
    for (const [name, fields] of Object.entries(valid)) {
      const rig = new BookieRig();
      for (let entryId = 0; entryId <= 5; entryId++) rig.add(7n, entryId);
      expect(new WireClient(rig).ask(encode(fields)), name).to.be.instanceOf(Uint8Array);
      expect(rig.refusals, name).to.have.length(name === "start tls" ? 1 : 0);
    }
  });

  it("survives every replacement of a single field, in every operation of both protocol versions @slow", () => {
    for (const fields of Object.values(valid))
      for (const path of pathsOf(fields))
        survives(replacements.map((value) => encode(replaced(fields, path, value))));
  });

  it("survives an id that is extreme in both the request and the entry", () => {
    const both = (name, value) =>
      replaced(replaced(valid.add, ["part", name], value), ["part", "entry", name], value);
    for (const name of Object.keys(ids))
      for (const value of integers) survives([encode(both(name, value)), encode(valid["list entries"])]);
  });

  it("survives sequences of requests with several mutations, truncated anywhere", async () => {
    const mutated = fc.constantFrom(...Object.values(valid)).chain((fields) => {
      const value = fc.oneof(fc.constantFrom(...replacements), fc.uint8Array({ maxLength: 40 }));
      const edits = fc.array(fc.tuple(fc.constantFrom(...pathsOf(fields)), value), { maxLength: 3 });
      return fc.tuple(edits, fc.option(fc.nat(100), { freq: 2 })).map(([all, length]) => {
        const frame = encode(all.reduce((edited, edit) => replaced(edited, ...edit), fields));
        return frame.subarray(0, length ?? frame.length);
      });
    });
    await fc.assert(fc.property(fc.array(mutated, { minLength: 10, maxLength: 30 }), survives), {
      seed: 1,
      numRuns: 100,
    });
  });

  it("survives a key of any length as the first request for a ledger", () => {
    for (const fields of [valid.add, valid.fence, valid["write lac"]])
      for (const bytes of [0, 1_024, 1_025]) {
        const paths = pathsOf(fields).filter((path) => path.at(-1) === "ledgerId");
        const fresh = paths.reduce((edited, path) => replaced(edited, path, 8n), fields);
        survives([encode(replaced(fresh, ["part", "key"], new Uint8Array(bytes)))]);
      }
  });

  it("reports why it rejects a request or a frame", () => {
    const rig = new BookieRig();
    const client = new WireClient(rig);
    const response = client.ask(encode(replaced(valid.add, ["part", "entry"], entryOf(8n, 1, 0))));
    expect(decodeResponse(response).status).to.equal("EBADREQ");
    expect(client.ask(Uint8Array.of(2))).to.equal(undefined);
    expect(rig.refusals).to.deep.equal([
      "add EBADREQ ledger 7: the request is for entry 1, but carries entry 1 of ledger 8",
      "frame EBADREQ client 10.0.0.9: the frame has no header",
    ]);
  });

  it("fails only the request whose handler throws", () => {
    const rig = new BookieRig();
    rig.add(7n, 1);
    const client = new WireClient(rig);
    const { read } = rig.store;
    rig.store.read = () => {
      throw new TypeError("a bug");
    };
    for (let n = 0; n < 20; n++)
      expect(decodeResponse(client.ask(encode(valid.read))).status).to.equal("EIO");
    expect(client.contained).to.have.length(20);
    rig.store.read = read;
    expect(decodeResponse(client.ask(encode(valid.read))).status).to.equal("EOK");
  });
});
