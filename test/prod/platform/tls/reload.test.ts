import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { optionsOf, readAccess } from "#prod/clients/common/cluster-access";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { latest } from "#prod/platform/process/watched-files";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { createHttpsServer } from "#prod/platform/tls/https-server";
import { makeLoginFiles } from "#prod/platform/tls/login-files";
import { TlsAcceptor } from "#prod/platform/tls/tls-acceptor";
import { contextOf } from "#prod/platform/tls/tls-context";
import { Authority, save } from "../../support/authority.ts";
import { SecureCluster } from "../../support/secure-cluster.ts";

describe("reloading certificates and accounts @slow", () => {
  let cluster: SecureCluster;
  const cleanups: (() => unknown)[] = [];
  beforeEach(() => {
    cluster = new SecureCluster();
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup();
    await cluster.stop();
  });
  const logged = (text: string, count: number) =>
    retry(text, async () => expect(cluster.log.filter((line) => line.includes(text))).length.at.least(count));

  async function listen(server: net.Server): Promise<number> {
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanups.push(() => server.close());
    return server.address().port;
  }
  function serve(material): Promise<number> {
    const secured = (socket) => socket.on("error", () => undefined).pipe(socket);
    const acceptor = new TlsAcceptor(material, { secured, failed: () => undefined });
    cleanups.push(() => acceptor.close());
    return listen(net.createServer((socket) => acceptor.accept(socket)));
  }
  async function connect(material, port: number) {
    const socket = contextOf(material).connect({ host: "127.0.0.1", port });
    cleanups.push(() => socket.destroy());
    socket.write("hello\r\n");
    await once(socket, "data");
    return socket.on("error", () => undefined);
  }

  it("does not take a TCP probe for a failed handshake, and keeps secured connections half open", async () => {
    const authority = new Authority();
    const { certificate, key } = authority.node("n0");
    const material = { ca: authority.certificate, cert: certificate, key };
    const events: unknown[] = [];
    const acceptor = new TlsAcceptor(material, {
      secured: (socket) => events.push(socket.on("error", () => undefined).pipe(socket).allowHalfOpen),
      failed: (why) => events.push(why),
    });
    const port = await listen(net.createServer({ allowHalfOpen: true }, (socket) => acceptor.accept(socket)));
    await once(net.connect(port, "127.0.0.1").end().resume(), "close");
    await connect(material, port);
    expect(events).to.deep.equal([true]);
  });

  it("closes only the connections whose CA was removed, in both directions", async () => {
    // The CAs have the same name, and the one that stays signs through an intermediate.
    const [removed, kept] = [new Authority(), new Authority()];
    const intermediate = new Authority("intermediate", {}, kept);
    const ca = removed.certificate + kept.certificate;
    const files = { ca: cluster.write("both.pem", [ca]), ...save(cluster.root, "own", kept.node("n0")) };
    const access = readAccess({ tls: files });
    expect(optionsOf(access).tls).to.deep.equal(files);
    const port = await serve(access.tls);
    const httpsPort = await listen(createHttpsServer(access.tls, {}, () => undefined));
    const sockets = [];
    for (const signer of [removed, intermediate]) {
      const { certificate, key } = signer.node("n1");
      const other = { ca, cert: certificate + signer.certificate, key };
      sockets.push(await connect(other, port), await connect(access.tls, await serve(other)));
    }
    const renewed = kept.node("n0");
    save(cluster.root, "own", renewed);
    fs.writeFileSync(files.ca, kept.certificate);
    await retry("the reload", async () => expect(latest(access.tls).ca).to.equal(kept.certificate));
    await pause(2_100);
    await retry("closing", async () =>
      expect(sockets.map((one) => one.destroyed)).to.eql([true, true, false, false]),
    );
    for (const at of [port, httpsPort])
      expect((await connect({ ca }, at)).getPeerCertificate().raw).to.eql(
        new X509Certificate(renewed.certificate).raw,
      );
  });

  it("rotates the CA and the password under a ledger's writer, ignores a bad file, and disconnects a removed user", async () => {
    const { root, login } = cluster;
    await cluster.metadata();
    await cluster.format();
    await cluster.bookie(
      "a",
      `zkServers=${cluster.secure}`,
      `zkLoginFile=${login.client}`,
      ...cluster.tlsLines("bookie"),
    );
    const client = new LedgerClient({
      zkServers: cluster.secure,
      tls: cluster.tls("client-append"),
      login: login.client,
    });
    cleanups.push(() => client.close());
    const writer = await client.create({ ensembleSize: 1 });
    const directory = `${root}/new`;
    const peers = ["zk1", "bookie"].map((node) => ({ node, address: "127.0.0.1:1" }));
    makeCredentials({ directory, peers, clients: [{ name: "append", role: "append" }], hosts: [], days: 1 });
    makeLoginFiles(directory, "cluster");
    const install = (name: string) => fs.copyFileSync(`${directory}/${name}`, `${root}/${name}`);
    const newCa = fs.readFileSync(`${directory}/ca.pem`);
    let isRotating = true;
    const rotate = async () => {
      fs.appendFileSync(`${root}/ca.pem`, newCa.subarray(0, 200));
      await logged("truncated certificate", 2);
      fs.appendFileSync(`${root}/ca.pem`, newCa.subarray(200));
      await logged(`reloaded ${root}/ca.pem`, 2);
      for (const name of fs.readdirSync(directory)) if (name !== "ca.pem") install(name);
      await logged(`reloaded ${root}/ca.pem`, 4);
      install("ca.pem");
      await logged(`reloaded ${root}/ca.pem`, 6);
      await pause(2_100);
    };
    const write = async () => {
      for (let entryId = 0; isRotating; entryId++) expect(await writer.append("entry")).to.equal(entryId);
    };
    await Promise.all([
      write(),
      rotate().finally(() => {
        isRotating = false;
      }),
    ]);
    await writer.close();
    await (await client.create({ ensembleSize: 1 })).append("entry");
    fs.writeFileSync(
      login.server,
      fs.readFileSync(login.server, "utf8").replace("user_cluster", "user_other"),
    );
    await logged("its user cluster was removed", 1);
  });
});
