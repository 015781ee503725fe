import * as https from "node:https";
import * as net from "node:net";
import { text as textOf } from "node:stream/consumers";
import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { TaskHealth } from "#core/io/task-health";
import type { TraceEvent } from "#core/io/trace";
import type { TlsMaterial } from "#prod/platform/tls/tls-files";
import { HttpServer } from "#prod/runtime/lifecycle/http";
import { Metrics } from "#prod/runtime/metrics/metrics";
import { freePort } from "../../../support/free-ports.ts";
import { metricsOfManual, metricsOfPage } from "../../../support/metrics-manual.ts";
import { needsUnix } from "../../../support/skip.ts";
import { Authority, past, yesterday } from "../../support/authority.ts";

const at = { node: nodeId("n0"), group: groupId("g") };

const gauges = {
  group: "g",
  role: "leader",
  standing: "member",
  term: 3,
  leader: "n0",
  commitIndex: 7,
  lastIndex: 9,
  appliedIndex: 6,
  pendingAppends: 2,
  pendingReads: 3,
  waitingTails: 4,
  uncommittedBytes: 500,
  sessions: 1,
  missing: [],
  lost: [],
  members: [
    { node: "n1", directory: "0123" },
    { node: "n2", directory: "" },
  ],
};

const noOp = { kind: "no-op", body: new Uint8Array(0), session: 0, sequence: 0 } as const;
const entries = encodeEntries(emptyLogEnd, 1, [noOp, noOp, noOp]);

/** One event of each kind that a metric counts. */
const events: readonly TraceEvent[] = [
  { kind: "role", ...at, term: 1, role: "candidate", leader: "", lastIndex: 0, reason: "timeout" },
  { kind: "vote", ...at, term: 1, candidate: at.node },
  { kind: "truncate", ...at, from: 4 },
  { kind: "duplicate", ...at, session: 1, sequence: 1, index: 3 },
  { kind: "read", ...at, term: 1, index: 3 },
  { kind: "refuse", ...at, code: "pending-full", peer: "" },
  { kind: "disk", ...at, code: "io", operation: "sync" },
  { kind: "damage", ...at, from: 3, to: 5, change: "found" },
  { kind: "peer", ...at, peer: nodeId("n1"), change: "connected", reason: "" },
  { kind: "client", ...at, name: "c", change: "unread", reason: "" },
  { kind: "transfer", ...at, term: 1, to: nodeId("n1"), change: "begun" },
  { kind: "session", ...at, session: 1, change: "opened" },
  { kind: "sync", ...at, index: 3 },
  { kind: "snapshot", ...at, change: "written", index: 1 },
  { kind: "role", ...at, term: 1, role: "leader", leader: at.node, lastIndex: 3, reason: "quorum" },
  { kind: "append", ...at, term: 1, entries: entries.slice(0, 2) },
  { kind: "append", ...at, term: 1, entries: entries.slice(2) },
  { kind: "commit", ...at, term: 1, index: 1, leader: true },
];

function metricsOf(tls?: TlsMaterial): Metrics {
  return new Metrics({
    version: "1.2.3",
    groups: () => [gauges],
    connections: () => 6,
    peers: () => [
      { peer: "n1", connected: true },
      { peer: "n2", connected: false },
    ],
    directory: ".",
    tls,
  });
}

describe("health and metrics over HTTP", () => {
  let metrics: Metrics;
  let server: HttpServer;
  let port: number;
  let reasons: readonly string[] = [];

  before(async () => {
    const authority = new Authority();
    metrics = metricsOf(authority.material(authority.node("n0")));
    for (const event of events) metrics.emit(event);
    const tasks = new TaskHealth();
    tasks.record("snapshot", undefined);
    tasks.clocks.record("g", new Map([["n1", 0]]));
    tasks.queues.set("appends", () => ({ expectedWait: 0, refusals: 0 }));
    metrics.start(tasks);
    metrics.turnedAway.add("garbage", 2);
    for (const seconds of [0.002, 9]) {
      metrics.disk.syncing();
      metrics.disk.synced(seconds);
    }
    server = new HttpServer({ notReady: () => reasons, metrics: () => metrics.registry.metrics() });
    port = await freePort();
    await server.listen({ host: "127.0.0.1", port });
  });
  after(() => {
    server.close();
    metrics.close();
  });

  const get = (page: string, init: RequestInit = {}): Promise<Response> =>
    fetch(`http://127.0.0.1:${port}${page}`, { ...init, headers: { connection: "close" } });

  it("answers /ping with pong, and /healthz while the process is running", async () => {
    expect(await (await get("/ping")).text()).to.equal("pong");
    expect((await get("/healthz")).status).to.equal(200);
  });

  it("answers /readyz with 503 and every reason until there is none", async () => {
    reasons = ["group g is wiped: an empty directory", "group h has no leader"];
    const unready = await get("/readyz");
    expect(unready.status).to.equal(503);
    expect(await unready.json()).to.deep.equal({ ready: false, reasons });
    reasons = [];
    const ready = await get("/readyz");
    expect(ready.status).to.equal(200);
    expect(await ready.json()).to.deep.equal({ ready: true, reasons: [] });
  });

  it("counts trace events", async () => {
    const text = await (await get("/metrics")).text();
    for (const line of [
      'quorumlog_role{group="g",role="leader"} 1',
      'quorumlog_commit_index{group="g"} 7',
      'quorumlog_member_vote{group="g",member="n2"} 0',
      'quorumlog_role_changes_total{group="g",role="candidate"} 1',
      'quorumlog_refusals_total{group="g",code="pending-full"} 1',
      'quorumlog_damaged_records_total{group="g",change="found"} 3',
      'quorumlog_connections_refused_total{reason="garbage"} 2',
      'quorumlog_disk_sync_seconds_bucket{le="0.0025"} 1',
      'quorumlog_disk_sync_seconds_bucket{le="2.5"} 1',
      'quorumlog_disk_sync_seconds_bucket{le="+Inf"} 2',
      "quorumlog_disk_sync_seconds_count 2",
      'quorumlog_appended_entries_total{group="g"} 3',
      'quorumlog_commit_seconds_bucket{group="g",le="+Inf"} 1',
      'quorumlog_commit_seconds_count{group="g"} 1',
      'quorumlog_peer_connected{peer="n1"} 1',
      'quorumlog_peer_connected{peer="n2"} 0',
    ])
      expect(text.split("\n"), line).to.include(line);
    expect(Number(/^quorumlog_disk_free_bytes (.*)$/m.exec(text)?.[1])).to.be.greaterThan(0);
  });

  it("reports no certificate expiry without a certificate, since 0 would trigger an alert", async () => {
    const plain = metricsOf();
    const text = await plain.registry.metrics();
    plain.close();
    expect(text).to.include("# TYPE quorumlog_certificate_expiry_timestamp_seconds gauge");
    expect(text).to.not.match(/^quorumlog_certificate_expiry_timestamp_seconds /m);
  });

  it("serves exactly the metrics that the manual describes, with their types and labels", async function () {
    needsUnix(this, "count of descriptors");
    const text = await (await get("/metrics")).text();
    expect(metricsOfPage(text)).to.deep.equal(metricsOfManual());
  });

  it("refuses other methods, pages, long URIs and long headers", async () => {
    const posted = await get("/ping", { method: "POST", body: "x" });
    expect(posted.status).to.equal(405);
    expect(posted.headers.get("allow")).to.equal("GET, HEAD");
    expect((await get("/admin")).status).to.equal(404);
    expect((await get(`/ping?${"x".repeat(2_000)}`)).status).to.equal(414);
    expect((await get("/ping", { method: "HEAD" })).status).to.equal(200);
    const long = await fetch(`http://127.0.0.1:${port}/ping`, { headers: { x: "y".repeat(20_000) } });
    expect(long.status).to.be.oneOf([400, 431]);
  });

  it("survives garbage and a partial request", async () => {
    for (const bytes of ["\0\x01\x02garbage\r\n\r\n", "GET /pi"]) {
      await new Promise<void>((resolve) => {
        const socket = net.connect(port, "127.0.0.1", () => socket.write(bytes));
        socket.once("data", () => socket.destroy());
        socket.on("error", () => undefined);
        socket.once("close", () => resolve());
        setTimeout(() => socket.destroy(), 100);
      });
    }
    expect(await (await get("/ping")).text()).to.equal("pong");
  });

  it("responds however many connections never finish their request, by closing the oldest", async () => {
    const sockets = Array.from({ length: 300 }, () => net.connect(port, "127.0.0.1"));
    const [first] = sockets as [net.Socket];
    const ended = new Promise((resolve) => first.once("close", resolve));
    for (const socket of sockets)
      socket.on("error", () => undefined).write("GET /healthz HTTP/1.1\r\nHost: n0");
    expect(await (await get("/healthz")).text()).to.equal("ok\n");
    await ended;
    for (const socket of sockets) socket.destroy();
  });

  it("checks for late headers every second, not every 30 seconds", () => {
    const { server: inner } = server as unknown as { server: { connectionsCheckingInterval: number } };
    expect(inner.connectionsCheckingInterval).to.equal(1_000);
  });

  it("names the port that another process listens on", async () => {
    const second = new HttpServer({ notReady: () => [], metrics: async () => "" });
    const error = await second.listen({ host: "127.0.0.1", port }).catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(LogError);
    expect(String(error)).to.contain(`127.0.0.1:${port}: another process is listening there`);
  });

  it("serves HTTPS when it has a certificate, to clients that trust its CA", async () => {
    const authority = new Authority();
    const pages = { notReady: () => [], metrics: async () => "" };
    const secure = new HttpServer(pages, authority.material(authority.node("n1")));
    const port = await freePort();
    await secure.listen({ host: "127.0.0.1", port });
    const ping = (ca?: string): Promise<string> =>
      new Promise((resolve) => {
        const request = https.get({ host: "127.0.0.1", port, path: "/ping", ca, agent: false }, (answer) => {
          let text = "";
          answer.on("data", (bytes: Buffer) => {
            text += bytes.toString();
          });
          answer.on("end", () => resolve(text));
        });
        request.on("error", (error) => resolve(error.message));
      });
    expect(await ping(authority.certificate)).to.equal("pong");
    expect(await ping()).to.match(/certificate/);
    const plain = await fetch(`http://127.0.0.1:${port}/ping`).catch(() => undefined);
    expect(plain?.status).to.not.equal(200);
    secure.close();
  });

  it("shows the names of topics and consumer groups over HTTPS only to a certificate that may read", async () => {
    const authority = new Authority();
    const own = metricsOf();
    own.registry.collect("quorumlog_broker_consumer_messages", (add) => {
      add(2, { consumer_group: "secret-group", topic: "secret-a", state: "waiting" });
      add(3, { consumer_group: "secret-group", topic: "secret-b", state: "waiting" });
      add(7, { consumer_group: "secret-group", topic: "secret-b", state: "retrying" });
    });
    for (const event of events) own.emit(event);
    const secure = new HttpServer(
      {
        notReady: () => [],
        metrics: (audience) => own.page(audience),
        metricsByName: (audience) => own.byName(audience),
      },
      authority.material(authority.node("n1")),
    );
    const port = await freePort();
    await secure.listen({ host: "127.0.0.1", port });
    const read = (path: string, holder?: { certificate: string; key: string }): Promise<string> =>
      new Promise((resolve, reject) => {
        const tls = { ca: authority.certificate, cert: holder?.certificate, key: holder?.key };
        https
          .get({ host: "127.0.0.1", port, path, agent: false, ...tls }, (answer) => resolve(textOf(answer)))
          .on("error", reject);
      });
    const raftLines = (page: string): string[] =>
      page.split("\n").filter((line) => line.includes('group="g"'));
    try {
      const full = await read("/metrics", authority.client("read"));
      expect(full).to.include('{consumer_group="secret-group",topic="secret-a",state="waiting"} 2');
      expect(await read("/metrics?pretty=true", authority.node("n2"))).to.include("secret-a");
      const expired = authority.client("read", { notBefore: past, notAfter: yesterday });
      for (const holder of [
        undefined,
        authority.client("guest"),
        new Authority("other").client("admin"),
        expired,
      ]) {
        const page = await read("/metrics", holder);
        expect(page + (await read("/metrics?pretty=true", holder))).not.to.include("secret");
        expect(page).to.include('quorumlog_broker_consumer_messages{state="waiting"} 5');
        expect(raftLines(page)).to.deep.equal(raftLines(full));
        expect(await read("/healthz", holder)).to.equal("ok\n");
      }
    } finally {
      secure.close();
      own.close();
    }
  });
});
