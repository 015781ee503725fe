import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { LockClient, LockFault } from "#prod/index";
import { promised } from "#prod/platform/process/promised";
import { SecureCluster } from "../../support/secure-cluster.ts";
import { failure, lockSuite } from "./lock.suite.ts";

describe("LockClient", function () {
  this.timeout(30_000);
  let cluster: SecureCluster;
  before(async () => {
    cluster = new SecureCluster();
    await cluster.metadata("maxSessionTimeout=2000");
  });
  after(() => cluster.stop());

  lockSuite(() => cluster.plain);

  async function using<T>(options, work: (client: LockClient) => Promise<T>): Promise<T> {
    const client = new LockClient({ zkServers: cluster.plain, ...options });
    return await work(client).finally(() => client.close());
  }

  it("works with TLS and a login, and protects its znodes", async () => {
    const secure = { zkServers: cluster.secure, tls: cluster.tls("client-append") };
    await using({ ...secure, login: cluster.login.client, zkEnableSecurity: true }, async (client) => {
      const lock = await client.acquire("/secret/billing");
      expect(await using({}, (stranger) => failure(stranger.acquire("/secret/billing")))).to.match(
        /not-authorised: access to lock \/secret\/billing was denied/,
      );
      await lock.release();
    });
    for (const options of [
      { tls: cluster.tls("client-read") },
      { login: { user: "cluster", password: "no" } },
    ])
      expect(await using({ ...secure, ...options }, (one) => failure(one.acquire("x")))).to.match(
        /^LockFault not-authorised/,
      );
  });

  it("needs no permission on the root or on /zookeeper", async () => {
    const servers = new SecureCluster();
    try {
      await servers.metadata();
      await servers.session(servers.plain, {}, async (zk) => {
        await promised((done) => zk.create("/locks", new Uint8Array(0), "persistent", done));
        const acl = [{ perms: 31, id: { scheme: "digest", id: `admin:${"A".repeat(27)}=` } }];
        for (const path of ["/zookeeper", "/"])
          await promised((done) => zk.setAcl(path, { acl, version: -1 }, done));
      });
      await using({ zkServers: servers.plain }, (client) => client.acquire("billing", { timeoutMs: 20_000 }));
    } finally {
      await servers.stop();
    }
  });

  for (const clients of [1, 3])
    it(`hands a lock over without listing its waiters each time, among ${clients} clients @slow`, async () => {
      const waiters = 900;
      const { children } = ZookeeperMetadata.prototype;
      let listed = 0;
      await using stack = new AsyncDisposableStack();
      stack.defer(() => void Object.assign(ZookeeperMetadata.prototype, { children }));
      const all = Array.from({ length: clients }, () =>
        stack.use(new LockClient({ zkServers: cluster.plain })),
      );
      const name = `crowded-${clients}`;
      const first = await all[0].acquire(name);
      const tokens: bigint[] = [];
      const turns = Array.from({ length: waiters }, async (_, number) => {
        await using lock = await all[number % clients].acquire(name);
        tokens.push(lock.token);
      });
      await cluster.session(cluster.plain, {}, async (zk) => {
        const queue = () => promised<readonly string[]>((done) => zk.children(`/locks/${name}`, done));
        while ((await queue()).length <= waiters) await sleep(50);
      });
      ZookeeperMetadata.prototype.children = function (path, done, watch) {
        const counted = (error, names) => {
          listed += names?.length ?? 0;
          done(error, names);
        };
        children.call(this, path, counted, watch);
      };
      await first.release();
      await Promise.all(turns);
      expect(tokens).to.deep.equal(tokens.toSorted((a, b) => Number(a - b)));
      // A list at each handover has 405,000 names in total.
      expect(listed).to.be.within(1, 20 * waiters);
    }).timeout(120_000);

  it("refuses a port that does not exist", () => {
    for (const zkServers of ["a:72181", "a:2181,b:0"])
      expect(() => new LockClient({ zkServers })).to.throw(LockFault, "ports from 1 to 65535");
  });

  it("keeps a plain name under /locks, with the holder's process in its znode", async () => {
    await using({}, async (client) => {
      await client.acquire("billing");
      const { data } = await cluster.session(cluster.plain, {}, async (zk) => {
        const [name] = await promised((done) => zk.children("/locks/billing", done));
        return await promised((done) => zk.get(`/locks/billing/${name}`, done));
      });
      expect(Buffer.from(data).toString()).to.contain(`pid ${process.pid}`);
    });
  });

  it("lists a queue jointly for a burst of callers, not once for each @slow", async () => {
    await using({}, async (client) => {
      await client.acquire("burst");
      const { metadata } = client;
      const [children, get] = [metadata.children.bind(metadata), metadata.get.bind(metadata)];
      let [lists, watches] = [0, 0];
      metadata.children = (...args) => {
        lists += 1;
        children(...args);
      };
      // Each caller watches its own znode.
      await new Promise<void>((resolve) => {
        metadata.get = (...args) => {
          if (++watches === 300) resolve();
          get(...args);
        };
        for (let n = 0; n < 300; n++) void failure(client.acquire("burst"));
      });
      expect(lists).to.be.within(1, 299);
    });
  });

  it("refuses bad names and options", async () => {
    for (const options of [{ zkServers: "host" }, { zkTimeoutMs: 0 }, { peers: "x" }, null])
      expect(() => new LockClient(options)).to.throw(LockFault);
    await using({}, async (client) => {
      for (const name of ["", "/", "a//b", "../a", "/zookeeper/a", "a/lock-0000000001", "x".repeat(2_000), 5])
        expect(await failure(client.acquire(name)), `${name}`).to.match(/^LockFault bad-arguments/);
      expect(await failure(client.acquire("a", { ttl: 5 }))).to.match(/bad-arguments: unknown option "ttl"/);
    });
  });
});
