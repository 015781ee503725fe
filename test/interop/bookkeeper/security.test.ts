import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { expect } from "chai";
import { ApacheDriver } from "#harness/servers/apache-driver";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { promised } from "#prod/platform/process/promised";
import { distinguishedName } from "#prod/platform/tls/distinguished-name";
import { Authority } from "../../prod/support/authority.ts";
import { SecureCluster } from "../../prod/support/secure-cluster.ts";
import { freePort } from "../../support/free-ports.ts";
import { requireJava } from "../support/java.ts";

const password = 'pä"ss,鍵';
const module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const failure = (work: Promise<unknown>): Promise<string> => work.then(() => "no error", String);

describe("interop: TLS and logins with Apache's ZooKeeper client and BookKeeper @slow", () => {
  let cluster: SecureCluster;
  let apache: ApacheDriver;

  requireJava("test/interop/bookkeeper");
  before(async () => {
    // ZooKeeper's client verifies the name that an address resolves to.
    cluster = new SecureCluster(["localhost"]);
    const quoted = JSON.stringify(password);
    const jaas = cluster.write("users.jaas", [
      `Server { ${module} user_zoë=${quoted} user_root="root"; };`,
      `Zoe { ${module} username="zoë" password=${quoted}; };`,
      `Root { ${module} username="root" password="root"; };`,
      `Wrong { ${module} username="root" password="guess"; };`,
    ]);
    apache = await ApacheDriver.start();
    await apache.run("property", "java.security.auth.login.config", jaas);
    await cluster.metadata(
      "authProvider.1=org.apache.zookeeper.server.auth.X509AuthenticationProvider",
      "superUser=root",
    );
    await cluster.format();
  });
  after(async () => {
    await apache?.stop();
    await cluster?.stop();
  });

  const sasl = (section: string) => ["zookeeper.sasl.client=true", `zookeeper.sasl.clientconfig=${section}`];
  const zookeeperTls = (holder: string): string[] => {
    const { ca, cert, key } = cluster.tls(holder);
    const both = cluster.write(
      `${holder}-both.pem`,
      [key, cert].map((file) => fs.readFileSync(file, "utf8")),
    );
    return [
      "zookeeper.client.secure=true",
      "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
      `zookeeper.ssl.keyStore.location=${both}`,
      `zookeeper.ssl.trustStore.location=${ca}`,
    ];
  };
  const bookieTls = (holder: string): string[] => {
    const { ca, cert, key } = cluster.tls(holder);
    return [
      "tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory",
      ...["tlsProvider=JDK", "tlsClientAuthentication=true", "tlsKeyStoreType=PEM", "tlsTrustStoreType=PEM"],
      ...[`tlsKeyStore=${key}`, `tlsCertificatePath=${cert}`, `tlsTrustStore=${ca}`],
    ];
  };

  it("gives ZooKeeper's client x509 and sasl identities that ACLs honour", async () => {
    const own = ["x509:CN=append,OU=append,O=quorumlog", "sasl:zoë"];
    await apache.run("zk-connect", "owner", cluster.secure, ...zookeeperTls("client-append"), ...sasl("Zoe"));
    expect(await apache.run("zk-who", "owner")).to.deep.equal(["ip:127.0.0.1", ...own]);
    expect(await apache.run("zk-create", "owner", "/own")).to.deep.equal(own);
    const read = async (servers: string, settings: string[]): Promise<unknown> => {
      await apache.run("zk-connect", "other", servers, ...settings);
      return await apache.run("zk-read", "other", "/own");
    };
    expect(await read(cluster.secure, zookeeperTls("client-append"))).to.equal("OK");
    expect(await read(cluster.secure, zookeeperTls("client-admin"))).to.equal("NOAUTH");
    expect(await read(cluster.plain, sasl("Zoe"))).to.equal("OK");
    expect(await read(cluster.plain, sasl("Root"))).to.equal("OK");
    expect(await read(cluster.plain, [])).to.equal("NOAUTH");
    expect(await apache.run("zk-connect", "other", cluster.plain, ...sasl("Wrong"))).to.equal(false);
  });

  it("names certificates as Java does", async () => {
    for (const name of ["plain", 'a,b+c="d";<e>#\\', " zoë 鍵 "]) {
      const { certificate } = new Authority().client("read", { name, units: ["one", "two"] });
      const named = await apache.run("subject", cluster.write("named.pem", [certificate]));
      expect(distinguishedName(new X509Certificate(certificate))).to.equal(named);
    }
  });

  it("shares ledgers over STARTTLS between both clients, on two of our bookies and one of Apache's", async () => {
    for (const name of ["a", "b"]) await cluster.bookie(name, ...bookieTls("bookie"), "clusterTls=bookies");
    const zookeeperPort = cluster.plain.split(":")[1] ?? "";
    await apache.run("property", "zookeeper.sasl.client", false);
    await apache.run(
      "bookie",
      `${cluster.root}/apache`,
      await freePort(),
      zookeeperPort,
      false,
      ...bookieTls("bookie"),
    );
    const uri = `zk+hierarchical://${cluster.plain}/ledgers`;
    const ours = new LedgerClient({ zkServers: cluster.secure, tls: cluster.tls("client-append") });
    try {
      // Every bookie must acknowledge, and there is none to replace it.
      const written = await ours.create({ password: "secret", ackQuorumSize: 3 });
      await written.append("ours");
      await written.close();
      for (const version of ["useV2WireProtocol=false", "useV2WireProtocol=true"]) {
        await apache.run("client", uri, ...bookieTls("client-append"), version);
        expect(await apache.run("read-ledger", uri, written.ledgerId, "CRC32C", true)).to.deep.equal([
          btoa("ours"),
        ]);
        const id = await apache.run<string>("create-ledger", "theirs", uri, "CRC32C");
        await apache.run("append", "theirs", 0, 20, 30_000);
        expect((await ours.open(BigInt(id), { password: "secret" })).lastAddConfirmed).to.equal(19);
      }
      for (const settings of [bookieTls("client-read"), []]) {
        await apache.run("client", uri, ...settings);
        await apache.run("create-ledger", "refused", uri, "CRC32C");
        expect(await failure(apache.run("append", "refused", 0, 1, 10))).to.contain("Unauthorized");
      }
    } finally {
      await ours.close();
    }
  });

  it("reports to ZooKeeper's client that a login is required", async () => {
    for (const name of ["a", "b"]) await cluster.stopServer(name);
    await cluster.metadata("sessionRequireClientSASLAuth=true");
    await apache.run("zk-connect", "anonymous", cluster.plain);
    expect(await apache.run("zk-read", "anonymous", "/")).to.equal("SESSIONCLOSEDREQUIRESASLAUTH");
    await apache.run("zk-connect", "user", cluster.plain, ...sasl("Zoe"));
    expect(await apache.run("zk-read", "user", "/own")).to.equal("OK");
  });

  it("logs our client in to Apache ZooKeeper, which protects its znodes", async () => {
    const servers = `127.0.0.1:${await freePort()}`;
    await apache.run(
      "property",
      "zookeeper.authProvider.1",
      "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    );
    await apache.run("zookeeper", `${cluster.root}/apache-zookeeper`, servers.split(":")[1] ?? "");
    await cluster.session(servers, { login: { user: "zoë", password }, zkEnableSecurity: true }, (metadata) =>
      promised((done) => metadata.create("/own", new Uint8Array(0), "persistent", done)),
    );
    const read = cluster.session(servers, {}, (metadata) => promised((done) => metadata.get("/own", done)));
    expect(await failure(read)).to.contain("not-authorised");
  });
});
