import { expect } from "chai";
import type { SessionState, ZnodeStat } from "#core/io/metadata";
import { retried } from "#core/io/metadata-retries";
import { guardedClient } from "#prod/clients/metadata/guarded-client";
import { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { SystemClock } from "#prod/platform/ports/clock";
import { promisedTask } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";
import { answerOf, FakeZookeeper, framed } from "../../support/fake-zookeeper.ts";

const sessionTimeoutMs = 900;

describe("metadata over node-zookeeper-client, with workarounds for its bugs", function () {
  this.timeout(20_000);
  const servers: FakeZookeeper[] = [];
  const clients: ZookeeperMetadata[] = [];

  const fake = async (): Promise<FakeZookeeper> => {
    const server = await new FakeZookeeper().listen();
    servers.push(server);
    return server;
  };
  const open = (...of: readonly FakeZookeeper[]): { client: ZookeeperMetadata; states: SessionState[] } => {
    const turns = new Turns();
    const hosts = of.map(({ host }) => host).join(",");
    const client = new ZookeeperMetadata({ servers: hosts, sessionTimeoutMs }, new SystemClock(turns), turns);
    clients.push(client);
    const states: SessionState[] = [];
    client.onSession((state) => states.push(state));
    return { client, states };
  };
  const exists = (client: ZookeeperMetadata): Promise<string> =>
    new Promise((resolve) =>
      client.exists("/any", (error, stat: ZnodeStat | undefined) =>
        resolve(
          error === undefined ? `version ${stat?.version}` : (error as unknown as { code: string }).code,
        ),
      ),
    );

  afterEach(() => {
    for (const client of clients.splice(0)) client.simulateCrash();
    for (const server of servers.splice(0)) server.close();
  });

  it("leaves a server that accepts a connection and never answers", async () => {
    const [silent, well] = [await fake(), await fake()];
    silent.onConnect = () => undefined;
    const clientsOfBoth = Array.from({ length: 16 }, () => open(silent, well).client);
    const patiently = async (client: ZookeeperMetadata): Promise<string> => {
      // A call waits at most one session timeout, which two attempts may use up on a busy machine.
      for (let tries = 0; tries < 5; tries++) {
        const answer = await exists(client);
        if (answer !== "connection-lost") return answer;
      }
      return "never";
    };
    expect(await Promise.all(clientsOfBoth.map(patiently))).to.deep.equal(Array(16).fill("version 0"));
    // The library starts at a random server, so with this many clients some tried the silent one first.
    expect(silent.greeted.length).to.be.at.least(1);
  });

  it("repeats a lost call on the next connection, not on the closed one", async () => {
    const server = await fake();
    const { client } = open(server);
    await exists(client);
    server.onRequest = (_, socket) => (server.greeted.length === 1 ? void socket.destroy() : 0);
    expect(await promisedTask(retried(client, (done) => client.exists("/any", done)))).to.include({
      version: 0,
    });
    expect(server.greeted.length).to.be.above(1);
  });

  it("waits for a server while it answers probes, and then leaves it, whatever the session timeout @slow", async () => {
    const both = [await fake(), await fake()];
    for (const server of both) server.onConnect = () => 3_600_000;
    const { client } = open(...both);
    await exists(client);
    const slow = both.find(({ sockets }) => sockets.size > 0);
    let probes = 0;
    slow.onRequest = () => undefined;
    slow.onProbe = () => (++probes <= 3 ? "Mode: leader\n" : undefined);
    expect(await exists(client)).to.equal("connection-lost");
    expect(probes).to.be.above(3);
    expect(await exists(client)).to.equal("version 0");
  });

  it("gives a new connection two thirds of the session timeout for its first response", async () => {
    const server = await fake();
    server.onRequest = () => undefined;
    const openedAt = performance.now();
    const { client } = open(server);
    await new Promise((resolve) => client.onSession((state) => state === "suspended" && resolve(state)));
    expect(performance.now() - openedAt).to.be.at.least((sessionTimeoutMs * 2) / 3);
  });

  it("leaves a server that stops responding, and keeps its session on the next one", async () => {
    const [first, second] = [await fake(), await fake()];
    const { client, states } = open(first, second);
    expect(await exists(client)).to.equal("version 0");
    const [dark, well] = first.sockets.size > 0 ? [first, second] : [second, first];
    dark.onRequest = () => undefined;
    dark.onConnect = () => undefined;
    expect(await exists(client)).to.equal("connection-lost");
    expect(await exists(client)).to.equal("version 0");
    expect(well.greeted.map(({ sessionId }) => sessionId)).to.deep.equal([0x1234n]);
    expect(states).to.deep.equal(["connected", "suspended", "connected"]);
  });

  it("discards the remainder of a partial response", async () => {
    const server = await fake();
    const { client, states } = open(server);
    expect(await exists(client)).to.equal("version 0");
    server.onRequest = (xid, socket) => {
      server.onRequest = () => 0;
      socket.write(framed(answerOf(xid, 0)).subarray(0, -3), () => socket.destroy());
      return undefined;
    };
    expect(await exists(client)).to.equal("connection-lost");
    expect(await exists(client)).to.equal("version 0");
    expect(states).to.not.include("expired");
  });

  it("fails unsent calls when their session expires, notifies watches, and starts a new session", async () => {
    const server = await fake();
    const { client, states } = open(server);
    const events: string[] = [];
    await new Promise<void>((resolve) =>
      client.exists(
        "/any",
        () => resolve(),
        ({ type }) => events.push(type),
      ),
    );
    let asked: Promise<string> | undefined;
    server.onConnect = ({ sessionId, timeOut }) => {
      if (sessionId === 0n) return timeOut;
      asked = exists(client);
      return 0;
    };
    for (const socket of server.sockets) socket.destroy();
    while (!states.includes("expired")) await new Promise((resolve) => setTimeout(resolve, 10));
    expect(await asked).to.be.oneOf(["session-expired", "connection-lost"]);
    expect(events).to.deep.equal(["session-ended"]);
    expect(await exists(client)).to.equal("version 0");
  });

  it("gives up a session that restored servers refuse, but not before it has timed out", async () => {
    const server = await fake();
    const { client, states } = open(server);
    expect(await exists(client)).to.equal("version 0");
    let leaseLeft = Number.POSITIVE_INFINITY;
    server.onConnect = ({ lastZxidSeen, timeOut }, socket) => {
      if (lastZxidSeen > 0n) return void socket.destroy();
      leaseLeft = Math.min(leaseLeft, client.leaseUntil() - new SystemClock(new Turns()).monotonic());
      return timeOut;
    };
    for (const socket of server.sockets) socket.destroy();
    while (states.length < 4) await exists(client);
    expect(states.slice(0, 4)).to.deep.equal(["connected", "suspended", "expired", "connected"]);
    expect(leaseLeft).to.be.below(0);
    expect(server.greeted.at(-1)?.sessionId).to.equal(0n);
  });

  it("re-registers many watches in requests of bounded size, each watch once", async () => {
    const server = await fake();
    const turns = new Turns();
    const client = new ZookeeperMetadata(
      { servers: server.host, sessionTimeoutMs: 20_000 },
      new SystemClock(turns),
      turns,
    );
    clients.push(client);
    const paths = Array.from({ length: 1_200 }, (_, n) => `/${"\u00fc".repeat(500)}/w${n};`);
    await Promise.all(paths.map((path) => new Promise((done) => client.exists(path, done, () => undefined))));
    const requests: Buffer[] = [];
    server.onRequest = (_xid, _socket, frame) => {
      if (Buffer.from(frame).readInt32BE(4) === 101) requests.push(Buffer.from(frame));
      return 0;
    };
    let refusals = 2;
    server.onConnect = ({ timeOut }, socket) => (refusals-- > 0 ? void socket.destroy() : timeOut);
    for (const socket of server.sockets) socket.destroy();
    while ((await exists(client)) !== "version 0");
    expect(Math.max(...requests.map(({ length }) => length))).to.be.below(129 * 1_024);
    const watched = Buffer.concat(requests)
      .toString("latin1")
      .match(/\/w\d+;/g);
    expect(watched).to.deep.equal(paths.map((_, n) => `/w${n};`));
  });

  it("survives an error code that the library does not know", async () => {
    const server = await fake();
    const { client } = open(server);
    expect(await exists(client)).to.equal("version 0");
    server.onRequest = () => -118;
    expect(await exists(client)).to.equal("refused");
  });

  it("continues when the request id would overflow", async () => {
    const server = await fake();
    const { client, reconnect } = guardedClient(server.host, sessionTimeoutMs);
    const inside = client as unknown as { connectionManager: { xid: number; connect(): void } };
    const call = (): Promise<unknown> =>
      new Promise((resolve) => client.exists("/any", (error) => resolve(error)));
    client.connect();
    await call();
    inside.connectionManager.xid = 2 ** 31 - 2;
    expect(await Promise.all([call(), call(), call(), call()])).to.deep.equal([null, null, null, null]);
    inside.connectionManager.connect = () => undefined;
    reconnect();
  });

  it("closes before it was ever connected", async () => {
    const server = await fake();
    server.onConnect = () => undefined;
    const { client } = open(server);
    await new Promise<void>((resolve) => client.close(() => resolve()));
    expect(await exists(client)).to.equal("closed");
  });

  it("fails pending calls when it is closed without a connection", async () => {
    const server = await fake();
    server.onConnect = () => undefined;
    const { client } = open(server);
    const answer = exists(client);
    await new Promise<void>((resolve) => client.close(() => resolve()));
    // A timeout would report "connection-lost".
    expect(await answer).to.equal("closed");
  });

  it("reports a lease that ends before the servers can have expired the session", async () => {
    const server = await fake();
    const { client } = open(server);
    const before = performance.now() * 1_000;
    expect(await exists(client)).to.equal("version 0");
    expect(client.leaseUntil()).to.be.within(before, performance.now() * 1_000 + sessionTimeoutMs * 1_000);
    server.onRequest = () => undefined;
    await exists(client);
    const { leaseUntil } = { leaseUntil: client.leaseUntil() };
    await new Promise((resolve) => setTimeout(resolve, sessionTimeoutMs / 2));
    expect(client.leaseUntil()).to.equal(leaseUntil);
  });
});
