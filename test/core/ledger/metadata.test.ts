import { expect } from "chai";
import * as fc from "fast-check";
import { type Task, wait } from "#core/base/task";
import { formatCluster, readInstanceId, readLayout } from "#core/ledger/metadata/cluster";
import { decodeCookie, encodeCookie } from "#core/ledger/metadata/cookie";
import type { LedgerMetadata } from "#core/ledger/metadata/ledger-metadata";
import { layoutOf, layoutText, ledgerIdOf, ledgerPath } from "#core/ledger/metadata/ledger-path";
import { LedgerStore } from "#core/ledger/metadata/ledger-store";
import { decodeLedgerMetadata, encodeLedgerMetadata } from "#core/ledger/metadata/metadata-codec";
import {
  addressOf,
  bookieIds,
  decodeBookieService,
  encodeBookieService,
  readBookie,
} from "#core/ledger/metadata/registration";
import { faultOf, fromHex, golden, hex, utf8 } from "./support/golden.ts";
import { LedgerWorld } from "./support/ledger-world.ts";

const { ledgers, znodes } = golden("metadata") as {
  ledgers: Record<string, unknown>[];
  znodes: { path: string; data: string }[];
};
const dataOf = ({ data }: { data: string }) => new Uint8Array(Buffer.from(data, "base64"));
const root = "/ledgers";

const open: LedgerMetadata = {
  formatVersion: 3,
  ensembleSize: 2,
  writeQuorumSize: 2,
  ackQuorumSize: 1,
  state: "OPEN",
  lastEntryId: -1,
  length: 0,
  fragments: [{ firstEntryId: 0, bookies: ["a:1", "b:1"] }],
  digestType: "CRC32C",
  password: utf8("secret"),
  customMetadata: new Map([["app", utf8("x")]]),
  creationToken: 77n,
};

describe("ledger metadata", () => {
  for (const { kind, data, fragments, customMetadata, password, ...numbers } of ledgers) {
    it(`reads and writes what Apache BookKeeper wrote: ${kind}`, () => {
      const metadata = decodeLedgerMetadata(fromHex(data as string));
      expect(hex(encodeLedgerMetadata(metadata))).equal(data);
      expect(metadata).include(numbers);
      expect(hex(metadata.password ?? new Uint8Array(0))).equal(password);
      const entries = metadata.fragments.map(({ firstEntryId, bookies }) => [String(firstEntryId), bookies]);
      expect(Object.fromEntries(entries)).deep.equal(fragments);
      const custom = [...metadata.customMetadata].map(([key, value]) => [key, hex(value)]);
      expect(Object.fromEntries(custom)).deep.equal(customMetadata);
    });
  }

  it("rejects another format, and data that is not metadata, with a specific error", () => {
    const refused = (text: string) => faultOf(() => decodeLedgerMetadata(utf8(text)));
    expect(refused("BookieMetadataFormatVersion\t4\n")).include({ code: "wrong-version" });
    expect(refused("BookieMetadataFormatVersion\t3\n")).include({ code: "malformed-frame" });
    expect(refused("")).include({ code: "malformed-frame" });
    expect(refused("BookieMetadataFormatVersion\t2\nquorumSize: 1 {")).include({ code: "malformed-frame" });
  });

  it("keeps any custom metadata in both formats", async () => {
    const custom = fc.array(fc.tuple(fc.string({ unit: "grapheme" }), fc.uint8Array({ maxLength: 20 })));
    await fc.assert(
      fc.property(custom, fc.constantFrom(2 as const, 3 as const), (entries, formatVersion) => {
        const metadata = { ...open, formatVersion, customMetadata: new Map(entries) };
        const read = decodeLedgerMetadata(encodeLedgerMetadata(metadata));
        expect([...read.customMetadata]).deep.equal([...metadata.customMetadata]);
      }),
    );
  });

  it("reads a long value in the text format", () => {
    const customMetadata = new Map([["note", utf8("x".repeat(500_000))]]);
    const read = decodeLedgerMetadata(encodeLedgerMetadata({ ...open, formatVersion: 2, customMetadata }));
    expect(read.customMetadata.get("note")).to.have.length(500_000);
  });

  it("takes a bookie's id for its address if its endpoint lacks the host or the port", () => {
    for (const part of [{ port: 3181 }, { host: "other" }]) {
      const data = encodeBookieService({ endpoints: [{ id: "bookie", ...part }], properties: [] });
      expect(addressOf("b1:3181", decodeBookieService(data))).to.equal("b1:3181");
    }
  });

  it("reads every znode that Apache BookKeeper wrote, and writes it back identically", () => {
    let known = 0;
    for (const node of znodes) {
      const data = dataOf(node);
      const [, , below = ""] = /^\/(\w+)\/(.*)$/.exec(node.path) ?? [];
      const again = /L\d{4}$/.test(below)
        ? encodeLedgerMetadata(decodeLedgerMetadata(data))
        : below.startsWith("cookies/")
          ? encodeCookie(decodeCookie(data))
          : /^available\/\d/.test(below)
            ? encodeBookieService(decodeBookieService(data))
            : below === "LAYOUT"
              ? utf8(layoutText(layoutOf(new TextDecoder().decode(data))))
              : undefined;
      if (again === undefined) continue;
      known += 1;
      expect(hex(again), node.path).equal(hex(data));
    }
    expect(known).greaterThan(20);
  });
});

describe("ledger paths", () => {
  it("match Apache BookKeeper's", () => {
    expect(ledgerPath("flat", 12n)).equal("L0000000012");
    expect(ledgerPath("hierarchical", 68n)).equal("00/0000/L0068");
    expect(ledgerPath("hierarchical", 123_456_789_012n)).equal("000/0000/1234/5678/L9012");
    expect(ledgerPath("hierarchical", 4_294_967_301n)).equal("000/0000/0042/9496/L7301");
    expect(ledgerPath("long-hierarchical", 0n)).equal("000/0000/0000/0000/L0000");
  });

  it("map back to the id", async () => {
    const layouts = fc.constantFrom("hierarchical" as const, "long-hierarchical" as const);
    await fc.assert(
      fc.property(layouts, fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }), (layout, id) => {
        expect(ledgerIdOf(layout, ledgerPath(layout, id))).equal(id);
      }),
    );
    for (const path of ["idgen", "00/0000", "available/127.0.0.1:3181", "00/0000/1068", "INSTANCEID"])
      expect(ledgerIdOf("hierarchical", path)).equal(undefined);
  });
});

describe("ledgers in shared metadata", () => {
  function cluster() {
    const world = new LedgerWorld();
    const metadata = world.metadata(world.machine("n0"));
    world.run(formatCluster(metadata, root, { layout: "hierarchical", instanceId: "i-1" }));
    return { world, metadata, store: new LedgerStore(metadata, root, "hierarchical") };
  }

  it("formats a cluster as Apache BookKeeper does, and never overwrites another one", () => {
    const { world, metadata } = cluster();
    expect(world.tree.writes).deep.equal([
      "create /ledgers",
      "create /ledgers/available",
      "create /ledgers/available/readonly",
      "create /ledgers/INSTANCEID",
      "create /ledgers/LAYOUT",
    ]);
    expect(world.run(readLayout(metadata, root))).equal("hierarchical");
    expect(world.run(readInstanceId(metadata, root))).equal("i-1");
    const again = formatCluster(metadata, root, { layout: "flat", instanceId: "i-2" });
    expect(faultOf(() => world.run(again))).include({ code: "node-exists" });
  });

  it("creates a ledger with Apache BookKeeper's operations, in the same order", () => {
    const { world, store } = cluster();
    world.run(store.newId());
    world.run(store.create(0n, open));
    world.pass(1_000);
    world.tree.writes.length = 0;
    expect(world.run(store.newId())).equal(1n);
    world.run(store.create(1n, open));
    expect(world.tree.writes).deep.equal([
      "create /ledgers/idgen/ID-0000000001",
      "remove /ledgers/idgen/ID-0000000001",
      "create /ledgers/00/0000/L0001",
    ]);
  });

  it("allocates 63-bit ids once the 31-bit ones are exhausted", () => {
    const { world, metadata, store } = cluster();
    world.run(store.newId());
    const counter = world.tree.nodes.get("/ledgers/idgen");
    if (counter !== undefined) counter.counter = 2 ** 31;
    expect(world.run(store.newId())).equal(4_294_967_296n);
    expect(world.run(store.newId())).equal(4_294_967_297n);
    expect(world.tree.nodes.has("/ledgers/idgen-long/HOB-0000000001")).equal(true);
    expect(faultOf(() => world.run(store.chooseId(2n ** 31n - 1n)))).include({ code: "ledger-exists" });
    expect(world.run(new LedgerStore(metadata, root, "hierarchical").newId())).equal(4_294_967_298n);
  });

  it("changes a ledger only at the version that was read", () => {
    const { world, store } = cluster();
    const { version } = world.run(store.create(5n, open));
    const recovering = { ...open, state: "IN_RECOVERY" as const };
    const next = world.run(store.write(5n, recovering, version));
    expect(faultOf(() => world.run(store.write(5n, open, version)))).include({ code: "bad-version" });
    const read = world.run(store.read(5n));
    expect(read.version).equal(next.version);
    expect(read.metadata).include({ state: "IN_RECOVERY", creationToken: 0n });
  });

  it("recognizes its own write when the response was lost", () => {
    const { world, store } = cluster();
    world.run(store.create(5n, open));
    world.tree.answersToLose = 2;
    const { version } = world.run(store.create(6n, open));
    world.tree.answersToLose = 2;
    expect(world.run(store.write(6n, { ...open, length: 3 }, version)).version).equal(1);
    const other = { ...open, creationToken: 78n };
    expect(faultOf(() => world.run(store.create(6n, other)))).include({ code: "node-exists" });
  });

  it("lists every ledger, and ignores other znodes", () => {
    const { world, metadata, store } = cluster();
    const ids = [0n, 1n, 9_999n, 10_000n, 2n ** 31n - 1n, 2n ** 31n, 2n ** 63n - 1n];
    for (const id of ids) world.run(store.create(id, open));
    world.run(store.newId());
    const listed: bigint[] = [];
    const each = function* (some: readonly bigint[]): Task<void> {
      listed.push(...some);
      yield* wait<void>((done) => metadata.sync(root, done));
    };
    world.run(store.list(each));
    expect(listed).deep.equal(ids);
    expect(world.run(store.remove(1n))).equal(true);
    expect(world.run(store.remove(1n))).equal(false);
  });

  it("finds bookies by the address that they registered", () => {
    const { world, metadata } = cluster();
    const service = znodes.find(({ path }) => path === "/ledgers/available/127.0.0.1:26301");
    const create = (path: string, data: Uint8Array) =>
      world.run(wait<string>((done) => metadata.create(path, data, "ephemeral", done)));
    create(`${root}/available/my-bookie`, service === undefined ? new Uint8Array(0) : dataOf(service));
    create(`${root}/available/readonly/10.0.0.2:3181`, new Uint8Array(0));
    expect(world.run(bookieIds(metadata, root))).deep.equal({
      writable: ["my-bookie"],
      readOnly: ["10.0.0.2:3181"],
    });
    expect(world.run(readBookie(metadata, root, "my-bookie"))).deep.equal({
      id: "my-bookie",
      address: "127.0.0.1:26301",
      readOnly: false,
    });
    expect(world.run(readBookie(metadata, root, "10.0.0.2:3181"))).include({
      address: "10.0.0.2:3181",
      readOnly: true,
    });
    expect(world.run(readBookie(metadata, root, "gone"))).equal(undefined);
  });
});
