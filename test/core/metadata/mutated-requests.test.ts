import { expect } from "chai";
import * as fc from "fast-check";
import type { ByteWriter } from "#core/base/bytes";
import { second } from "#core/base/units";
import { operations, zookeeperProtocol } from "#core/metadata/codes";
import { long, ustring } from "#core/metadata/jute";
import * as records from "#core/metadata/records";
import { MetadataState } from "#core/metadata/state";
import { fieldsOf, mutations } from "../../support/field-mutations.ts";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

type Put = (w: ByteWriter) => void;

const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];
const data = Uint8Array.of(1);
const create = { path: "/a/new", data, acl, flags: 0 };
const path: Put = (w) => ustring.put(w, "/a");
const watch: Put = (w) => records.pathWatch.put(w, { path: "/a", watch: true });
const version: Put = (w) => records.pathVersion.put(w, { path: "/a/b", version: -1 });
const typed: Put = (w) => records.pathType.put(w, { path: "/a", type: 1 });
const set: Put = (w) => records.setDataRequest.put(w, { path: "/a", data, version: -1 });
const watches: Put = (w) => {
  long.put(w, 1n);
  for (let n = 0; n < 3; n++) records.paths.put(w, ["/a"]);
};
const multi =
  (...parts: readonly (keyof typeof bodies)[]): Put =>
  (w) => {
    for (const part of parts) {
      records.multiHeader.put(w, { type: operations[part], done: false, err: -1 });
      bodies[part](w);
    }
    records.multiHeader.put(w, records.multiEnd);
  };

const bodies: { readonly [name in Exclude<keyof typeof operations, "error">]: Put } = {
  create: (w) => records.createRequest.put(w, create),
  create2: (w) => records.createRequest.put(w, { ...create, flags: 3 }),
  createContainer: (w) => records.createRequest.put(w, { ...create, flags: 4 }),
  createTTL: (w) => records.createTtlRequest.put(w, { ...create, flags: 5, ttl: 1_000n }),
  delete: version,
  check: version,
  setData: set,
  setACL: (w) => records.setAclRequest.put(w, { path: "/a", acl, version: -1 }),
  multi: multi("create", "setData", "check", "delete"),
  multiRead: multi("getData", "getChildren"),
  exists: watch,
  getData: watch,
  getChildren: watch,
  getChildren2: watch,
  getACL: path,
  sync: path,
  getEphemerals: path,
  getAllChildrenNumber: path,
  checkWatches: typed,
  removeWatches: typed,
  addWatch: typed,
  setWatches: watches,
  setWatches2: (w) => {
    watches(w);
    for (let n = 0; n < 2; n++) records.paths.put(w, ["/a"]);
  },
  auth: (w) => records.authPacket.put(w, { type: 0, scheme: "digest", auth: Buffer.from("user:secret") }),
  sasl: path,
  reconfig: path,
  ping: () => undefined,
  whoAmI: () => undefined,
  closeSession: () => undefined,
};

const connect = {
  protocolVersion: 0,
  lastZxidSeen: 0n,
  timeOut: 10_000,
  sessionId: 0n,
  passwd: new Uint8Array(16),
};
const { arbitrary, examples } = mutations({
  connect: fieldsOf((w) => records.connectRequest.put(w, connect)),
  ...Object.fromEntries(
    Object.entries(bodies).map(([name, put]) => [
      name,
      fieldsOf((w) => put(w.u32(1).u32(operations[name as "ping"]))),
    ]),
  ),
});

/** Its connections rethrow every exception, so one that had to be contained fails the test. */
class Server {
  readonly clock = new FakeClock(1_700_000_000_000);
  readonly running = serverOn(new InProcessLog(this.clock), this.clock);

  line(): RawClient {
    return new RawClient(this.running.server, this.clock);
  }

  client(line = this.line()): TestClient {
    const client = new TestClient(line);
    client.greet(10_000);
    this.clock.settle();
    client.session();
    return client;
  }

  expectToServe(parent = ""): void {
    const client = this.client();
    client.create(`${parent}/afterwards`);
    client.exists(`${parent}/afterwards`);
    this.clock.settle();
    expect([client.reply().err, client.reply().err]).to.deep.equal([0, 0]);
  }
}

describe("ZooKeeper requests with wrong fields", () => {
  it("each get a response or a closed connection, and leave a state that a snapshot restores @slow", async () => {
    const property = fc.property(arbitrary, ({ operation, bytes }) => {
      const server = new Server();
      const line = server.line();
      // A mutation can be a valid request that makes the root read-only.
      const parent = operation === "setACL" ? "/untouched" : "";
      if (operation !== "connect") {
        const client = server.client(line);
        for (const node of ["/a", "/a/b", "/untouched"]) client.create(node);
        server.clock.settle();
      }
      const before = line.frames.length;
      line.send(bytes);
      server.clock.pass(2 * second);
      expect(line.isOver || line.frames.length > before).to.equal(true);
      server.expectToServe(parent);
      const { state } = server.running;
      const restored = new MetadataState();
      restored.restore({ [Symbol.iterator]: () => state.snapshot() });
      expect([restored.zxid, restored.tree.size, restored.tree.bytes]).to.deep.equal([
        state.zxid,
        state.tree.size,
        state.tree.bytes,
      ]);
    });
    await fc.assert(property, { examples, numRuns: examples.length + 300 });
  }).timeout(60_000);

  it("any four bytes in place of a first frame close the connection or begin a frame", async () => {
    const words = fc.constantFrom(...(zookeeperProtocol.words ?? []), "conf", "RUOK", "GET ");
    const property = fc.property(
      fc.oneof(words, fc.string({ minLength: 4, maxLength: 4 })),
      fc.string(),
      (word, rest) => {
        const server = new Server();
        const line = server.line();
        line.write(Buffer.from(word + rest));
        server.clock.settle();
        expect(line.isOver).to.equal(true);
        server.expectToServe();
      },
    );
    await fc.assert(property);
  });
});
