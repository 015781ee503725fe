import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect } from "chai";
import { LogClient } from "#prod/clients/log/log-client";
import { withBackup } from "#prod/maintenance/backup/directory";
import { backUpLog } from "#prod/maintenance/backup/log-backup";
import { restoreLog } from "#prod/maintenance/backup/log-restore";
import { makeBackup } from "#prod/maintenance/copy-log/backup";
import { lockDirectory } from "#prod/platform/ports/lock";
import { promisedTask } from "#prod/platform/process/promised";
import { findLog } from "#prod/runtime/data-directory/find-log";
import { makeLogger } from "#prod/runtime/logging/logging";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { BrokerServer } from "#prod/servers/broker/broker-server";
import { freePort } from "../../../support/free-ports.ts";
import { writeOldMaster } from "../../../support/old-master-files.ts";
import { OneNode } from "../../support/one-node.ts";

const proceed = () => undefined;
const interrupt = (step: string) => {
  if (step === "copied") throw new Error("interrupted");
};
const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => "none",
    ({ code, message }) => code ?? message,
  );

describe("the backup of a log @slow", function () {
  this.timeout(30_000);
  let root: string;
  let node: OneNode;
  let client: LogClient;
  const at = (name: string) => path.join(root, name);
  const verify = (name: string) =>
    withBackup(at(name), proceed, (backup) => promisedTask(backup.verifyAll()));
  const start = async (name: string) => {
    node = await OneNode.start({
      storePathRootDir: at(name),
      segmentBytes: "262144",
      reserveBytes: "131072",
      uncommittedBytesMax: "65536",
    });
    client = new LogClient({ peers: `n0-127.0.0.1:${node.port}` });
  };
  const stop = async () => {
    await client.close();
    await node.stop();
  };
  const contents = async () => {
    const found = [];
    for await (const { index, data } of client.tail({ follow: false })) found.push([index, data.length]);
    return found;
  };

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-backup-"));
    await start("data");
    for (let n = 0; n < 10; n++) await client.append("x".repeat(50_000));
  });

  after(async () => {
    await stop();
    fs.rmSync(root, { recursive: true });
  });

  it("is not replaced while it is read", async () => {
    await backUpLog(at("data"), at("in-use"), proceed);
    const refusal = await withBackup(at("in-use"), proceed, () =>
      backUpLog(at("data"), at("in-use"), proceed).catch(({ message }) => message),
    );
    expect(refusal).to.include("in use");
    expect((await backUpLog(at("data"), at("in-use"), proceed)).generation).to.equal(2);
  });

  it("is refused until it is complete, and survives an interrupted successor", async () => {
    expect(await failureOf(backUpLog(at("data"), at("backup"), interrupt))).to.equal("interrupted");
    expect(await failureOf(verify("backup"))).to.equal("incomplete-backup");
    await backUpLog(at("data"), at("backup"), proceed);
    await makeBackup(at("data"), at("stale"));
    await client.append("second");
    expect(await failureOf(backUpLog(at("data"), at("backup"), interrupt))).to.equal("interrupted");
    await verify("backup");
    expect((await backUpLog(at("data"), at("backup"), proceed)).copiedBytes).to.be.within(50, 500);
  });

  it("is refused with a clear error while a running node is still creating its log", async () => {
    await makeBackup(at("data"), at("starting"));
    const { root: held, name } = findLog(at("starting"));
    fs.rmSync(path.join(held, name, "meta"));
    const lock = await lockDirectory(held);
    const failure = await failureOf(makeBackup(at("starting"), at("too-early")));
    await lock.release();
    expect(failure).to.equal("bad-configuration");
  });

  it("is not replaced by an older log, and not written among other files", async () => {
    expect(await failureOf(backUpLog(at("stale"), at("backup"), proceed, { allowStale: true }))).to.equal(
      "wrong-backup",
    );
    expect(await failureOf(backUpLog(at("data"), root, proceed))).to.equal("wrong-backup");
  });

  it("names dataLogDir if a directory has no log", async () => {
    fs.mkdirSync(at("data-dir"));
    expect(await backUpLog(at("data-dir"), at("unused"), proceed).catch(String)).to.contain("dataLogDir");
  });

  it("is refused if any file is changed, truncated or missing", async () => {
    const names = fs
      .readdirSync(at("backup/files"))
      .filter((name) => !name.endsWith(".progress") && fs.statSync(at(`backup/files/${name}`)).size > 0)
      .map((name) => `files/${name}`);
    expect(names).to.have.length(4);
    for (const name of [...names, "backup.json"]) {
      const file = at(`backup/${name}`);
      const bytes = fs.readFileSync(file);
      const flips = [0, 3, 5, 9, bytes.length >> 1, bytes.length - 4].map((offset) =>
        bytes.with(offset, bytes[offset] ^ 1),
      );
      for (const changed of [...flips, bytes.subarray(0, -2), Buffer.alloc(bytes.length)]) {
        fs.writeFileSync(file, changed);
        expect(await failureOf(verify("backup")), name).to.equal("corrupt-backup");
      }
      fs.rmSync(file);
      expect(await failureOf(verify("backup"))).to.be.oneOf(["corrupt-backup", "incomplete-backup"]);
      fs.writeFileSync(file, bytes);
    }
  });

  it("is not erased by the next backup while its manifest is missing", async () => {
    fs.renameSync(at("backup/backup.json"), at("manifest"));
    expect(await failureOf(backUpLog(at("data"), at("backup"), proceed))).to.equal("corrupt-backup");
    fs.renameSync(at("manifest"), at("backup/backup.json"));
    await verify("backup");
  });

  it("is restored neither from a file, nor into a backup or a metadata server's directory", async () => {
    expect(await failureOf(verify("backup/backup.json"))).to.equal("wrong-backup");
    fs.mkdirSync(at("zk"));
    fs.writeFileSync(at("zk/myid"), "1");
    for (const target of ["backup", "zk"]) {
      const restored = withBackup(at("backup"), proceed, (backup) =>
        restoreLog(backup, at(target), undefined),
      );
      expect(await failureOf(restored)).to.equal("wrong-directory");
    }
  });

  it("copies a corrupt file again", async () => {
    const name = fs.readdirSync(at("backup/files")).find((one) => one.endsWith(".log"));
    fs.truncateSync(at(`backup/files/${name}`), 100);
    await backUpLog(at("data"), at("backup"), proceed);
    await withBackup(at("backup"), proceed, (newest) => promisedTask(newest.verify()));
    expect(await verify("backup").catch(String)).to.contain(
      "Corrupt generations: 1, 2. Intact generations: 3",
    );
  });

  it("includes the files that a broker has imported, and is not ignored by another kind of server", async () => {
    const startBroker = async (name: string) => {
      const lines = [
        `storePathRootDir=${at(name)}`,
        `listenPort=${await freePort()}`,
        `namesrvAddr=127.0.0.1:${await freePort()}`,
        `dLegerPeers=n0-127.0.0.1:${await freePort()}`,
      ];
      fs.writeFileSync(
        at("broker.conf"),
        [
          ...lines,
          "dLegerSelfId=n0",
          "brokerName=b",
          "fileReservedTime=87600",
          "vipChannelEnabled=false",
          "drainSeconds=0",
        ].join("\n"),
      );
      const server = await BrokerServer.open(loadBrokerSettings(at("broker.conf")), makeLogger("silent", 2));
      await server.start();
      while (!server.service.broker.isLeaderReady) await new Promise((resolve) => setTimeout(resolve, 20));
      return server;
    };
    writeOldMaster(at("broker"));
    const source = await startBroker("broker");
    await backUpLog(at("broker"), at("broker-backup"), proceed).finally(() => source.stop());
    await withBackup(at("broker-backup"), proceed, (backup) =>
      restoreLog(backup, at("new-broker"), undefined),
    );
    const restored = await startBroker("new-broker");
    await restored.stop();
    fs.renameSync(at("new-broker/quorumlog/log"), at("new-broker/quorumlog/metadata"));
    expect(await startBroker("new-broker").catch(String), "beside a metadata server's log").to.contain(
      "log of another kind of server",
    );
    const { topics, clientOffsets } = restored.service.state;
    expect([...topics.keys()]).to.include("Orders");
    const queue = restored.service.state.queue("Orders", 0);
    expect(clientOffsets.toQueue(queue, queue.end + 30), "the offset of a lost message").to.equal(queue.end);
    const file = `commitlog/${fs.readdirSync(at("broker/commitlog"))[0]}`;
    expect(fs.readFileSync(at(`new-broker/${file}`)).equals(fs.readFileSync(at(`broker/${file}`)))).to.equal(
      true,
    );
  });

  it("restores a trimmed log, and keeps a node from starting until then", async () => {
    // The first trim takes the snapshot that the second one uses.
    for (const text of ["third", "fourth"]) {
      const { index } = await client.append(text);
      await client.append(text);
      await backUpLog(at("data"), at("backup"), proceed);
      await client.trim(index);
    }
    // The node trims its files in the background.
    while ((await backUpLog(at("data"), at("backup"), proceed)).contents.first === 0)
      await client.append("more");
    const expected = await contents();
    const restore = (progress) =>
      withBackup(at("backup"), progress, (backup) => restoreLog(backup, at("new"), undefined));
    expect(await failureOf(restore(interrupt))).to.equal("interrupted");
    expect(await failureOf(start("new"))).to.equal("wrong-directory");
    await restore(proceed);
    expect(await failureOf(restore(proceed))).to.equal("not-empty");
    await stop();
    await start("new");
    expect(await contents()).to.deep.equal(expected);
    expect(await failureOf(backUpLog(at("new"), at("backup"), proceed))).to.equal("wrong-backup");
  });
});
