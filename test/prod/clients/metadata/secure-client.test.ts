import * as os from "node:os";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { protectTree } from "#prod/clients/metadata/protect-tree";
import { serversOf } from "#prod/clients/metadata/server-dialler";
import type { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { promised } from "#prod/platform/process/promised";
import { skipLoudly } from "../../../support/skip.ts";
import { Authority } from "../../support/authority.ts";
import { SecureCluster } from "../../support/secure-cluster.ts";

const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "ok",
    ({ code, message }) => `${code}: ${message}`,
  );
const create = (path: string) => (metadata: ZookeeperMetadata) =>
  promised((done) => metadata.create(path, new Uint8Array(0), "persistent", done));
const get = (path: string) => (metadata: ZookeeperMetadata) => promised((done) => metadata.get(path, done));

describe("the metadata client with TLS and a login", () => {
  let cluster: SecureCluster;
  let login: string;
  before(async () => {
    cluster = new SecureCluster();
    login = cluster.login.client;
    await cluster.metadata();
    // Until a new ensemble has switched its format, a write with a SASL ACL loses its connection.
    let attempt = 0;
    const protectedWrite = () =>
      cluster.session(cluster.plain, { login, zkEnableSecurity: true }, create(`/ready-${attempt++}`));
    await retry("the server accepts no SASL ACL", protectedWrite);
  });
  after(() => cluster.stop());

  it("shares protected znodes between different certificates, and hides them from a client without the login", async () => {
    const { secure, plain } = cluster;
    await cluster.session(
      secure,
      { tls: cluster.tls("bookie"), login, zkEnableSecurity: true },
      async (metadata) => {
        await create("/own")(metadata);
        await promised((done) =>
          metadata.multi(
            [{ type: "create", path: "/part", data: new Uint8Array(0), kind: "persistent" }],
            done,
          ),
        );
      },
    );
    await cluster.session(secure, { tls: cluster.tls("client-append"), login }, create("/own/child"));
    for (const path of ["/own", "/part"])
      expect(await outcome(cluster.session(plain, {}, get(path)))).to.match(/^not-authorised/);
  });

  it("syncs with a certificate that may not write", async () => {
    await cluster.session(cluster.secure, { tls: cluster.tls("client-read") }, async (metadata) => {
      await promised((done) => metadata.sync("/", done));
      expect(await outcome(create("/new")(metadata))).to.match(/^not-authorised/);
    });
  });

  it("names the missing certificate when an append to a stream times out", async () => {
    await using client = new StreamClient({
      namespace: `distributedlog://${cluster.secure}/streams`,
      tls: { ca: cluster.tls("client-append").ca },
      clusterTls: "all",
    });
    const append = () => outcome(client.append("orders", "one", { timeoutMs: 200 }));
    const explained = async () => expect(await append()).to.match(/^timeout: timed out.*has a certificate/);
    await retry("the timeout has no reason", explained);
  });

  it("reports a wrong password, a foreign CA and a certificate for another host", async () => {
    const tls = cluster.tls("client-read");
    const refusal = (servers: string, options: object) =>
      outcome(cluster.session(servers, options, get("/")));
    expect(await refusal(cluster.secure, { tls, login: { user: "cluster", password: "guess" } })).to.match(
      /^not-authorised: .* rejected the login of cluster/,
    );
    expect(await refusal(cluster.secure, { tls: { ca: new Authority().certificate } })).to.contain(
      "not signed by a CA",
    );
    expect(await refusal(cluster.secure.replace("127.0.0.1", "localhost"), { tls })).to.contain(
      "failed the identity check",
    );
  });

  it("protects an existing tree, changes nothing when repeated, and opens it again", async () => {
    const paths = ["/old", "/old/a", ...Array.from({ length: 70 }, (_, n) => `/old/a/${n}`)];
    await cluster.session(cluster.plain, {}, (metadata) =>
      Promise.all(paths.map((path) => create(path)(metadata))),
    );
    const run = (action: "protect" | "check" | "open", options: object = { login }) =>
      cluster.session(cluster.plain, options, (metadata) =>
        protectTree(metadata, "/old", {
          user: "cluster",
          action,
          signal: new AbortController().signal,
          progress: () => undefined,
        }),
      );
    const anonymous = () => outcome(cluster.session(cluster.plain, {}, get("/old/a/69")));
    expect(await run("check")).to.deep.equal({ znodes: 72, changed: 72, denied: 0 });
    expect(await anonymous()).to.equal("ok");
    expect(await run("protect")).to.include({ changed: 72 });
    expect(await run("protect")).to.include({ znodes: 72, changed: 0 });
    expect(await anonymous()).to.match(/^not-authorised/);
    expect(await run("open", {})).to.include({ denied: 1, firstDenied: "/old" });
    expect(await run("open")).to.include({ changed: 72 });
    expect(await anonymous()).to.equal("ok");
  });

  it("logs in again after a restart before it restores its watches, and says when a login is required", async () => {
    await cluster.session(cluster.secure, { tls: cluster.tls("bookie"), login }, async (metadata) => {
      const event = new Promise((resolve) => metadata.get("/own", () => undefined, resolve));
      await get("/own")(metadata);
      await cluster.metadata("sessionRequireClientSASLAuth=true");
      await cluster.session(cluster.plain, { login }, (other) =>
        promised((done) => other.set("/own", Uint8Array.of(1), -1, done)),
      );
      expect(await event).to.deep.equal({ type: "data-changed", path: "/own" });
    });
    expect(await outcome(cluster.session(cluster.plain, {}, get("/")))).to.match(
      /^not-authorised: .* requires a login/,
    );
  });

  it("parses IPv6 addresses", () => {
    expect(serversOf("[::1]:2281,a,[fe80::2]/app")).to.deep.equal([
      { host: "::1", port: 2_281 },
      { host: "a", port: 2_181 },
      { host: "fe80::2", port: 2_181 },
    ]);
  });

  it("verifies a server at an IPv6 address", async function () {
    if (
      !Object.values(os.networkInterfaces())
        .flat()
        .some(({ address }) => address === "::1")
    )
      skipLoudly(this, "this machine has no IPv6");
    await cluster.metadata("secureClientPortAddress=::1");
    await cluster.session(
      cluster.secure.replace("127.0.0.1", "[::1]"),
      { tls: cluster.tls("client-read") },
      get("/"),
    );
  });
});
