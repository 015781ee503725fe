import { expect } from "chai";
import type { ByteWriter } from "#core/base/bytes";
import { entryBodyBytesMax } from "#core/base/entry";
import { second } from "#core/base/units";
import { openAcl, permits } from "#core/metadata/acl";
import { errors, operations, permissions } from "#core/metadata/codes";
import { ustring } from "#core/metadata/jute";
import type { MetadataLimits } from "#core/metadata/limits";
import {
  authPacket,
  createRequest,
  createTtlRequest,
  multiEnd,
  multiHeader,
  pathWatch,
} from "#core/metadata/records";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

/** A server with low limits. */
class Small {
  readonly clock = new FakeClock(1_700_000_000_000);
  readonly log = new InProcessLog(this.clock);
  readonly server;

  constructor(limits: Partial<MetadataLimits>) {
    this.server = serverOn(this.log, this.clock, { limits }).server;
  }

  line(): RawClient {
    return new RawClient(this.server, this.clock);
  }

  client(line = this.line()): TestClient {
    const client = new TestClient(line);
    client.greet(10_000);
    this.clock.settle();
    client.session();
    return client;
  }
}

describe("a metadata server at its limits", () => {
  it("stops reading a connection that has the maximum of requests in flight, and eventually answers all", () => {
    const small = new Small({ requestsInFlightMax: 10 });
    const line = small.line();
    const client = small.client(line);
    for (let i = 0; i < 100; i++) client.create(`/n${i}`);
    expect(line.isPaused).to.equal(true);
    expect([...small.server.connections][0]?.inFlight).to.equal(10);
    small.clock.settle();
    expect(line.isPaused).to.equal(false);
    expect(client.waiting).to.equal(100);
  });

  it("counts a client as heard while it has paused that client's connection", () => {
    const small = new Small({ requestsInFlightMax: 10 });
    const line = small.line();
    const client = small.client(line);
    small.log.append = () => undefined;
    for (let i = 0; i < 100; i++) client.create(`/n${i}`);
    small.clock.pass(30 * second);
    expect([line.isPaused, line.isOver, small.server.state.sessions.size]).to.deep.equal([true, false, 1]);
  });

  it("disconnects a client that does not read its responses, and keeps its session", () => {
    const small = new Small({ answerBytesMax: 1_000_000 });
    const line = small.line();
    const client = small.client(line);
    client.create("/big", "x".repeat(1_000_000));
    small.clock.settle();
    line.reads = false;
    for (let i = 0; i < 20 && !line.isOver; i++) client.ask(operations.getData, readsOf("/big"));
    small.clock.settle();
    expect(line.isOver).to.equal(true);
    expect(small.server.state.sessions.size).to.equal(1);
  });

  it("limits connections per address and in total", () => {
    const small = new Small({ connectionsPerAddressMax: 3 });
    const lines = Array.from({ length: 4 }, () => small.line());
    expect(lines.map(({ isOver }) => isOver)).to.deep.equal([false, false, false, true]);
    lines[0]?.reset();
    expect(small.line().isOver).to.equal(false);
    const other = new Small({ connectionsMax: 2, connectionsPerAddressMax: 0 });
    expect([1, 2, 3].map(() => other.line().isOver)).to.deep.equal([false, false, true]);
  });

  it("opens no more sessions than the ensemble's limit, and resumes existing ones", () => {
    const small = new Small({ sessionsMax: 2 });
    const [first] = [small.client(), small.client()];
    const third = new TestClient(small.line());
    third.greet(10_000);
    small.clock.settle();
    expect(third.isOver).to.equal(true);
    first?.ask(operations.closeSession);
    small.clock.settle();
    small.client();
  });

  it("disconnects a client that exceeds the watch limit", () => {
    const small = new Small({ watchesMax: 5 });
    const client = small.client();
    for (let i = 0; i < 5; i++) client.exists(`/w${i}`, true);
    expect(client.isOver).to.equal(false);
    client.exists("/w5", true);
    expect(client.isOver).to.equal(true);
    expect(small.server.watches.count).to.equal(0);
  });

  it("disconnects the client with the most watches, by count or by bytes, and not the one that sets the last", () => {
    for (const limits of [{ watchesMax: 5 }, { watchBytesMax: 1_030 }]) {
      const small = new Small(limits);
      const [greedy, modest] = [small.client(), small.client()];
      for (let i = 0; i < 5; i++) greedy.exists(`/${"w".repeat(101)}${i}`, true);
      expect(greedy.isOver).to.equal(false);
      modest.exists("/one", true);
      expect([greedy.isOver, modest.isOver, small.server.watches.bytes]).to.deep.equal([true, false, 8]);
    }
  });

  it("stops reading a connection that has too many request bytes in flight", () => {
    const small = new Small({ bytesInFlightMax: 25_000 });
    const client = small.client();
    for (let i = 0; i < 10; i++) client.create(`/n${i}`, "x".repeat(10_000));
    expect([...small.server.connections][0]?.inFlight).to.equal(3);
    small.clock.settle();
    expect(client.waiting).to.equal(10);
  });

  it("fails a read whose response would be too large, and keeps the connection", () => {
    const small = new Small({ responseBytesMax: 10_000 });
    const client = small.client();
    client.create("/a", "x".repeat(6_000));
    for (let i = 0; i < 3; i++) client.create(`/a/${"é".repeat(2_000)}${i}`, "", 1);
    client.ask(operations.getChildren, readsOf("/a"));
    client.ask(operations.getEphemerals, (w) => ustring.put(w, "/"));
    for (const times of [2, 1])
      client.ask(operations.multiRead, (w) => {
        for (let i = 0; i < times; i++) {
          multiHeader.put(w, { type: operations.getData, done: false, err: -1 });
          readsOf("/a")(w);
        }
        multiHeader.put(w, multiEnd);
      });
    small.clock.settle();
    expect(errorsOf(client).slice(4)).to.deep.equal([...Array(3).fill(errors.marshalling), errors.ok]);
  });

  it("keeps a write out of the log whose ACL would expand beyond the limit", () => {
    const small = new Small({});
    const client = small.client();
    const login = (name: string): void =>
      client.ask(operations.auth, (w) =>
        authPacket.put(w, { type: 0, scheme: "digest", auth: Buffer.from(`${name}:p`) }),
      );
    login("u".repeat(50_000));
    const before = small.log.bodies.length;
    for (const length of [100, 2]) {
      const acl = Array.from({ length }, (_, perms) => ({ perms, id: { scheme: "auth", id: "" } }));
      client.ask(operations.create, (w) => createRequest.put(w, { path: "/a", data: null, acl, flags: 0 }));
    }
    login("v".repeat(50_000));
    small.clock.settle();
    expect(errorsOf(client)).to.deep.equal([errors.ok, errors.invalidAcl, errors.ok, errors.authFailed]);
    expect(small.log.bodies.length).to.equal(before + 1);
  });

  it("scans a long ACL once per client, however often it is checked", () => {
    let looks = 0;
    const acl = Array.from({ length: 100 }, (_, n) => ({
      perms: n === 7 ? permissions.read : permissions.all,
      get id() {
        looks += 1;
        return { scheme: "ip", id: `10.0.0.${n}` };
      },
    }));
    const [reader, stranger] = [[{ scheme: "ip", id: "10.0.0.7" }], [{ scheme: "ip", id: "10.0.1.7" }]];
    for (let i = 0; i < 50; i++) expect(permits(acl, permissions.read, reader)).to.equal(true);
    expect(permits(acl, permissions.write, reader)).to.equal(false);
    expect(looks).to.equal(100);
    expect(permits(acl, permissions.read, stranger)).to.equal(false);
  });

  it("removes expired and ephemeral znodes with long paths using entries that the log accepts", () => {
    const small = new Small({ sweepInterval: 60 * second });
    const client = small.client();
    const { size } = small.server.state.tree;
    for (let i = 0; i < 12; i++) {
      const node = { path: `/${"é".repeat(200_000)}${i}`, data: null, acl: openAcl };
      client.ask(operations.createTTL, (w) => createTtlRequest.put(w, { ...node, flags: 5, ttl: 1n }));
      client.create(`${node.path}e`, "", 1);
    }
    small.clock.settle();
    expect(small.server.state.tree.size).to.equal(size + 24);
    small.clock.pass(70 * second);
    expect(small.server.state.tree.size).to.equal(size);
    expect(Math.max(...small.log.bodies.map(({ length }) => length))).to.be.below(entryBodyBytesMax);
  });

  it("fails only the read whose handler throws", () => {
    const small = new Small({});
    const client = small.client();
    const reported: unknown[] = [];
    for (const { socket } of small.server.connections) socket.report = (error) => void reported.push(error);
    small.server.state.tree.ephemeralsOf = () => {
      throw new TypeError("injected");
    };
    // The read is evaluated while the preceding write is applied.
    client.create("/a");
    client.ask(operations.getEphemerals, (w) => ustring.put(w, "/"));
    client.exists("/a");
    small.clock.settle();
    expect(errorsOf(client)).to.deep.equal([errors.ok, errors.systemError, errors.ok]);
    expect(reported).to.have.length(1);
  });

  it("lets no client of the log append an entry that would stop every server", () => {
    const { state } = new Small({}).server;
    const body = Buffer.from("ZK is a metadata store");
    expect(() => state.apply({ index: 0, term: 1, body })).to.throw("version");
    expect(state.whyNotAppendable(body)).to.contain("unknown version");
    expect(state.whyNotAppendable(Buffer.from("anything else"))).to.equal(undefined);
  });

  it("disconnects a client that does not request a session", () => {
    const small = new Small({ greetingTimeout: 5 * second });
    const line = small.line();
    small.clock.pass(4 * second);
    expect(line.isOver).to.equal(false);
    small.clock.pass(2 * second);
    expect(line.isOver).to.equal(true);
  });
});

function readsOf(path: string): (w: ByteWriter) => void {
  return (w) => pathWatch.put(w, { path, watch: false });
}

function errorsOf(client: TestClient): number[] {
  return Array.from({ length: client.waiting }, () => client.reply().err);
}
