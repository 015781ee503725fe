import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { apacheRelease, type RunningSystem, startSystem } from "#bench/metadata/systems";
import { shortLivedJvm } from "#harness/java";
import { word } from "#harness/servers/stream-cluster";
import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { quorumlog } from "../../e2e/support/run.ts";
import { freePortRange } from "../../support/free-ports.ts";
import { AcceptanceProgram } from "./run-checks.ts";

describe("acceptance: Kafka moves from Apache ZooKeeper to three metadata servers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("kafka");
  let apache: RunningSystem;
  let ensemble: TestEnsemble;
  after(() => Promise.all([apache?.stop(), ensemble?.dispose()]));

  async function migrate(): Promise<void> {
    const [, zxid] = /^Zxid: (\S+)/m.exec(await word(apache.port, "srvr"));
    await apache.stop();
    const to = path.join(ensemble.root, "imported");
    const run = await quorumlog([
      "import",
      "zookeeper",
      "--from",
      apache.dataDir,
      "--to",
      to,
      "--servers",
      "1,2,3",
      "--last-zxid",
      zxid,
    ]);
    expect(run.code, run.stderr).to.equal(0);
    for (const [at, { data: dataDir }] of ensemble.servers.entries()) {
      fs.rmSync(dataDir, { recursive: true });
      fs.renameSync(path.join(to, `server.${at + 1}`), dataDir);
    }
    await ensemble.startAll();
  }

  it("keeps its topics, records and committed offsets", async () => {
    ensemble = await testEnsemble(3, ["tickTime=2000", "maxClientCnxns=0"]);
    const release = apacheRelease("3.9.3", ["-Xmx128m", ...shortLivedJvm]);
    apache = await startSystem(release, path.join(ensemble.root, "apache"), 1, ["snapCount=100"]);
    const places = [
      `127.0.0.1:${apache.port}`,
      ensemble.hosts,
      program.directory,
      `${await freePortRange(3)}`,
    ];
    await program.run(["KafkaMigration", ...places], { import: migrate });
    program.expectOutcomes({ passed: 4 });
  });
});
