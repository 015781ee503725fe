import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { operations } from "#core/metadata/codes";
import { setDataRequest } from "#core/metadata/records";
import { projectRoot } from "../support/sources.ts";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";
import { quorumlog } from "./support/run.ts";
import { connectAsSuper, readAllZnodes, superLine } from "./support/znodes.ts";

/** The files of a server of ZooKeeper 3.9.3, and what its last client saw. */
const source = path.join(projectRoot, "test/golden/zookeeper-files");
const seen = JSON.parse(fs.readFileSync(path.join(source, "client.json"), "utf8"));
const importing = ["import", "zookeeper", "--from", source];
const session = { sessionId: BigInt(seen.session), passwd: Buffer.from(seen.password, "hex") };

describe("e2e: quorumlog import zookeeper", () => {
  let ensemble: TestEnsemble;
  before(async () => {
    ensemble = await testEnsemble(3, [superLine]);
  });
  after(() => ensemble.dispose());

  it("creates an ensemble that serves with a majority, keeps sessions, and refills a lost disk", async () => {
    const to = path.join(ensemble.root, "imported");
    // What a killed import leaves behind.
    fs.mkdirSync(path.join(to, "import.unfinished/server.1/quorumlog/metadata"), { recursive: true });
    const run = await quorumlog([
      ...importing,
      "--to",
      to,
      "--servers",
      "3,1,2",
      "--last-zxid",
      `0x${BigInt(seen.zxid).toString(16)}`,
    ]);
    expect(run.code, run.stderr).to.equal(0);
    expect(run.stdout.toString()).to.match(/digest +matches/);
    expect(fs.readdirSync(to)).to.deep.equal(["server.1", "server.2", "server.3"]);
    const [first, second, third] = ensemble.servers;
    for (const [at, { data: dataDir }] of [first, second].entries()) {
      fs.rmSync(dataDir, { recursive: true });
      fs.renameSync(path.join(to, `server.${at + 1}`), dataDir);
    }
    await Promise.all([first, second].map((server) => server.start()));
    const resumed = await connectAsSuper(second.port, { session, lastZxidSeen: BigInt(seen.zxid) });
    expect(resumed.session.sessionId).to.equal(session.sessionId);
    expect(await readAllZnodes(resumed.client)).to.deep.equal(seen.znodes);
    const { zxid } = await resumed.client.call(operations.setData, (w) =>
      setDataRequest.put(w, { path: "/", data: null, version: -1 }),
    );
    expect(zxid).to.equal(BigInt(seen.zxid) + 1n);
    const expected = await readAllZnodes(resumed.client);

    await third.start();
    const { client } = await connectAsSuper(third.port);
    expect(await readAllZnodes(client)).to.deep.equal(expected);
  });

  it("accepts the id 0, as server.N lines do", async () => {
    const to = path.join(ensemble.root, "zero");
    const run = await quorumlog([...importing, "--to", to, "--servers", "0", "--last-zxid", "unknown"]);
    expect(run.code, run.stderr).to.equal(0);
    expect(fs.readFileSync(path.join(to, "myid"), "utf8")).to.equal("0\n");
  });

  it("imports nothing without the zxid that ZooKeeper reported, or from files that lack it", async () => {
    const to = path.join(ensemble.root, "refused");
    const unchecked = await quorumlog([...importing, "--to", to]);
    expect(`${unchecked.code} ${unchecked.stderr}`).to.match(/^64 .*--last-zxid unknown/s);
    const later = `0x${(BigInt(seen.zxid) + 1n).toString(16)}`;
    const behind = await quorumlog([...importing, "--to", to, "--last-zxid", later]);
    expect(`${behind.code} ${behind.stderr}`).to.match(/^78 .*the files lack it/s);
    expect(fs.existsSync(path.join(to, "myid"))).to.equal(false);
  });

  it("reports invalid arguments and a missing source", async () => {
    const wrongIds = ["1,1", "256", "1,", "1,2,3,4,5,6,7,8"].map((ids) => ["--to", "x", "--servers", ids]);
    for (const args of [[], ["--to", ""], ["--dry-run", "--last-zxid", "12"], ...wrongIds])
      expect((await quorumlog([...importing, ...args])).code, args.join()).to.equal(64);
    const run = await quorumlog([
      "import",
      "zookeeper",
      "--from",
      path.join(ensemble.root, "none"),
      "--dry-run",
      "--json",
    ]);
    expect([run.code, JSON.parse(run.stderr).error.code]).to.deep.equal([78, "bad-configuration"]);
  });
});
