import { expect } from "chai";
import { MetadataFault } from "#core/io/metadata";
import { findBinding } from "#core/stream/binding";
import { protectedAcl, protectTree } from "#prod/clients/metadata/protect-tree";
import type { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { formatMetadata, initCluster } from "#prod/servers/bookie/cluster-tools";
import { ensureFormatted, ensureNamespace } from "#prod/servers/write-proxy/provision";
import { SecureCluster } from "../../support/secure-cluster.ts";

const calls = ["create", "multi", "set", "remove", "setAcl", "exists", "get", "children", "sync", "getAcl"];

/** Fails calls with `connection-lost`. `lose` decides whether the request or the response of each is lost. */
function lossy(
  metadata: ZookeeperMetadata,
  lose: (call: string) => "request" | "response" | undefined,
): ZookeeperMetadata {
  const wrapped = calls.map((call) => [
    call,
    (...args: unknown[]) => {
      const lost = lose(call);
      if (lost === undefined) return metadata[call](...args);
      const [done] = args.splice(args.findIndex((one) => typeof one === "function")) as [
        (error: Error) => void,
      ];
      const fail = (): void => done(new MetadataFault("connection-lost", "/"));
      return lost === "request" ? setImmediate(fail) : metadata[call](...args, fail);
    },
  ]);
  return { ...Object.fromEntries(wrapped), retryWindow: metadata.retryWindow };
}

describe("provisioning over a connection that is lost @slow", function () {
  this.timeout(60_000);
  let cluster: SecureCluster;
  let roots = 0;
  const ledgers = { servers: "127.0.0.1:1", root: "/ledgers" };
  const session = <T>(
    work: (metadata: ZookeeperMetadata) => Promise<T>,
    zkEnableSecurity = true,
  ): Promise<T> => cluster.session(cluster.plain, { login: cluster.login.client, zkEnableSecurity }, work);
  const create = (metadata: ZookeeperMetadata, path: string) =>
    promised((done) => metadata.create(path, new Uint8Array(0), "persistent", done));
  const expectCluster = async (metadata: ZookeeperMetadata, root: string): Promise<void> =>
    expect(await promised((done) => metadata.children(root, done))).to.deep.equal([
      "INSTANCEID",
      "LAYOUT",
      "available",
    ]);

  /** Runs `check` on a new path for each of the calls that it makes through `faulty`, and each way to lose it. */
  const withEachLoss = (
    check: (faulty: ZookeeperMetadata, path: string, metadata: ZookeeperMetadata) => Promise<void>,
  ): Promise<void> =>
    session(async (metadata) => {
      const run = async (lostCall: number, lost?: "request" | "response"): Promise<number> => {
        let count = 0;
        await check(
          lossy(metadata, () => (count++ === lostCall ? lost : undefined)),
          `/root-${roots++}`,
          metadata,
        );
        return count;
      };
      const count = await run(-1);
      expect(count).to.be.above(2);
      for (let at = 0; at < count; at++) await Promise.all([run(at, "request"), run(at, "response")]);
    });

  before(async () => {
    cluster = new SecureCluster();
    await cluster.metadata();
    await session((metadata) => ensureFormatted(metadata, "/first"));
  });
  after(() => cluster.stop());

  it("accepts a namespace that another client binds between any two of its calls", () =>
    session(async (metadata) => {
      for (let [turn, hasRival] = [0, true]; hasRival; turn++) {
        const uri = { servers: cluster.plain, path: `/root-${roots++}` };
        let count = 0;
        const wrapped = calls.map((call) => [
          call,
          async (...args: unknown[]) => {
            if (count++ === turn) await ensureNamespace(metadata, uri, ledgers);
            metadata[call](...args);
          },
        ]);
        await ensureNamespace(
          { ...Object.fromEntries(wrapped), retryWindow: metadata.retryWindow },
          uri,
          ledgers,
        );
        expect(await promisedTask(findBinding(metadata, uri.path))).to.not.equal(undefined);
        hasRival = count > turn;
      }
    }));

  it("formats a complete cluster, and reports that it did", () =>
    withEachLoss(async (faulty, path, metadata) => {
      expect(await ensureFormatted(faulty, `${path}/ledgers`)).to.equal(true);
      await expectCluster(metadata, `${path}/ledgers`);
    }));

  it("replaces a cluster", () =>
    withEachLoss(async (faulty, root, metadata) => {
      await create(metadata, root);
      await create(metadata, `${root}/old`);
      await promisedTask(formatMetadata(faulty, root));
      await expectCluster(metadata, root);
    }));

  it("does not take an existing cluster or other data for its own", () =>
    session(async (metadata) => {
      await create(metadata, "/other");
      await create(metadata, "/other/data");
      for (const root of ["/first", "/other"]) {
        let count = 0;
        const faulty = lossy(metadata, () => (count++ === 0 ? "response" : undefined));
        expect(await promisedTask(initCluster(faulty, root))).to.equal(undefined);
      }
      expect(await ensureFormatted(metadata, "/other").catch(({ code }) => code)).to.equal("not-empty");
    }));

  for (const isEmptyZnode of [false, true])
    it(`binds a namespace whose znode ${isEmptyZnode ? "is empty" : "is missing"}, and reports that it did`, () =>
      withEachLoss(async (faulty, path, metadata) => {
        if (isEmptyZnode) await create(metadata, path);
        expect(await ensureNamespace(faulty, { servers: cluster.plain, path }, ledgers)).to.equal(true);
        expect(await promisedTask(findBinding(metadata, path))).to.include({ path });
      }));

  it("continues while the server closes the connection at every write with an ACL", () =>
    session(async (metadata) => {
      const refusing = (): ZookeeperMetadata => {
        let refusals = 8;
        return lossy(metadata, (call) =>
          ["create", "multi", "setAcl"].includes(call) && refusals-- > 0 ? "request" : undefined,
        );
      };
      await create(metadata, "/open");
      const plan = {
        user: "cluster",
        action: "protect",
        signal: new AbortController().signal,
        progress() {},
      } as const;
      expect(await ensureFormatted(refusing(), "/refused")).to.equal(true);
      expect(
        await ensureNamespace(refusing(), { servers: cluster.plain, path: "/streams" }, ledgers),
      ).to.equal(true);
      expect(await protectTree(refusing(), "/open", plan)).to.include({ znodes: 1, changed: 1 });
      expect(await promised((done) => metadata.getAcl("/open", done))).to.deep.include({
        acl: protectedAcl("cluster"),
      });
    }, false));
});
