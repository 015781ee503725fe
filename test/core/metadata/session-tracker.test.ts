import { expect } from "chai";
import { type Micros, millisecond, second } from "#core/base/units";
import { errors, operations, reservedXids } from "#core/metadata/codes";
import { type ConnectEntry, decodeEntry, encodeEntry } from "#core/metadata/log-entry";
import { authPacket, type ConnectResponse } from "#core/metadata/records";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

const tick = 500 * millisecond;
const timeoutMs = 3_000;

/** Two servers on one log. One of them leads at a time. */
class Pair {
  readonly clock = new FakeClock(1_700_000_000_000);
  readonly log = new InProcessLog(this.clock);
  leader = 1;
  readonly first;
  readonly second;

  constructor(of: Micros = tick) {
    this.first = serverOn(this.log, this.clock, { tick: of, serverId: 1, leads: () => this.leader === 1 });
    this.second = serverOn(this.log, this.clock, { tick: of, serverId: 2, leads: () => this.leader === 2 });
  }

  client(of: "first" | "second", session?: Parameters<TestClient["greet"]>[1]): TestClient {
    const client = new TestClient(new RawClient(this[of].server, this.clock));
    client.greet(timeoutMs, session);
    this.clock.settle();
    return client;
  }

  /** Advances time while the client pings, as an idle client does. */
  idle(client: TestClient, duration: Micros): void {
    for (let passed = 0; passed < duration; passed += second) {
      client.ping();
      this.clock.pass(second);
    }
  }

  get sessions(): number {
    return this.first.state.sessions.size;
  }

  kinds(): string[] {
    return this.log.bodies.map((body) => decodeEntry(body)?.kind ?? "");
  }
}

describe("session lifetime", () => {
  for (const where of ["first", "second"] as const) {
    const place = where === "first" ? "the leader" : "another server";

    it(`clients of ${place} that only ping keep their sessions, at the cost of at most one log entry in total`, () => {
      const pair = new Pair();
      const clients = Array.from({ length: 20 }, () => pair.client(where));
      for (let i = 0; i < 60; i++) {
        for (const client of clients) client.ping();
        pair.clock.pass(second);
      }
      expect(pair.sessions).to.equal(clients.length);
      for (const client of clients) expect(client.waiting).to.equal(61);
      const reported = pair.kinds().filter((kind) => kind === "alive").length;
      expect(reported).to.be.at.most(where === "first" ? 0 : 60);
    });

    it(`a silent client of ${place} loses its session and its ephemerals a tick after its timeout`, () => {
      const pair = new Pair();
      const client = pair.client(where);
      client.session();
      client.create("/e", "", 1);
      pair.idle(client, 10 * second);
      pair.clock.pass((timeoutMs - 1_000) * millisecond - 1);
      expect(pair.sessions).to.equal(1);
      pair.clock.pass(2 * tick + 1);
      expect(pair.sessions).to.equal(0);
      expect(pair.first.state.tree.get("/e")).to.equal(undefined);
      expect(client.isOver).to.equal(true);
    });

    it(`the session of a client of ${place} whose connection breaks times out from its last heartbeat`, () => {
      const pair = new Pair();
      const client = pair.client(where);
      client.session();
      pair.idle(client, 10 * second);
      client.reset();
      pair.clock.pass((timeoutMs - 1_000) * millisecond - 1);
      expect(pair.sessions).to.equal(1);
      pair.clock.pass(2 * tick + 1);
      expect(pair.sessions).to.equal(0);
    });
  }

  it("a new leader gives every session its full timeout", () => {
    const pair = new Pair();
    const client = pair.client("first");
    client.session();
    client.reset();
    pair.clock.pass(timeoutMs * millisecond - second);
    pair.leader = 2;
    pair.clock.pass(timeoutMs * millisecond - 1);
    expect(pair.sessions).to.equal(1);
    pair.clock.pass(timeoutMs * millisecond);
    expect(pair.sessions).to.equal(0);
  });

  it("a session that moves to another server drops its old connection and the requests in flight on it", () => {
    const pair = new Pair();
    const old = pair.client("first");
    const session = old.session();
    const onlooker = pair.client("second");
    onlooker.session();
    const next = new TestClient(new RawClient(pair.second.server, pair.clock));
    next.greet(timeoutMs, session);
    old.create("/late");
    pair.clock.settle();
    expect(next.session().sessionId).to.equal(session.sessionId);
    expect(old.isOver).to.equal(true);
    expect(pair.first.state.tree.get("/late")).to.equal(undefined);
    pair.idle(next, 20 * second);
    expect(next.isOver).to.equal(false);
  });

  it("a server's late report of silence from before the session moved to it does not expire the session", () => {
    const pair = new Pair();
    const session = pair.client("first").session();
    pair.clock.pass(2 * second);
    const next = pair.client("second", session);
    const moved = decodeEntry(pair.log.bodies[pair.log.bodies.length - 1] as Uint8Array) as ConnectEntry;
    expect(moved.resumes).to.equal(true);
    const silent = [{ session: session.sessionId, ageMs: 2 * timeoutMs }];
    const late = encodeEntry({ kind: "alive", origin: moved.origin, number: 9_999, sessions: [], silent });
    pair.log.of(() => false).append(late, () => undefined);
    pair.idle(next, 3 * second);
    expect(pair.sessions).to.equal(1);
  });

  it("a new leader ignores a report of silence from before a move that its predecessor saw", () => {
    const pair = new Pair();
    const { server } = serverOn(pair.log, pair.clock, { tick, serverId: 3, leads: () => false });
    const connectAndLeave = (span: Micros, resumed?: ConnectResponse): ConnectResponse => {
      const client = new TestClient(new RawClient(server, pair.clock));
      pair.log.cutOff = true;
      client.greet(timeoutMs, resumed);
      pair.clock.pass(millisecond);
      pair.log.cutOff = false;
      pair.clock.settle();
      const session = client.session();
      pair.clock.pass(span);
      client.reset();
      return session;
    };
    connectAndLeave(0, connectAndLeave(1_300 * millisecond));
    pair.leader = 2;
    pair.clock.pass(timeoutMs * millisecond - 1);
    expect(pair.sessions).to.equal(1);
    pair.clock.pass(timeoutMs * millisecond);
    expect(pair.sessions).to.equal(0);
  });

  for (const isClosed of [false, true])
    it(`a late resume of a connection that the client abandoned${isClosed ? " and closed" : ""} does not shorten the session`, () => {
      const pair = new Pair(2 * second);
      const client = pair.client("second");
      const session = client.session();
      pair.log.cutOff = true;
      const abandoned = pair.client("first", session);
      pair.clock.pass(1_500 * millisecond);
      client.ping();
      expect(client.reply().err).to.equal(0);
      pair.log.cutOff = false;
      pair.clock.settle();
      if (isClosed) abandoned.reset();
      // The response to the ping lets the client rely on a full timeout.
      pair.clock.pass(session.timeOut * millisecond);
      expect(pair.sessions).to.equal(1);
      pair.clock.pass(8 * second);
      expect(pair.sessions).to.equal(0);
    });

  it("a server that cannot reach the log stops responding, so that no client relies on an expired session", () => {
    const pair = new Pair();
    const client = pair.client("second");
    client.session();
    pair.idle(client, 5 * second);
    const answered = client.waiting;
    pair.log.cutOff = true;
    // A third of the timeout plus a tick after the last heartbeat that the leader knows of.
    pair.idle(client, 2 * second);
    const then = client.waiting;
    pair.idle(client, 5 * second);
    expect(then - answered).to.be.at.most(2);
    expect(client.waiting).to.equal(then);
    pair.log.cutOff = false;
    pair.idle(client, second);
    expect(client.waiting).to.be.above(then);
  });

  it("a client that resumes after a silence gets a response once the leader knows", () => {
    const pair = new Pair(2 * second);
    const client = pair.client("second");
    // Its session has the shortest timeout: two ticks.
    expect(client.session().timeOut).to.equal(4_000);
    pair.clock.pass(2_800 * millisecond);
    pair.log.cutOff = true;
    client.ping();
    pair.clock.pass(second);
    expect(client.waiting).to.equal(0);
    pair.log.cutOff = false;
    pair.clock.pass(second);
    expect(client.waiting).to.equal(1);
  });
});

describe("the order of a session's requests while responses are held", () => {
  /** A client of a follower that has been silent for more than half of its session timeout. */
  function stalled(): { pair: Pair; client: TestClient } {
    const pair = new Pair(2 * second);
    const client = pair.client("second");
    client.session();
    client.create("/job");
    pair.clock.pass(2_800 * millisecond);
    client.reply();
    return { pair, client };
  }

  it("a read does not see a later write, and its watch event follows its response", () => {
    const { pair, client } = stalled();
    client.exists("/job", true);
    client.delete("/job");
    client.exists("/job");
    expect(client.waiting).to.equal(0);
    pair.clock.pass(second);
    expect(client.stat()?.version).to.equal(0);
    expect(client.reply().xid).to.equal(reservedXids.event);
    expect(client.reply().err).to.equal(errors.ok);
    expect(client.stat()).to.equal(undefined);
  });

  it("a read does not see the end of its own session", () => {
    const { pair, client } = stalled();
    client.create("/own", "", 1);
    pair.clock.pass(2_800 * millisecond);
    client.reply();
    client.exists("/own");
    client.ask(operations.closeSession);
    pair.clock.pass(second);
    expect(client.stat()?.version).to.equal(0);
    expect(client.reply().err).to.equal(errors.ok);
    expect(client.isOver).to.equal(true);
  });

  it("a failed authentication closes the connection after the held responses", () => {
    const { pair, client } = stalled();
    client.exists("/job");
    client.ask(operations.auth, (w) => authPacket.put(w, { type: 0, scheme: "unknown", auth: null }));
    expect(client.isOver).to.equal(false);
    pair.clock.pass(second);
    expect([client.reply().err, client.reply().err]).to.deep.equal([errors.ok, errors.authFailed]);
    expect(client.isOver).to.equal(true);
  });

  it("two servers that open a session at the same moment both answer", () => {
    const pair = new Pair();
    const clients = [pair.first, pair.second].map(
      ({ server }) => new TestClient(new RawClient(server, pair.clock)),
    );
    for (const client of clients) client.greet(timeoutMs);
    pair.clock.settle();
    expect(clients.map(({ waiting }) => waiting)).to.deep.equal([1, 1]);
  });
});

describe("a metadata leader", () => {
  it("withholds responses without a recent confirmation by a majority, and sends them after the next one", () => {
    const pair = new Pair();
    const client = pair.client("first");
    const [{ responses }] = pair.first.server.connections;
    pair.log.confirmedAt = pair.clock.monotonic();
    pair.idle(client, 3 * second);
    expect(responses.heldFrames).to.equal(1);
    pair.log.confirmedAt = pair.clock.monotonic();
    pair.clock.pass(tick);
    expect(responses.heldFrames).to.equal(0);
  });

  it("restarts the timeouts of sessions when it is elected again between two ticks", () => {
    const pair = new Pair();
    pair.client("second");
    pair.clock.pass(2_500 * millisecond);
    pair.log.term += 2;
    pair.clock.pass(3 * second);
    expect(pair.sessions).to.equal(1);
    pair.clock.pass(3 * second);
    expect(pair.sessions).to.equal(0);
  });
});
