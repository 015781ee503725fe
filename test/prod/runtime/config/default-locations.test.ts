import * as path from "node:path";
import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { encodeCookie } from "#core/ledger/metadata/cookie";
import { formatVersion } from "#core/storage/format/format";
import { encodeIdentity } from "#core/storage/format/identity";
import { type ClusterAt, withOwnCluster } from "#prod/servers/bookie/former-metadata";
import { ConfigBench, refusal } from "../../support/config-bench.ts";

describe("data in a location that the configuration does not name", () => {
  let bench: ConfigBench;
  beforeEach(() => {
    bench = new ConfigBench();
  });
  afterEach(() => bench.dispose());

  const id = "127.0.0.1:3181";
  const bookie = (...lines: string[]) => bench.loadOnly("bookie", "advertisedAddress=127.0.0.1", ...lines);
  const former = (name: string): string => path.join(bench.temporary, `data/bk/${name}`);
  const own = (name: string): string => path.join(bench.root, name);
  const cookie = (ledgers: string, journalDir: string, bookieHost = id): void =>
    bench.write(
      `${ledgers}/VERSION`,
      encodeCookie({ bookieHost, journalDir, ledgerDirs: `1\t${ledgers}`, instanceId: "mine" }),
    );
  const journal = (directory: string): void => bench.write(`${directory}/identity`);
  const apacheLines = () => [`journalDirectories=${own("journal")}`, `ledgerDirectories=${own("ledgers")}`];

  describe("of a bookie", () => {
    it("is stored under the home directory when it is new", () => {
      expect(bookie()).to.include({
        journalDirectory: path.join(bench.home, "quorumlog/bookie-3181/journal"),
        ledgerDirectory: path.join(bench.home, "quorumlog/bookie-3181/ledgers"),
      });
    });

    it("stays in the former default directories when the cookie there is its own", () => {
      cookie(former("ledgers"), former("journal"));
      journal(former("journal"));
      const settings = bookie();
      expect(settings).to.include({
        journalDirectory: former("journal"),
        ledgerDirectory: former("ledgers"),
      });
      expect(settings.warnings.join()).to.contain(former("ledgers")).and.to.contain(former("journal"));
      expect(refusal(() => bookie("ledgerDirectorys=/srv/a"))).to.contain(`using ${former("ledgers")}`);
      expect(bookie(...apacheLines()).warnings.join()).to.contain(`${former("ledgers")} holds data`);
    });

    it("is refused, with the line to add, when the former directory is another's or a second one exists", () => {
      const line = `ledgerDirectories=${former("ledgers")}`;
      bench.write(`${former("ledgers")}/checkpoint`);
      expect(refusal(() => bookie()))
        .to.contain("an unknown bookie")
        .and.to.contain(line);
      cookie(former("ledgers"), former("journal"), "127.0.0.1:3182");
      expect(refusal(() => bookie()))
        .to.contain("127.0.0.1:3182")
        .and.to.contain(line);
      cookie(former("ledgers"), former("journal"));
      cookie(path.join(bench.home, "quorumlog/bookie-3181/ledgers"), own("journal"));
      expect(refusal(() => bookie())).to.contain(line);
      expect(bookie(line).ledgerDirectory).to.equal(former("ledgers"));
    });

    it("keeps the journal that was written while journalDirectories was ignored, until it is moved", () => {
      cookie(own("ledgers"), former("journal"));
      expect(bookie(...apacheLines()).journalDirectory, "moved").to.equal(own("journal"));
      journal(former("journal"));
      const { journalDirectory, warnings } = bookie(...apacheLines());
      expect(journalDirectory).to.equal(former("journal"));
      expect(warnings.join()).to.contain(`move the journal's files to ${own("journal")}`);
      journal(own("journal"));
      const line = `journalDirectory=${own("journal")}`;
      expect(
        refusal(() => bookie(...apacheLines())),
        "copied",
      ).to.contain(line);
      expect(bookie(line, `ledgerDirectories=${own("ledgers")}`).journalDirectory).to.equal(own("journal"));
    });

    it("keeps the journal in journalDirectory when both keys are set", () => {
      cookie(own("ledgers"), own("older"));
      journal(own("older"));
      expect(bookie(...apacheLines(), `journalDirectory=${own("older")}`).journalDirectory).to.equal(
        own("older"),
      );
    });

    it("never takes a journal that another bookie's cookie names, or that its own does not", () => {
      journal(former("journal"));
      expect(bookie(...apacheLines()).journalDirectory, "a new bookie").to.equal(own("journal"));
      cookie(own("ledgers"), own("journal"));
      expect(bookie(...apacheLines()).journalDirectory, "a lost journal").to.equal(own("journal"));
      cookie(own("ledgers"), former("journal"));
      cookie(former("ledgers"), former("journal"), "127.0.0.1:3182");
      expect(refusal(() => bookie(...apacheLines()))).to.contain("unclear");
    });
  });

  describe("in a bookie's metadata", () => {
    const lines = ["metadataServiceUri=zk://new:1/b", "zkServers=old:1", "zkLedgersRootPath=/a"];
    /** @param ids the cluster id at each server list; null for none. Other servers do not respond. */
    const resolved = async (ids: { readonly [servers: string]: string | null }): Promise<string> => {
      const clusterAt: ClusterAt = async ({ zkServers }) =>
        zkServers in ids ? { id: ids[zkServers] ?? undefined } : "no-answer";
      return await withOwnCluster(bookie(...apacheLines(), ...lines), clusterAt).then(
        ({ zkServers, ledgersRoot }) => zkServers + ledgersRoot,
        (error) => `${error.code}: ${error.message}`,
      );
    };

    it("is at metadataServiceUri for a new bookie, and for one whose cluster is there", async () => {
      expect(await resolved({})).to.equal("new:1/b");
      cookie(own("ledgers"), own("journal"));
      expect(await resolved({ "new:1": "mine", "old:1": "mine" })).to.equal("new:1/b");
    });

    it("stays at the former location when its cluster is only there", async () => {
      cookie(own("ledgers"), own("journal"));
      expect(await resolved({ "new:1": null, "old:1": "mine" })).to.equal("old:1/a");
      expect(await resolved({ "new:1": "other", "old:1": "mine" })).to.equal("old:1/a");
      expect(await resolved({ "new:1": null, "old:1": "other" })).to.equal("new:1/b");
    });

    it("fails startup, with the lines to add, when one of the two locations does not respond", async () => {
      cookie(own("ledgers"), own("journal"));
      const advice = "zkServers=old:1 and zkLedgersRootPath=/a";
      expect(await resolved({ "old:1": "mine" }))
        .to.match(/^unavailable/)
        .and.to.contain(advice);
      expect(await resolved({ "new:1": null }))
        .to.match(/^bad-configuration/)
        .and.to.contain(advice);
    });
  });

  describe("of a broker", () => {
    const broker = (...lines: string[]) => bench.loadOnly("broker", ...lines);
    const formerStore = (): string => path.join(bench.temporary, "rmqstore/node00");
    const store = (root: string, group: string, node = "n0"): void =>
      bench.write(
        `${root}/quorumlog/log/identity`,
        encodeIdentity({
          ...{ formatVersion, cluster: "", group: groupId(group), node: nodeId(node) },
          ...{ directoryId: "0".repeat(16), voters: [], stage: "active" },
        }),
      );

    it("is stored in ~/store when it is new, but not for an empty file or over RocketMQ's commit log", () => {
      expect(broker("brokerName=a").directory).to.equal(path.join(bench.home, "store"));
      expect(refusal(() => broker("# nothing"))).to.contain("sets no key");
      bench.write(`${bench.home}/store/commitlog/${"0".repeat(20)}`);
      expect(refusal(() => broker("brokerName=a"))).to.contain(
        `storePathRootDir=${path.join(bench.home, "store")}`,
      );
    });

    it("stays in the former default directory when the identity there is its own", () => {
      for (const [group, lines] of [
        ["a", ["brokerName=a"]],
        ["a.0123456789ab", ["brokerName=a"]],
        ["RaftNode00", []],
      ] as const) {
        store(formerStore(), group);
        const { directory, warnings } = broker(...lines);
        expect(directory).to.equal(formerStore());
        expect(warnings.join()).to.contain("holds this broker's data");
      }
    });

    it("is refused, with the line to add, when the former directory is another's or a second one exists", () => {
      const line = `storePathRootDir=${formerStore()}`;
      store(formerStore(), "b");
      expect(refusal(() => broker("brokerName=a")))
        .to.contain("n0 of b")
        .and.to.contain(line);
      store(formerStore(), "a", "n1");
      expect(refusal(() => broker("brokerName=a"))).to.contain("n1 of a");
      store(path.join(bench.home, "store"), "a");
      expect(broker("brokerName=a").directory).to.equal(path.join(bench.home, "store"));
      store(formerStore(), "a");
      expect(refusal(() => broker("brokerName=a"))).to.contain(line);
    });

    it("stays below storePathRootDir when storePathCommitLog names another disk", () => {
      const lines = [`storePathRootDir=${own("store")}`, `storePathCommitLog=${own("big")}`];
      expect(refusal(() => broker(...lines))).to.contain("New messages are stored in");
      store(own("store"), "RaftNode00");
      expect(broker(...lines).warnings.join()).to.contain("New messages are stored in");
    });
  });

  it("of a metadata server is not left behind by a new dataLogDir", () => {
    bench.write(`${own("zk")}/quorumlog/metadata/identity`);
    const load = () => bench.load("metadata", `dataLogDir=${own("log")}`);
    expect(refusal(load)).to.contain(`Move it to ${own("log/quorumlog")}`);
    bench.write(`${own("log")}/quorumlog/metadata/identity`);
    expect(refusal(load)).to.equal("accepted");
  });
});
