import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { LedgerClient } from "quorumlog";
import { classPathOf, shortLivedJvm } from "#harness/java";
import { retry, stopOwned } from "#harness/processes";
import { compiledProgram } from "#harness/project";
import { ApacheDriver } from "#harness/servers/apache-driver";
import { run } from "../../e2e/support/run.ts";
import { freePort } from "../../support/free-ports.ts";
import { startBookie } from "../support/bookie-process.ts";
import { requireJava } from "../support/java.ts";

const opened = ["java.nio", "jdk.internal.misc", "java.lang", "java.io"].flatMap((name) => [
  "--add-opens",
  `java.base/${name}=ALL-UNNAMED`,
]);
const storages = ["storage.ldb.DbLedgerStorage", "SortedLedgerStorage", "SortedLedgerStorage"];

describe("interop: replacing Apache's bookies with ours @slow", function () {
  this.timeout(900_000);
  const data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-replacement-"));
  const children = [];
  let apache: ApacheDriver;
  let zkServers = "";
  const uri = () => `zk+hierarchical://${zkServers}/ledgers`;

  async function configure(name, settings) {
    const [conf, port] = [path.join(data, `${name}.conf`), await freePort()];
    const lines = [
      ...[
        `metadataServiceUri=${uri()}`,
        "advertisedAddress=127.0.0.1",
        `bookiePort=${port}`,
        "zkTimeout=6000",
      ],
      ...[`journalDirectories=${data}/${name}/journal`, `ledgerDirectories=${data}/${name}/ledgers`],
      ...["openLedgerRereplicationGracePeriod=5000", ...settings],
    ];
    fs.writeFileSync(conf, `${lines.join("\n")}\n`);
    return { conf, id: `127.0.0.1:${port}` };
  }

  async function bkshell(...args) {
    const words = [compiledProgram("dlog"), "bkshell", "-conf", path.join(data, "shell.conf"), ...args];
    const { code, stdout, stderr } = await run(process.execPath, words, { timeoutMs: 200_000 });
    expect(code, `${args.join(" ")}: ${stderr}`).to.equal(0);
    return stdout.toString();
  }

  async function startApache({ conf, id }, mode = "-rw") {
    const main = ["-cp", await classPathOf("test/interop/bookkeeper"), "org.apache.bookkeeper.server.Main"];
    const memory = ["-Xmx256m", "-XX:MaxDirectMemorySize=256m"];
    const child = spawn("java", [...memory, ...shortLivedJvm, ...opened, ...main, "--conf", conf], {
      stdio: "ignore",
    });
    children.push(child);
    await retry(`${id} did not register`, async () =>
      expect(await bkshell("listbookies", mode)).to.contain(id),
    );
    return child;
  }

  requireJava("test/interop/bookkeeper");
  after(async () => {
    await Promise.all([apache?.stop(), ...children.map(stopOwned)]);
    fs.rmSync(data, { recursive: true, force: true });
  });

  it("keeps every entry, while Apache's client goes on writing", async () => {
    apache = await ApacheDriver.start();
    const port = await freePort();
    await apache.run("zookeeper", data, port);
    zkServers = `127.0.0.1:${port}`;
    await configure("shell", []);
    await bkshell("initnewcluster");
    const theirs = [];
    for (const [at, storage] of storages.entries()) {
      const settings = [`ledgerStorageClass=org.apache.bookkeeper.bookie.${storage}`, "allowLoopback=true"];
      const bookie = await configure(`apache-${at}`, [
        ...settings,
        "diskUsageThreshold=0.99",
        "diskUsageWarnThreshold=0.98",
      ]);
      theirs.push({ ...bookie, child: await startApache(bookie) });
    }
    await using client = new LedgerClient({ zkServers });
    // Each entry of this ledger has one copy, so it survives only if the bookies are removed while they run.
    const single = await client.create({ writeQuorumSize: 1, ackQuorumSize: 1, password: "secret" });
    for (let n = 0; n < 30; n++) await single.append(`${n}`);
    await single.close();
    const busy = await apache.run<string>("create-ledger", "busy", uri(), "CRC32C");
    let [appended, isWriting] = [0, true];
    const writing = (async () => {
      for (; isWriting; appended += 5)
        await Promise.all([apache.run("append", "busy", appended, 5, 10), pause(100)]);
    })();
    writing.catch(() => undefined);

    for (const [at, old] of theirs.entries()) {
      children.push(await startBookie((await configure(`ours-${at}`, [`bookieId=ours-${at}`])).conf));
      const isReplicated = async () => expect(await bkshell("listunderreplicated", "-json")).to.equal("");
      await retry("ledgers lack copies", isReplicated);
      await stopOwned(old.child);
      fs.appendFileSync(old.conf, "forceReadOnlyBookie=true\n");
      const readOnly = await startApache(old, "-ro");
      await bkshell("decommissionbookie", "-bookieid", old.id);
      await stopOwned(readOnly);
    }

    isWriting = false;
    await writing;
    await apache.run("close-ledger", "busy");
    const read = async (id) =>
      (await apache.run<string[]>("read-ledger", uri(), id, "CRC32C", true)).map((one) =>
        Number.parseInt(atob(one), 10),
      );
    const upTo = (count) => Array.from({ length: count }, (_, n) => n);
    expect(await read(single.ledgerId)).to.deep.equal(upTo(30));
    expect(await read(busy)).to.deep.equal(upTo(appended));
    expect(await bkshell("ledgermetadata", "-l", busy)).not.to.contain("127.0.0.1");
  });
});
