import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import { Processes } from "#harness/servers/processes";
import { formatDlsn, LedgerClient, LedgerFault, LogError, StreamClient, StreamFault } from "#prod/index";
import { clientContract } from "../prod/client-contract.suite.ts";
import { projectRoot } from "../support/sources.ts";
import { type TestCluster, testCluster } from "./support/cluster.ts";
import { type SingleServers, singleServers } from "./support/servers.ts";

async function texts(records: AsyncIterable<{ readonly data: Uint8Array }>): Promise<string[]> {
  const all: string[] = [];
  for await (const { data } of records) all.push(new TextDecoder().decode(data));
  return all;
}

const faultOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "no error",
    ({ code, retry }) => `${code} ${retry}`,
  );

describe("e2e: the three clients", () => {
  let root = "";
  let servers: SingleServers;
  let log: TestCluster;
  let streams = 0;

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-clients-"));
    log = await testCluster(1);
    await log.startAll();
    servers = await singleServers(new Processes(root));
    await servers.metadata.start();
    await servers.format();
    await Promise.all([servers.bookie.start(), servers.proxy.start()]);
  });
  after(async () => {
    await log?.dispose();
    await servers?.processes.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  clientContract("LogClient", {
    errorClass: LogError,
    codes: { closed: "cancelled", badArgument: "bad-configuration" },
    suspend: () => log.node("n0").signal("SIGSTOP"),
    resume: () => log.node("n0").signal("SIGCONT"),
    async open() {
      const client = log.client();
      return {
        append: async (data, options) => (await client.append(data, options)).index,
        appendAll: (entries, options) => client.appendAll(entries, options),
        tail: (options) => client.tail(options),
        calls: {
          appendBatch: (options) => client.appendBatch(["x"], options),
          get: (options) => client.get(0, options),
          readIndex: (options) => client.readIndex(options),
          status: (options) => client.status("n0", options),
          members: (options) => client.members(options),
          trim: (options) => client.trim(0, options),
        },
        close: () => client.close(),
      };
    },
  });

  clientContract("LedgerClient", {
    errorClass: LedgerFault,
    codes: { closed: "client-closed", badArgument: "bad-arguments" },
    suspend: () => servers.bookie.signal("SIGSTOP"),
    resume: () => servers.bookie.signal("SIGCONT"),
    async open() {
      const client = new LedgerClient({ zkServers: servers.zkServers });
      const ledger = await client.create({ ensembleSize: 1 });
      const reader = await client.open(ledger.ledgerId, { recover: false });
      return {
        append: (data, options) => ledger.append(data, options),
        appendAll: (entries, options) => ledger.appendAll(entries, options),
        tail: (options) => ledger.tail(options),
        calls: {
          create: (options) => client.create({ ensembleSize: 1, ...options }),
          open: (options) => client.open(ledger.ledgerId, options),
          delete: (options) => client.delete(ledger.ledgerId, options),
          get: (options) => ledger.get(0, options),
          force: (options) => ledger.force(options),
          close: (options) => ledger.close(options),
          update: (options) => reader.update(options),
        },
        close: () => client.close(),
      };
    },
  });

  clientContract("StreamClient", {
    errorClass: StreamFault,
    codes: { closed: "closed", badArgument: "bad-arguments" },
    suspend: () => servers.proxy.signal("SIGSTOP"),
    resume: () => servers.proxy.signal("SIGCONT"),
    async open() {
      const client = new StreamClient({ namespace: servers.namespace });
      const stream = `contract-${streams++}`;
      await client.create(stream);
      return {
        append: async (data, options) => formatDlsn(await client.append(stream, data, options)),
        appendAll: (entries, options) => client.appendAll(stream, entries, options),
        tail: (options) => client.tail(stream, options),
        calls: {
          create: (options) => client.create(stream, options),
          list: (options) => client.list(options),
          truncate: (options) => client.truncate(stream, "9:0:0", options),
          delete: (options) => client.delete(stream, options),
        },
        close: () => client.close(),
      };
    },
  });

  it("distinguishes a read that timed out from a change that may have happened", async () => {
    await using ledgers = new LedgerClient({ zkServers: servers.zkServers });
    await using client = new StreamClient({ namespace: servers.namespace });
    const { ledgerId } = await ledgers.create({ ensembleSize: 1 });
    await client.create("slow");
    const timeoutMs = 100;
    servers.metadata.signal("SIGSTOP");
    const faults = await Promise.all(
      [
        client.list({ timeoutMs }),
        client.tail("slow", { follow: false, timeoutMs }).next(),
        ledgers.open(ledgerId, { recover: false, timeoutMs }),
        client.delete("slow", { timeoutMs }),
        ledgers.delete(ledgerId, { timeoutMs }),
      ].map(faultOf),
    );
    servers.metadata.signal("SIGCONT");
    const read = "timeout later";
    expect(faults).to.deep.equal([read, read, read, "outcome-unknown unknown", "timeout unknown"]);
  });

  it("prints no warning for many tails of one ledger or stream", async () => {
    await using ledgers = new LedgerClient({ zkServers: servers.zkServers });
    await using client = new StreamClient({ namespace: servers.namespace });
    const ledger = await ledgers.create({ ensembleSize: 1 });
    await client.create("popular");
    const warnings: string[] = [];
    const collect = ({ message }: Error): void => void warnings.push(message);
    process.on("warning", collect);
    try {
      const tails = Array.from({ length: 30 }, () => [ledger.tail(), client.tail("popular")]).flat();
      const firsts = Promise.all(tails.map((tail) => tail.next()));
      // Requests of a session are answered in order, so these follow those of the tails.
      await Promise.all([ledgers.open(ledger.ledgerId, { recover: false }), client.list()]);
      await Promise.all([ledger.append("one"), client.append("popular", "one")]);
      await firsts;
      await Promise.all(tails.map((tail) => tail.return()));
    } finally {
      process.off("warning", collect);
    }
    expect(warnings).to.deep.equal([]);
  });

  describe("StreamClient", () => {
    let client: StreamClient;
    beforeEach(() => {
      client = new StreamClient({ namespace: servers.namespace });
    });
    afterEach(() => client.close());

    it("lists nested streams by their full names, and deletes each separately", async () => {
      for (const name of ["n", "n/a", "n/b/c"]) await client.create(name);
      await client.append("n/a", "x");
      const listed = async () => (await client.list()).filter((name) => /^n\b/.test(name));
      expect(await listed()).to.deep.equal(["n", "n/a", "n/b/c"]);
      expect([await client.delete("n"), await client.delete("n/b")]).to.deep.equal([true, false]);
      expect(await listed()).to.deep.equal(["n/a", "n/b/c"]);
      expect(await texts(client.tail("n/a", { follow: false }))).to.deep.equal(["x"]);
      expect([await client.delete("n/a"), await client.delete("n/b/c")]).to.deep.equal([true, true]);
      expect(await listed()).to.deep.equal([]);
      expect(await faultOf(client.tail("n/a", { follow: false }).next())).to.equal("no-such-stream never");
    });

    it("withdraws records that were not sent, and admits those that waited for their space", async () => {
      await client.create("withdrawn");
      const stop = new AbortController();
      const large = new Uint8Array(1_000_000);
      const filling = Array.from({ length: 70 }, () =>
        faultOf(client.append("withdrawn", large, { signal: stop.signal })),
      );
      const waiting = ["a", "b"].map((data) => client.append("withdrawn", data));
      stop.abort();
      expect(new Set(await Promise.all(filling))).to.deep.equal(new Set(["cancelled never"]));
      await Promise.all(waiting);
      expect(await texts(client.tail("withdrawn", { follow: false }))).to.deep.equal(["a", "b"]);
    });

    it("ends a cancelled read quietly, and rejects an unknown option", async () => {
      await client.create("released");
      await client.append("released", "x");
      expect(await texts(client.read("released", { signal: AbortSignal.abort() }))).to.deep.equal([]);
      for (const name of ["form", "afterDlsn", "label"])
        expect(await faultOf(client.read("released", { [name]: 1 }).next()), name).to.equal(
          "bad-arguments never",
        );
      expect(await faultOf(client.append("released", "y", { txId: 1n } as never))).to.equal(
        "bad-arguments never",
      );
    });

    it("says why an append waits: its namespace is missing, or its bookies are down", async () => {
      const messageOf = (call: Promise<unknown>) => call.then(String, ({ message }) => message);
      await using lost = new StreamClient({
        namespace: `${servers.namespace.replace(/(:\d+)\/.*/, "$1")}/missing`,
      });
      expect(await messageOf(lost.append("s", "x", { timeoutMs: 2_000 }))).to.match(
        /waiting for a write proxy of stream s: .*no bookkeeper is bound to \S+missing: see quorumlog namespace create/,
      );
      await client.create("stranded");
      await client.append("stranded", "x");
      await servers.bookie.stop("SIGKILL");
      const message = await messageOf(client.append("stranded", "y", { timeoutMs: 2_000 }));
      const command = [
        `${projectRoot}/dist/cli/quorumlog.js`,
        "stream",
        "append",
        "stranded",
        "z",
        "--timeout",
        "1500",
      ];
      const { stderr } = await promisify(execFile)(process.execPath, [
        ...command,
        "--namespace",
        servers.namespace,
      ]).catch((error) => error);
      await servers.bookie.start();
      expect(stderr).to.match(/A read fails too: .*127\.0\.0\.1:\d+/);
      expect(message).to.match(/waiting for a write proxy of stream stranded: .*bookie/);
    });

    it("truncates completed segments only, and returns how far it got", async () => {
      await client.create("truncated");
      await client.append("truncated", "a");
      const second = await client.append("truncated", "b");
      expect(formatDlsn(await client.truncate("truncated", second))).to.equal("1:0:0");
      // A proxy that stops completes its segments.
      await servers.proxy.stop("SIGTERM");
      expect(await client.truncate("truncated", formatDlsn(second))).to.deep.equal(second);
      expect(await texts(client.tail("truncated", { follow: false }))).to.deep.equal(["b"]);
      await servers.proxy.start();
    });
  });
});
