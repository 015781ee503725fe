import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { withBackup } from "#prod/maintenance/backup/directory";
import { backUpLog } from "#prod/maintenance/backup/log-backup";
import { restoreLog } from "#prod/maintenance/backup/log-restore";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { makeLogger } from "#prod/runtime/logging/logging";
import { loadConfig } from "#prod/servers/log/config";
import { QuorumServer } from "#prod/servers/log/server";
import { freePort } from "../../../support/free-ports.ts";

const ids = ["n0", "n1", "n2"];
const proceed = () => undefined;

for (const usesTls of [false, true])
  describe(`a restored node ${usesTls ? "with" : "without"} TLS @slow`, function () {
    this.timeout(60_000);
    let root: string;
    let latest: QuorumServer;
    const ports: number[] = [];
    const running = new Map<string, QuorumServer>();
    const at = (name: string) => path.join(root, name);
    const statusOf = (name: string) => [...running.get(name).node.groups.values()][0].status();
    const until = async (condition: () => boolean) => {
      while (!condition()) await pause(10);
    };
    /** @param name the directory, which ends in the node's id. @returns why the node did not start. */
    const start = async (name: string): Promise<string | undefined> => {
      const id = name.slice(-2);
      const flags = {
        dLegerGroup: "default",
        dLegerPeers: ids.map((one, n) => `${one}-127.0.0.1:${ports[n]}`).join(";"),
        dLegerSelfId: id,
        httpPort: String(await freePort()),
        storePathRootDir: at(name),
        ...{ segmentBytes: "262144", reserveBytes: "131072", uncommittedBytesMax: "65536" },
        ...(usesTls && { tlsCa: at("ca.pem"), tlsCert: at(`${id}.pem`), tlsKey: at(`${id}-key.pem`) }),
      };
      const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2));
      latest = server;
      return await server.start().then(() => void running.set(name, server), String);
    };
    const stop = async (name: string) => {
      await running.get(name).stop();
      running.delete(name);
    };
    const stopAll = () => Promise.all([...running.keys()].map(stop));
    const restore = (name: string) =>
      withBackup(at("backup"), proceed, (backup) => restoreLog(backup, at(name), name.slice(-2)));
    const hasLeader = (name: string) => statusOf(name).role === "leader";

    before(async () => {
      root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-rival-"));
      for (const _ of ids) ports.push(await freePort());
      const peers = ids.map((node) => ({ node, address: "127.0.0.1:1" }));
      makeCredentials({ directory: root, peers, clients: [], hosts: [], days: 1, renew: false });
      await Promise.all(ids.map(start));
      await until(() => ids.every((id) => statusOf(id).commitIndex >= 0));
      await backUpLog(at("n0"), at("backup"), proceed);
    });

    after(async () => {
      await stopAll();
      fs.rmSync(root, { recursive: true });
    });

    it("does not start beside a surviving majority", async () => {
      await stop("n0");
      await until(() => ["n1", "n2"].some(hasLeader));
      await restore("restored-n0");
      expect(await start("restored-n0")).to.match(/n[12] at .* already leads group default/);
    });

    it("starts beside a survivor that has no majority", async () => {
      await stop("n1");
      await until(() => !hasLeader("n2"));
      expect(await start("restored-n0")).to.equal(undefined);
    });

    it("keeps a former member that returns from completing a majority", async () => {
      await start("n1");
      await until(() => statusOf("n1").standing === "failed");
      expect(statusOf("n1").reason).to.contain("n0 serves group default in another cluster");
      expect(statusOf("restored-n0").readOnly).to.equal(false);
      await stop("n1");
    });

    it("stops accepting appends once a former majority that ignores it has returned", async () => {
      // Like a member that runs 0.4.
      [...running.get("restored-n0").node.groups.values()][0].claims.heard = (_, refusal) => refusal;
      await start("n1");
      await until(() => statusOf("restored-n0").readOnly);
      await stopAll();
    });

    it("waits for a silent peer, and does not serve meanwhile", async () => {
      const connections: net.Socket[] = [];
      const silent = net.createServer((socket) => void connections.push(socket.on("error", proceed)));
      silent.listen(ports[2], "127.0.0.1");
      const started = start("restored-n0");
      expect(await Promise.race([started, pause(5_000, "waiting")])).to.equal("waiting");
      await until(() => [...latest.node.groups.values()][0]?.status().readOnly);
      silent.close();
      for (const socket of connections) socket.destroy();
      expect(await started).to.equal(undefined);
      expect(statusOf("restored-n0").readOnly).to.equal(false);
    });

    it("does not start beside another restored node, also if both start together", async () => {
      await restore("restored-n1");
      expect(await start("restored-n1")).to.contain("n0 at");
      await stopAll();
      await Promise.all(["restored-n0", "restored-n1"].map(start));
      expect(running.size).to.be.at.most(1);
      await stopAll();
    });

    it("restarts beside an empty node", async () => {
      for (const name of ["empty-n1", "restored-n0"]) expect(await start(name)).to.equal(undefined);
      await until(() => statusOf("empty-n1").voters.length === 2);
    });
  });
