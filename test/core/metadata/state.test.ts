import { expect } from "chai";
import * as fc from "fast-check";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { createFlags, type EventType, errors, eventTypes, operations } from "#core/metadata/codes";
import { encodeEntry, type MetadataEntry } from "#core/metadata/log-entry";
import { executeRead } from "#core/metadata/reads";
import {
  createRequest,
  multiEnd,
  multiHeader,
  pathVersion,
  pathWatch,
  setDataRequest,
} from "#core/metadata/records";
import { MetadataState, type StateListener } from "#core/metadata/state";
import { Watches, watchModes } from "#core/metadata/watches";
import type { Outcome } from "#core/metadata/write";
import { Model, type Step } from "./support/model.ts";

const text = new TextEncoder();
const session = 5n;

/** Applies entries to a state, and keeps the outcome of the last request. */
class Driver {
  readonly state = new MetadataState();
  outcome: Outcome | undefined;
  private index = 0;
  private sequence = 0;

  constructor() {
    const nothing = (): void => undefined;
    this.state.listener = {
      changed: nothing,
      ended: nothing,
      connected: nothing,
      restored: nothing,
      passed: nothing,
      answered: (_, __, outcome) => {
        this.outcome = outcome;
      },
    };
    const password = new Uint8Array(16);
    const connect = { resumes: false, session, password, timeoutMs: 1_000, lastZxidSeen: 0n };
    this.apply({ kind: "connect", origin: 1, number: 0, ...connect });
  }

  apply(entry: MetadataEntry): void {
    this.index += 1;
    this.state.apply({ index: this.index, term: 1, body: encodeEntry(entry) });
  }

  request(type: number, put: (w: ByteWriter) => void): Outcome | undefined {
    const w = new ByteWriter();
    put(w);
    this.sequence += 1;
    this.apply({
      kind: "request",
      origin: 1,
      number: this.sequence,
      time: 1_000,
      session,
      attachment: 1,
      sequence: this.sequence,
      identities: [],
      extended: false,
      type,
      record: new ByteReader(w.finish()),
    });
    return this.outcome;
  }

  /** The same format as the model's dump, without the initial znodes. */
  dump(state = this.state): Record<string, unknown> {
    const all: Record<string, unknown> = {};
    const paths: string[] = [];
    for (const [path] of state.tree.entries()) if (!path.startsWith("/zookeeper")) paths.push(path);
    for (const path of paths.sort()) {
      const znode = state.tree.get(path);
      all[path] = {
        data: Buffer.from(znode?.data ?? "").toString(),
        version: znode?.version,
        created: znode?.created,
        ephemeral: znode?.owner !== 0n,
        children: [...state.tree.childrenOf(path)].filter((name) => name !== "zookeeper").length,
      };
    }
    return all;
  }
}

function typeOf({ op }: Step): number {
  return op === "set" ? operations.setData : operations[op];
}

function put(w: ByteWriter, step: Step): void {
  if (step.op === "create")
    createRequest.put(w, { path: step.path, data: text.encode(step.data), acl: openAcl, flags: step.flags });
  else if (step.op === "set")
    setDataRequest.put(w, { path: step.path, data: text.encode(step.data), version: step.version });
  else pathVersion.put(w, step);
}

const path = fc
  .array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 })
  .map((names) => `/${names.join("/")}`);
const version = fc.constantFrom(-1, -1, 0, 1);
const data = fc.constantFrom("", "x", "yy");
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ op: fc.constant("create" as const), path, data, flags: fc.constantFrom(0, 0, 1, 2, 3) }),
  fc.record({ op: fc.constant("delete" as const), path, version }),
  fc.record({ op: fc.constant("set" as const), path, data, version }),
  fc.record({ op: fc.constant("check" as const), path, version }),
);
const steps = fc.array(fc.oneof(step, fc.array(step, { maxLength: 5 })), { maxLength: 40 });

function resultOf(outcome: Outcome | undefined): number | string | undefined {
  return outcome === undefined || outcome.err !== 0 ? outcome?.err : outcome.path;
}

function run(driver: Driver, model: Model, next: Step | readonly Step[]): void {
  const before = driver.state.zxid;
  if ("op" in next) {
    const outcome = driver.request(typeOf(next), (w) => put(w, next));
    expect(resultOf(outcome)).to.equal(model.run(next));
  } else {
    const outcome = driver.request(operations.multi, (w) => {
      for (const part of next) {
        multiHeader.put(w, { type: typeOf(part), done: false, err: -1 });
        put(w, part);
      }
      multiHeader.put(w, multiEnd);
    });
    const results = outcome?.parts?.map((part) => (part.path === undefined ? part.err : part.path));
    expect(results).to.deep.equal(model.multi(next).map((result) => result ?? 0));
  }
  expect(driver.state.zxid).to.equal(before + 1);
}

describe("the znode tree", () => {
  it("matches a simple model, applies multis atomically, and deletes ephemerals with their session", async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const driver = new Driver();
        const model = new Model();
        for (const next of all) {
          run(driver, model, next);
          expect(driver.dump()).to.deep.equal(model.dump());
        }
        driver.request(operations.closeSession, () => undefined);
        model.endSession();
        expect(driver.dump()).to.deep.equal(model.dump());
      }),
      { numRuns: 200 },
    );
  });

  it("is restored as it was when the snapshot began, whatever happened while it was written", async () => {
    await fc.assert(
      fc.property(steps, steps, (first, second) => {
        const driver = new Driver();
        const model = new Model();
        for (const next of first) run(driver, model, next);
        const then = driver.dump();
        const chunks = driver.state.snapshot();
        const { zxid } = driver.state;
        for (const next of second) run(driver, model, next);
        const copy = new MetadataState();
        copy.restore({ [Symbol.iterator]: () => chunks });
        expect(driver.dump(copy)).to.deep.equal(then);
        expect(copy.zxid).to.equal(zxid);
        expect([...copy.sessions.keys()]).to.deep.equal([session]);
      }),
      { numRuns: 100 },
    );
  });

  it("keeps a session's counters in a snapshot as they were when it began", () => {
    const driver = new Driver();
    const before = structuredClone(driver.state.sessions);
    const chunks = driver.state.snapshot();
    driver.apply({ kind: "alive", origin: 1, number: 1, sessions: [session], silent: [] });
    expect(driver.state.sessions).not.to.deep.equal(before);
    const restored = new MetadataState();
    restored.restore({ [Symbol.iterator]: () => chunks });
    expect(restored.sessions).to.deep.equal(before);
  });

  it("splits znodes that are larger than a chunk, and rejects a snapshot with a missing chunk", () => {
    const driver = new Driver();
    const large = new Uint8Array(1_000_000).map((_, at) => at % 251);
    for (const name of ["/a", "/b"])
      driver.request(operations.create, (w) =>
        createRequest.put(w, { path: name, data: large, acl: openAcl, flags: 0 }),
      );
    const chunks = [...{ [Symbol.iterator]: () => driver.state.snapshot() }];
    expect(chunks.length).to.be.above(7);
    const copy = new MetadataState();
    copy.restore(chunks);
    expect(copy.tree.get("/b")?.data).to.deep.equal(large);
    for (const missing of [0, 3, chunks.length - 1])
      expect(() => new MetadataState().restore(chunks.filter((_, at) => at !== missing))).to.throw(
        /snapshot/,
      );
  });

  const create = (w: ByteWriter, name: string | null, flags = 0, acl = openAcl): void =>
    createRequest.put(w, { path: name, data: null, acl, flags });

  it("creates containers with createContainer, which creates nothing else; in a multi the flags decide", () => {
    const driver = new Driver();
    const { container, ephemeral, persistent } = createFlags;
    driver.request(operations.create, (w) => create(w, "/ordinary", container));
    driver.request(operations.createContainer, (w) => create(w, "/container", ephemeral));
    driver.request(operations.multi, (w) => {
      for (const [type, name, flags] of [
        [operations.create, "/flagged", container],
        [operations.createContainer, "/unflagged", persistent],
      ] as const) {
        multiHeader.put(w, { type, done: false, err: -1 });
        create(w, name, flags);
      }
      multiHeader.put(w, multiEnd);
    });
    const { tree } = driver.state;
    const made = ["/ordinary", "/container", "/flagged", "/unflagged"].map((name) => tree.get(name));
    expect(made.map((znode) => znode?.container)).to.deep.equal([false, true, true, false]);
    expect(made.map((znode) => znode?.owner)).to.deep.equal([0n, 0n, 0n, 0n]);
  });

  it("rejects a delete for a missing permission before it reports a missing znode", () => {
    const driver = new Driver();
    const nobody = [{ perms: 0, id: { scheme: "world", id: "anyone" } }];
    driver.request(operations.create, (w) => create(w, "/locked", 0, nobody));
    const remove = (name: string): Outcome | undefined =>
      driver.request(operations.delete, (w) => pathVersion.put(w, { path: name, version: -1 }));
    expect(remove("/locked/none")?.err).to.equal(errors.noAuth);
    expect(remove("/none/none")?.err).to.equal(errors.noNode);
  });

  it("does not notify a client of a znode that it may not read, but consumes its watch", () => {
    const driver = new Driver();
    const watches = new Watches();
    const events: string[] = [];
    const watcher = {
      identities: [],
      event: (type: EventType, of: string): void => void events.push(`${type} ${of}`),
    };
    (driver.state.listener as StateListener).changed = (changes) => {
      for (const change of changes) watches.changed(change);
    };
    const nobody = [{ perms: 0, id: { scheme: "world", id: "anyone" } }];
    for (const name of ["/hidden", "/open"]) watches.add("data", name, watcher);
    watches.add("children", "/", watcher, watchModes.persistent);
    driver.request(operations.create, (w) => create(w, "/hidden", 0, nobody));
    driver.request(operations.create, (w) => create(w, "/open"));
    const { created, childrenChanged } = eventTypes;
    expect(events).to.deep.equal([`${childrenChanged} /`, `${created} /open`, `${childrenChanged} /`]);
    expect(watches.count).to.equal(1);
  });

  it("rejects setData on the ensemble's configuration, or without a path", () => {
    const driver = new Driver();
    const set = (name: string | null): Outcome | undefined =>
      driver.request(operations.setData, (w) =>
        setDataRequest.put(w, { path: name, data: null, version: -1 }),
      );
    expect(set("/zookeeper/config")?.err).to.equal(errors.noAuth);
    expect(set(null)?.err).to.equal(errors.badArguments);
  });

  it("sets no watch on a path that contains a NUL character", () => {
    const watches = new Watches();
    const watcher = { identities: [], event: () => undefined };
    const { tree } = new Driver().state;
    const w = new ByteWriter();
    const exists = (name: string): number => {
      pathWatch.put(w, { path: name, watch: true });
      const context = { tree, watches, watcher, session, identities: [] };
      return executeRead(operations.exists, context, new ByteReader(w.finish()), w);
    };
    expect([exists("/a\0"), watches.count]).to.deep.equal([errors.badArguments, 0]);
    expect([exists("/a"), watches.count]).to.deep.equal([errors.noNode, 1]);
  });

  it("ignores entries that other clients of the log appended", () => {
    const driver = new Driver();
    for (const body of ["", "hello", "ZK\u0001garbage"])
      driver.state.apply({ index: 9, term: 1, body: text.encode(body) });
    expect(driver.state.zxid).to.equal(1);
  });
});

describe("the state of a restored ensemble", () => {
  it("skips the zxids of lost changes, and expires the sessions that have seen one, also after a snapshot", () => {
    const driver = new Driver();
    const last = BigInt(driver.state.zxid);
    driver.apply({ kind: "restore", origin: 0, number: 0, time: 1_800_000_000_000 });
    const { state } = driver;
    state.restore([...{ [Symbol.iterator]: () => state.snapshot() }]);
    expect(state.zxid).to.be.above(2 ** 32);
    const outcomes = [];
    state.listener.connected = (_, outcome) => outcomes.push(outcome);
    const connect = { resumes: true, session, password: new Uint8Array(16), timeoutMs: 1_000 };
    for (const lastZxidSeen of [last + 1n, last, BigInt(state.zxid), BigInt(state.zxid) + 1n])
      driver.apply({ kind: "connect", origin: 1, number: 0, ...connect, lastZxidSeen });
    expect(outcomes).to.deep.equal(["expired", "resumed", "resumed", "ahead"]);
  });
});
