import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { StreamClient } from "quorumlog";
import { ApacheDriver, type ApacheRecord } from "#harness/servers/apache-driver";
import { commandsOf } from "../../e2e/support/documents.ts";
import { run } from "../../e2e/support/run.ts";
import { freePort, freePortRange } from "../../support/free-ports.ts";
import { projectRoot } from "../../support/sources.ts";
import { requireJava } from "../support/java.ts";
import { sharesLedgers } from "./shared-ledgers.ts";

describe("interop: our clients and proxies on Apache's servers", () => {
  const data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-apache-servers-"));
  let apache: ApacheDriver;
  let servers = "";

  requireJava("test/interop/bookkeeper");
  before(async () => {
    apache = await ApacheDriver.start();
    const port = await freePortRange(4);
    await apache.run("servers", data, port);
    servers = `127.0.0.1:${port}`;
  });
  after(async () => {
    await apache?.stop();
    fs.rmSync(data, { recursive: true, force: true });
  });

  describe("ledgers", () => sharesLedgers(() => ({ apache, servers, ledgersRoot: "/ledgers" })));

  describe("streams, by the commands of docs/operate/migrate.md", () => {
    const commands = commandsOf("docs/operate/migrate.md").map(({ text }) => text);
    const old = (): string => `distributedlog://${servers}/old`;
    const isolated = { DLOG_PID_DIR: data, DLOG_LOG_DIR: data, WP_STATS_PORT: "0", WP_SERVICE_PORT: "" };
    /** The document's command that contains a word, on this test's servers. */
    const shown = (word: string): string =>
      (commands.find((text) => text.includes(word)) ?? `no command with ${word}`)
        .replaceAll("distributedlog://127.0.0.1:2181/messaging/distributedlog/mynamespace", old())
        .replaceAll("zk1:2181,zk2:2181,zk3:2181", servers);
    const type = async (command: string): Promise<string> => {
      const options = { cwd: projectRoot, env: isolated, timeoutMs: 60_000 };
      const { code, stdout, stderr } = await run("bash", ["-c", command], options);
      expect(code, `${command}\n${stdout}${stderr}`).to.equal(0);
      return stdout.toString();
    };
    const numbers = (count: number): readonly string[] => Array.from({ length: count }, (_, n) => `${n + 1}`);

    before(async () => {
      isolated.WP_SERVICE_PORT = `${await freePort()}`;
    });
    after(() => type("bin/dlog-daemon.sh stop writeproxy"));

    it("binds a namespace, starts a write proxy and moves a stream there, where Apache's library reads it", async () => {
      const bind = shown("admin bind");
      const namespace = /distributedlog:\S+/.exec(bind)?.[0] ?? "";
      await type(bind);
      await type(bind.replace(namespace, old()));
      await apache.run("stream-writer", "w", old(), "orders", "periodicFlushFrequencyMilliSeconds=5");
      await apache.run("write", "w", 1, 100, 0);
      await type(shown("start writeproxy"));

      const copy = spawn("bash", ["-c", `exec ${shown("move-streams")}`], { cwd: projectRoot });
      const until = async (count: number): Promise<void> => {
        for await (const output of copy.stdout) if (`${output}`.includes(`orders: ${count} records`)) return;
        throw new Error("the copy ended");
      };
      await until(100);
      copy.kill("SIGINT");

      await using client = new StreamClient({ namespace });
      await client.append("orders", "101", { txid: 101n });
      const read: string[] = [];
      for await (const { data: record, txid } of client.read("orders")) {
        expect(new TextDecoder().decode(record)).to.equal(`${txid}`);
        if (read.push(`${txid}`) === 101) break;
      }
      expect(read).to.deep.equal(numbers(101));
      await apache.run("stream-reader", "r", namespace, "orders");
      const there = await apache.run<readonly ApacheRecord[]>("read", "r", 101);
      expect(there.map(({ txid }) => txid)).to.deep.equal(numbers(101));
    });

    it("leaves completed segments when its write proxy stops, which Apache's library reads and continues", async () => {
      const namespace = /distributedlog:\S+/.exec(shown("admin bind"))?.[0] ?? "";
      await type("bin/dlog-daemon.sh stop writeproxy");
      const { segments } = JSON.parse(await type(`bin/dlog tool show -u ${namespace} -s orders --json`));
      expect(segments).to.have.length(1);
      expect(segments[0]).to.deep.include({ isCompleted: true, records: 101 });
      await apache.run("stream-writer", "w2", namespace, "orders", "periodicFlushFrequencyMilliSeconds=5");
      await apache.run("write", "w2", 102, 9, 0);
      await apache.run("close-writer", "w2");
      await apache.run("stream-reader", "r2", namespace, "orders");
      const there = await apache.run<readonly ApacheRecord[]>("read", "r2", 110);
      expect(there.map(({ txid }) => txid)).to.deep.equal(numbers(110));
      await using client = new StreamClient({ namespace });
      const read: string[] = [];
      for await (const { txid } of client.read("orders")) if (read.push(`${txid}`) === 110) break;
      expect(read).to.deep.equal(numbers(110));
    });
  });
});
