import fs from "node:fs";
import path from "node:path";
import { expect } from "chai";
import { encodeChecked } from "#core/backup/manifest";
import { defaultStreamConfig } from "#core/stream/stream-ports";
import { StreamWriter } from "#core/stream/stream-writer";
import { readAccess } from "#prod/clients/common/cluster-access";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { StreamCluster } from "#prod/clients/streams/stream-cluster";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { ensureNamespace } from "#prod/servers/write-proxy/provision";
import { SecureCluster } from "../prod/support/secure-cluster.ts";
import { jsonOf, quorumlog } from "./support/run.ts";

const quorums = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const namespaceOf = (cluster: SecureCluster) => `distributedlog://${cluster.secure}/streams`;
const accessTo = (cluster: SecureCluster) => ({
  tls: cluster.tls("client-append"),
  clusterTls: "all" as const,
  login: cluster.login.client,
  zkEnableSecurity: true,
});

function run(cluster: SecureCluster, role: string, ...args: string[]) {
  const { ca, cert, key } = cluster.tls(`client-${role}`);
  return quorumlog([
    ...args,
    "--json",
    "--tls-ca",
    ca,
    "--tls-cert",
    cert,
    "--tls-key",
    key,
    "--login",
    cluster.login.client,
  ]);
}

const startBookie = (cluster: SecureCluster, name: string) =>
  cluster.bookie(
    name,
    ...cluster.tlsLines("bookie"),
    "onlySecureClientsAllowed=true",
    "clusterTls=bookies",
    `java.security.auth.login.config=${cluster.login.client}`,
  );

describe("e2e: backup and restore of streams and ledgers, with TLS and ACLs", () => {
  let source: SecureCluster;
  let target: SecureCluster;
  let backup: string;
  let ledgerId: bigint;
  const clients: { close(): Promise<void> }[] = [];
  const positions: unknown[] = [];
  const opened = <T extends (typeof clients)[0]>(client: T): T => {
    clients.push(client);
    return client;
  };
  const ledgersOf = (cluster: SecureCluster) =>
    opened(new LedgerClient({ zkServers: cluster.secure, ...accessTo(cluster) }));
  const restore = (from: string, ...more: string[]) =>
    run(target, "append", "restore", "--from", from, "--metadata", target.secure, ...more);

  before(async () => {
    [source, target] = [new SecureCluster(), new SecureCluster()];
    backup = path.join(source.root, "backups/streams");
    for (const cluster of [source, target]) {
      await cluster.metadata();
      await cluster.format();
    }
    await Promise.all([startBookie(source, "a"), startBookie(source, "b"), startBookie(target, "a")]);
  });

  after(async () => {
    for (const client of clients) await client.close();
    await Promise.all([source.stop(), target.stop()]);
  });

  it("backs up open ledgers with the role read, and then copies only new entries", async () => {
    const servers = source.secure;
    await source.session(servers, accessTo(source), (metadata) =>
      ensureNamespace(metadata, { servers, path: "/streams" }, { servers, root: "/ledgers" }),
    );
    const ports = await opened(
      new StreamCluster(namespaceOf(source), 4_000, readAccess(accessTo(source))),
    ).open();
    await promisedTask(ports.store.create("orders/eu"));
    const config = { ...defaultStreamConfig, ...quorums, segmentBytesMax: 100_000 };
    const writer = await promised<StreamWriter>((done) =>
      StreamWriter.open(ports, "orders/eu", config, done),
    );
    const append = async (bytes: number) =>
      positions.push([
        await promised((done) => writer.append(new Uint8Array(bytes), undefined, done)),
        bytes,
      ]);
    const ledger = await ledgersOf(source).create({ ...quorums, password: "secret", digestType: "MAC" });
    ledgerId = ledger.ledgerId;
    const backUp = async () =>
      jsonOf<Record<string, number>>(
        await run(source, "read", "backup", "--namespace", namespaceOf(source), "--to", backup),
      );

    for (const bytes of [1_000_000, 50_000]) await append(bytes);
    await ledger.append("first");
    expect(await backUp()).to.include({ streams: 1, ledgers: 3, entries: 3 });
    await append(10);
    await ledger.append("second");
    const second = await backUp();
    expect(second).to.include({ generation: 2, entries: 5 });
    expect(second.copiedBytes).to.be.within(100, 1_000);
  });

  it("refuses a corrupt copy, a cluster with data, and the silent loss of ACLs", async () => {
    const copy = path.join(source.root, "copy");
    fs.cpSync(backup, copy, { recursive: true });
    const victim = fs.readdirSync(path.join(copy, "files")).find((name) => name.includes(".ledger-"));
    fs.truncateSync(path.join(copy, "files", victim), 20);
    const results = [
      await restore(copy, "--zk-enable-security"),
      await restore(backup),
      await run(
        source,
        "append",
        "restore",
        "--from",
        backup,
        "--namespace",
        namespaceOf(source),
        "--unprotected",
      ),
    ];
    expect(results.map(({ code }) => code)).to.deep.equal([1, 64, 1]);
    for (const [at, text] of ["corrupt-backup", "--zk-enable-security", "not-empty"].entries())
      expect(results[at].stderr).to.contain(text);
  });

  it("refuses to give the login a stream that it could only read, if the backup lacks the ACLs", async () => {
    const [znode, other] = ["/streams/orders/eu", path.join(source.root, "read-only")];
    const acl = [{ perms: 1, id: { scheme: "sasl", id: source.login.user } }];
    await source.session(source.secure, accessTo(source), (metadata) =>
      promised((done) => metadata.setAcl(znode, { acl, version: -1 }, done)),
    );
    jsonOf(await run(source, "read", "backup", "--namespace", namespaceOf(source), "--to", other));
    const into = ["restore", "--from", other, "--namespace", namespaceOf(source), "--zk-enable-security"];
    expect((await run(source, "append", ...into)).stderr).to.contain("not-empty");
    const manifest = path.join(other, "backup.json");
    const { checksum: _, ...fields } = JSON.parse(fs.readFileSync(manifest, "utf8"));
    // As version 0.4 wrote it.
    fs.writeFileSync(
      manifest,
      encodeChecked({ ...fields, contents: { ...fields.contents, acls: undefined } }),
    );
    expect((await run(source, "append", ...into)).stderr).to.contain("--replace-acls");
    expect((await run(source, "append", ...into, "--replace-acls")).stderr).to.contain("not-empty");
  });

  it("keeps clients out of a cluster whose restore has failed", async () => {
    expect((await restore(backup, "--zk-enable-security", "--timeout", "1s")).stderr).to.contain(
      "not-enough-bookies",
    );
    const streams = opened(new StreamClient({ namespace: namespaceOf(target), ...accessTo(target) }));
    expect(await streams.list().catch(String)).to.contain("has not finished");
    expect(await ledgersOf(target).open(ledgerId).catch(String)).to.contain("has not finished");
  });

  it("continues the restore, and preserves positions, passwords and protection", async () => {
    await startBookie(target, "b");
    expect(jsonOf(await restore(backup, "--zk-enable-security"))).to.include({ streams: 1, ledgers: 3 });
    const streams = opened(new StreamClient({ namespace: namespaceOf(target), ...accessTo(target) }));
    const found = [];
    for await (const { dlsn, data } of streams.tail("orders/eu", { follow: false }))
      found.push([dlsn, data.length]);
    expect(found).to.deep.equal(positions);
    const ledgers = ledgersOf(target);
    expect((await ledgers.open(ledgerId, { password: "secret" })).lastAddConfirmed).to.equal(1);
    expect((await ledgers.create(quorums)).ledgerId > 2n ** 36n).to.equal(true);
    const anonymous = opened(new LedgerClient({ zkServers: target.plain }));
    expect(await anonymous.open(ledgerId).catch(({ code }) => code)).to.equal("not-authorised");
  });
});
