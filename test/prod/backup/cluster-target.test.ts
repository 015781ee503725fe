import path from "node:path";
import { expect } from "chai";
import { StreamStore } from "#core/stream/stream-store";
import { backUpLedgers } from "#prod/backup/cluster-source";
import { restoreLedgers } from "#prod/backup/cluster-target";
import { withBackup } from "#prod/backup/directory";
import { promised, promisedTask } from "#prod/base/promised";
import { protectedAcl } from "#prod/metadata/client/protect-tree";
import { ensureNamespace } from "#prod/stream/provision";
import { SecureCluster } from "../support/secure-cluster.ts";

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
  const backUp = () =>
    backUpLedgers(
      {
        namespaces: [`distributedlog://${source.plain}/streams`],
        ...{ metadata: source.plain, root: "/ledgers", onForeignLedger: proceed, ...timeouts },
      },
      path.join(source.root, "backup"),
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
