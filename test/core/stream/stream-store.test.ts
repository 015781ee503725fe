import { expect } from "chai";
import { runTask, type Task } from "#core/base/task";
import { MetadataFault } from "#core/io/metadata";
import { type Binding, encodeBinding, findBinding } from "#core/stream/binding";
import type { Segment } from "#core/stream/segment";
import { StreamStore } from "#core/stream/stream-store";
import { calmSettings } from "#sim/faults/settings";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import { World } from "#sim/world/world";

const second = 1_000_000;
const open: Segment = {
  ledgerId: 3n,
  sequence: 1,
  firstTxid: 10n,
  completed: undefined,
  truncation: "active",
  minActive: { entryId: 0, slot: 0 },
  startRecords: -1,
  region: 0,
};

describe("streams in shared metadata", () => {
  let world: World;
  let metadata: SimMetadata;
  const run = <T>(task: Task<T>): T => {
    let outcome: { error: Error | undefined; value: T | undefined } | undefined;
    runTask(task, (error, value) => {
      outcome = { error, value };
    });
    const until = world.scheduler.now + 10 * second;
    while (outcome === undefined && world.scheduler.run(until, 1) === "slice");
    if (outcome === undefined) throw new Error("it did not end");
    if (outcome.error !== undefined) throw outcome.error;
    return outcome.value as T;
  };
  const make = (path: string, data = new Uint8Array(0)): string =>
    run(
      (function* (): Task<string> {
        return yield (done) => metadata.create(path, data, "persistent", done);
      })(),
    );

  beforeEach(() => {
    world = new World({ seed: 1, settings: calmSettings() });
    const process = world.process("c0");
    world.begin(process);
    metadata = new SimMetadata(new SimEnsemble(world), process, world.clock(process));
    make("/ns");
  });

  describe("after a lost response", () => {
    /** Loses the next transaction or only its response, and runs `meanwhile` before the retry. */
    const lose = (what: "request" | "response", meanwhile: Task<unknown>): void => {
      const multi = metadata.multi.bind(metadata);
      metadata.multi = (operations, done) => {
        metadata.multi = multi;
        multi(what === "request" ? [] : operations, () =>
          runTask(meanwhile, (error) => done(error ?? new MetadataFault("connection-lost", "/"), [])),
        );
      };
    };

    it("report a creation to the one client that made it", () => {
      const store = new StreamStore(metadata, "/ns");
      for (const what of ["request", "response"] as const) {
        lose(what, store.create(what, "theirs"));
        expect(run(store.create(what, "ours"))).to.equal(what === "response");
      }
    });

    it("do not mistake another writer's reservation for their own", () => {
      const store = new StreamStore(metadata, "/ns");
      run(store.create("s"));
      const counters = run(store.read("s"));
      lose("request", store.reserve("s", 8n, counters));
      expect(() => run(store.reserve("s", 7n, counters))).to.throw("bad-version");
    });

    it("do not mistake the reservation that they were to repeat for the repetition", () => {
      const store = new StreamStore(metadata, "/ns");
      run(store.create("s"));
      const stale = run(store.read("s"));
      run(store.reserve("s", 7n, stale));
      lose("request", store.isAbsent("/ns"));
      expect(() => run(store.reserve("s", 7n, stale))).to.throw("bad-version");
      const current = run(store.read("s"));
      lose("response", store.isAbsent("/ns"));
      expect(run(store.reserve("s", 7n, current)).version).to.equal(current.segments.version + 1);
    });

    it("are not deleted again if they were created again", () => {
      const store = new StreamStore(metadata, "/ns");
      run(store.create("s"));
      lose("response", store.create("s"));
      expect(run(store.remove("s", run(store.creation("s"))))).to.equal(true);
      expect(run(store.list())).to.deep.equal(["s"]);
    });
  });

  it("creates a stream atomically and only once, and lists the existing ones", () => {
    const store = new StreamStore(metadata, "/ns");
    expect([run(store.create("b")), run(store.create("a")), run(store.create("a"))]).to.deep.equal([
      true,
      true,
      false,
    ]);
    expect(run(store.create("deep/er"))).to.equal(true);
    expect(run(store.list())).to.deep.equal(["a", "b", "deep"]);
    for (const name of ["", ".hidden", "<x", "a b", "a//b", "/a"])
      expect(() => run(store.create(name)), name).to.throw("invalid stream name");
    run(store.remove("a", run(store.creation("a"))));
    expect(run(store.list())).to.deep.equal(["b", "deep"]);
  });

  it("lets one of two writers begin a segment, and complete it", () => {
    const store = new StreamStore(metadata, "/ns");
    run(store.create("s"));
    const before = run(store.read("s"));
    const segments = run(store.begin("s", open, before));
    expect(() => run(store.begin("s", { ...open, sequence: 2 }, before)), "the slower writer").to.throw(
      "bad-version",
    );
    const completed = { lastTxid: 12n, at: 5, lastEntryId: 4, lastSlot: 0, records: 3 };
    run(store.complete("s", { ...open, completed, startRecords: 0 }, { ...before, segments }));
    const after = run(store.read("s"));
    expect(after.all).to.deep.equal([{ ...open, completed, startRecords: 0 }]);
    expect([after.segments.last, after.txid.last]).to.deep.equal([1, 12n]);
  });

  it("uses the binding of the nearest namespace that has one", () => {
    const binding: Binding = {
      bkZkServers: "x:1",
      bkLedgersPath: "/x",
      sanityCheckTxid: true,
      encodeRegionId: false,
      bkZkServersForReader: "x:1",
      dlZkServersForWriter: "x:1",
      dlZkServersForReader: "x:1",
      aclRootPath: undefined,
      firstSegment: undefined,
      federated: undefined,
    };
    make("/top", encodeBinding(binding));
    make("/top/a");
    make("/top/b", encodeBinding({ ...binding, bkLedgersPath: "/y" }));
    expect(run(findBinding(metadata, "/top/a/s"))).to.deep.equal({ binding, path: "/top" });
    expect(run(findBinding(metadata, "/top/b/s"))?.binding.bkLedgersPath).to.equal("/y");
    expect(run(findBinding(metadata, "/ns"))).to.equal(undefined);
  });
});
