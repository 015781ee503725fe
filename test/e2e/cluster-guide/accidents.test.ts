import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { hangMsMax } from "#harness/processes";
import { LedgerClient } from "#prod/index";
import { freePorts } from "../../support/free-ports.ts";
import { projectRoot } from "../../support/sources.ts";

const dlog = path.join(projectRoot, "dist/cli/dlog.js");
const quorumlog = path.join(projectRoot, "dist/cli/quorumlog.js");

describe("e2e: accidents around a bookie", () => {
  const running = new Map<string, ChildProcess>();
  let home: string;
  let zkServers: string;
  let httpPort: number;

  const start = (name: string, ...args: string[]): Promise<void> => {
    const child = spawn(process.execPath, [dlog, ...args], { stdio: ["ignore", "ignore", "ignore", "ipc"] });
    running.set(name, child);
    return new Promise((resolve, reject) => {
      child.on("message", ({ type }: { type: string }) => type === "started" && resolve());
      child.once("exit", (code) => reject(new Error(`${name} exited with code ${code}`)));
    });
  };
  const kill = async (name: string): Promise<void> => {
    const child = running.get(name);
    if (child?.exitCode === null && child.signalCode === null && child.kill("SIGKILL"))
      await once(child, "exit");
  };
  const startMetadata = (): Promise<void> => start("metadata", "zookeeper", `${home}/zoo.cfg`);
  const startBookie = (): Promise<void> => start("bookie", "bookie", "--conf", `${home}/bookie.conf`);
  const bkshell = (...args: string[]): Promise<string> =>
    new Promise((resolve, reject) => {
      const all = [dlog, "bkshell", "-conf", `${home}/bookie.conf`, ...args];
      execFile(process.execPath, all, (error, stdout) => (error === null ? resolve(stdout) : reject(error)));
    });
  const untilPage = async (name: string, pattern: RegExp): Promise<void> => {
    let text = "";
    for (const late = Date.now() + hangMsMax; Date.now() < late && !pattern.test(text); await pause(100))
      text = await (await fetch(`http://127.0.0.1:${httpPort}/${name}`)).text();
    expect(text).to.match(pattern);
  };
  const withClient = async <T>(work: (client: LedgerClient) => Promise<T>): Promise<T> => {
    const client = new LedgerClient({ zkServers, ledgersRoot: "/ledgers" });
    try {
      return await work(client);
    } finally {
      await client.close();
    }
  };
  const write = (text: string): Promise<bigint> =>
    withClient(async (client) => {
      const ledger = await client.create({ ensembleSize: 1 });
      await ledger.append(text);
      await ledger.close();
      return ledger.ledgerId;
    });
  const failure = (work: Promise<unknown>): Promise<string> =>
    work.then(
      () => "none",
      ({ code }) => code,
    );

  let bookie: string;
  before(async () => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-accidents-"));
    const [zkPort, port, http] = await freePorts(3);
    [zkServers, bookie, httpPort] = [`127.0.0.1:${zkPort}`, `127.0.0.1:${port}`, http];
    fs.writeFileSync(`${home}/zoo.cfg`, `dataDir=${home}/metadata\nclientPort=${zkPort}\ntickTime=500\n`);
    const lines = [
      ...[`zkServers=${zkServers}`, "zkTimeout=3000", `bookiePort=${port}`, "advertisedAddress=127.0.0.1"],
      ...[`journalDirectory=${home}/journal`, `ledgerDirectories=${home}/ledgers`],
      ...[`codahaleStatsHttpPort=${http}`, "gcWaitTime=200"],
    ];
    fs.writeFileSync(`${home}/bookie.conf`, lines.join("\n"));
    await startMetadata();
    await bkshell("metaformat", "-n", "-f");
    await startBookie();
  });
  after(async () => {
    await Promise.all([...running.keys()].map(kill));
    fs.rmSync(home, { recursive: true, force: true });
  });

  it("keeps the ledgers that restored metadata does not know, until an operator releases them", async () => {
    await write("before the backup");
    await kill("metadata");
    fs.cpSync(`${home}/metadata`, `${home}/backup`, {
      recursive: true,
      filter: (name) => !name.endsWith(".lock"),
    });
    await startMetadata();
    await untilPage("readyz", /"ready":true/);
    const orphan = await write("after the backup");
    await kill("metadata");
    fs.rmSync(`${home}/metadata`, { recursive: true });
    fs.renameSync(`${home}/backup`, `${home}/metadata`);
    await startMetadata();
    await untilPage("readyz", /restored to an earlier state.*acceptrestore/);

    await kill("bookie");
    await startBookie();
    await untilPage("metrics", /^quorumlog_bookie_metadata_mismatch 1$/m);
    expect(await failure(write("too early"))).to.equal("not-enough-bookies");
    const report = JSON.parse(await bkshell("acceptrestore", "-json"));
    expect(report).to.deep.equal({ bookie, orphanCount: 1, orphans: [String(orphan)], reused: [] });

    await bkshell("acceptrestore", "-orphans", "keep");
    await untilPage("readyz", /"ready":true/);
    expect((await write("after the restore")) > orphan).to.equal(true);
    const kept = JSON.parse(await bkshell("readledger", "-l", String(orphan), "-b", bookie, "-json"));
    expect(kept.data).to.equal("after the backup");

    await bkshell("acceptrestore", "-orphans", "delete");
    await untilPage("metrics", /^quorumlog_bookie_ledgers 2$/m);
  });

  it("acknowledges nothing once its ledger directory is deleted, even though the journal remains", () =>
    withClient(async (client) => {
      const ledger = await client.create({ ensembleSize: 1 });
      await ledger.append("before");
      fs.rmSync(`${home}/ledgers`, { recursive: true });
      await untilPage("readyz", /"ready":false.*ledgers/);
      const outcome = await Promise.race([failure(ledger.append("after")), pause(2_000, "unanswered")]);
      expect(outcome).to.not.equal("none");
      expect(await bkshell("listbookies", "-a")).to.equal("");
    }));

  it("refuses a fenced writer on an erased bookie that is newer than the restored metadata", async () => {
    const erase = (...names: string[]): void => {
      for (const name of names) fs.rmSync(`${home}/${name}`, { recursive: true, force: true });
    };
    await Promise.all([kill("bookie"), kill("metadata")]);
    erase("metadata", "journal", "ledgers");
    await startMetadata();
    await bkshell("metaformat", "-n", "-f");
    execFileSync(process.execPath, [
      quorumlog,
      "backup",
      "--data",
      `${home}/metadata`,
      "--to",
      `${home}/early`,
    ]);
    await startBookie();
    await withClient(async (client) => {
      const writer = await client.create({ ensembleSize: 1 });
      await writer.append("before");
      await withClient((other) => other.open(writer.ledgerId));
      await Promise.all([kill("bookie"), kill("metadata")]);
      erase("metadata", "journal", "ledgers");
      execFileSync(process.execPath, [
        quorumlog,
        "restore",
        "--from",
        `${home}/early`,
        "--data",
        `${home}/metadata`,
      ]);
      await startMetadata();
      await startBookie();
      await untilPage("readyz", /"ready":true/);
      expect(await failure(writer.append("after"))).to.equal("ledger-fenced");
    });
  });
});
