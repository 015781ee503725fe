import path from "node:path";
import { expect } from "chai";
import { ensureNode } from "#core/ledger/metadata/ledger-ids";
import { unfinishedRestore } from "#core/ledger/metadata/restore-marker";
import { StreamStore } from "#core/stream/stream-store";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { protectedAcl } from "#prod/clients/metadata/protect-tree";
import { backUpLedgers } from "#prod/maintenance/backup/cluster-source";
import { resetLedgers, restoreLedgers } from "#prod/maintenance/backup/cluster-target";
import { withBackup } from "#prod/maintenance/backup/directory";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { ensureNamespace } from "#prod/servers/write-proxy/provision";
import { SecureCluster } from "../../support/secure-cluster.ts";

const proceed = () => undefined;
const timeouts = { zkTimeoutMs: 4_000, timeoutMs: 10_000 };
const nothing = new Uint8Array(0);
const worldReads = { perms: 1, id: { scheme: "world", id: "anyone" } };

describe("the backup and restore of a bookie cluster @slow", function () {
  this.timeout(30_000);
  let source: SecureCluster;
  let target: SecureCluster;
  const bind = (metadata, servers: string, root = "/ledgers") =>
    ensureNamespace(metadata, { servers, path: "/streams" }, { servers, root });
  const backUp = (from = source) =>
    backUpLedgers(
      {
        namespaces: [`distributedlog://${from.plain}/streams`],
        ...{ metadata: from.plain, root: "/ledgers", ...timeouts },
      },
      path.join(from.root, "backup"),
      proceed,
    );

  before(async () => {
    source = new SecureCluster();
    await source.metadata();
    await source.format();
    await source.session(source.plain, {}, async (metadata) => {
      await bind(metadata, source.plain);
      for (const name of ["a", "b/c"]) await promisedTask(new StreamStore(metadata, "/streams").create(name));
    });
    await backUp();
  });
  beforeEach(async () => {
    target = new SecureCluster();
    await target.metadata();
  });
  afterEach(() => target.stop());
  after(() => source.stop());

  const obstacles = {
    "stream x in /streams": async (metadata) => {
      await bind(metadata, target.plain);
      await promisedTask(new StreamStore(metadata, "/streams").create("x"));
    },
    "is bound to the ledgers at": (metadata) => bind(metadata, target.plain, "/other"),
    "ledger 7": async (metadata) => {
      await target.format();
      for (const name of ["00", "00/0000", "00/0000/L0007"])
        await promised((done) => metadata.create(`/ledgers/${name}`, nothing, "persistent", done));
    },
  };
  for (const [message, prepare] of Object.entries(obstacles))
    it(`leaves a cluster unchanged that it refuses with "${message}"`, () =>
      target.session(target.plain, {}, async (metadata) => {
        await prepare(metadata);
        const topLevel = () => promised((done) => metadata.children("/", done));
        const before = await topLevel();
        const to = { metadata: target.plain, namespaceServers: target.plain, root: "/ledgers", ...timeouts };
        const restored = withBackup(path.join(source.root, "backup"), proceed, (backup) =>
          restoreLedgers(backup, backup.manifest.contents, to),
        );
        expect(await restored.catch(String)).to.contain(message);
        expect(await topLevel()).to.deep.equal(before);
      }));

  it("resets no other cluster than the one that was backed up", async () => {
    await target.format();
    const to = { metadata: target.plain, namespaceServers: target.plain, root: "/ledgers", ...timeouts };
    const reset = withBackup(path.join(source.root, "backup"), proceed, (backup) =>
      resetLedgers(backup, backup.manifest.contents, to),
    );
    expect(await reset.catch(String)).to.contain("is not the one that was backed up");
  });

  it("restores the ACLs of ledgers, streams and namespaces, also after an interruption", async () => {
    const other = new SecureCluster();
    const only = (user: string) => [worldReads, { perms: 31, id: { scheme: "ip", id: user } }];
    const acls = {
      "/streams": only("10.0.0.1"),
      "/streams/a": only("10.0.0.2"),
      "/streams/a/<default>/ledgers": only("10.0.0.3"),
      "/ledgers/00/0000/L0000": only("10.0.0.4"),
      "/ledgers/underreplication": only("10.0.0.5"),
      "/ledgers": only("10.0.0.6"),
    };
    try {
      await other.metadata();
      await other.format();
      await Promise.all([other.bookie("a"), target.format().then(() => target.bookie("a"))]);
      const client = new LedgerClient({ zkServers: other.plain });
      await (await client.create({ ensembleSize: 1 })).close();
      await client.close();
      await other.session(other.plain, {}, async (metadata) => {
        await bind(metadata, other.plain);
        await promisedTask(new StreamStore(metadata, "/streams").create("a"));
        await promisedTask(ensureNode(metadata, "/ledgers", "underreplication"));
        for (const [znode, acl] of Object.entries(acls))
          await promised((done) => metadata.setAcl(znode, { acl, version: -1 }, done));
      });
      await backUp(other);
      const to = { metadata: target.plain, namespaceServers: target.plain, root: "/ledgers", ...timeouts };
      const restore = (progress) =>
        withBackup(path.join(other.root, "backup"), progress, (backup) =>
          restoreLedgers(backup, backup.manifest.contents, to),
        );
      // An interruption before the last step leaves no znode open.
      const early = restore((step) => {
        if (step === "copied") throw new Error("interrupted");
      });
      expect(await early.catch(String)).to.contain("interrupted");
      await target.session(target.plain, {}, async (metadata) => {
        for (const znode of ["/streams", "/streams/a", "/ledgers/00/0000/L0000"]) {
          const write = promised((done) => metadata.set(znode, nothing, -1, done));
          expect(await write.catch(({ code }) => code), znode).to.equal("not-authorised");
        }
      });
      // The first step creates the stream, and the second sets the ACLs of a tree.
      let steps = 0;
      const interrupted = restore((step) => {
        if (step === "copied" && ++steps === 2) throw new Error("interrupted");
      });
      expect(await interrupted.catch(String)).to.contain("interrupted");
      await restore(proceed);
      await target.session(target.plain, {}, async (metadata) => {
        for (const [znode, acl] of Object.entries(acls))
          expect((await promised((done) => metadata.getAcl(znode, done))).acl, znode).to.deep.equal(acl);
        expect(await promisedTask(unfinishedRestore(metadata, "/ledgers"))).to.equal(undefined);
      });
    } finally {
      await other.stop();
    }
  });

  it("records who has full access to every znode of the streams", async () => {
    const restrict = (znode: string, ...users: string[]) =>
      source.session(source.plain, {}, (metadata) =>
        promised((done) =>
          metadata.setAcl(znode, { acl: [worldReads, ...users.flatMap(protectedAcl)], version: -1 }, done),
        ),
      );
    expect((await backUp()).contents).to.deep.include({ isProtected: false, owners: [] });
    await restrict("/streams/a", "alice", "bob");
    expect((await backUp()).contents).to.deep.include({ isProtected: true, owners: ["alice", "bob"] });
    await restrict("/streams/b/c/<default>/lock", "bob");
    expect((await backUp()).contents).to.deep.include({ isProtected: true, owners: ["bob"] });
    await restrict("/ledgers/LAYOUT");
    expect((await backUp()).contents).to.deep.include({ isProtected: true, owners: [] });
  });
});
