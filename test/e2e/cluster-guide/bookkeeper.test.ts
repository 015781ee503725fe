import { expect } from "chai";
import { guideShell } from "../support/guide-shell.ts";

const service = "distributedlog-service";
const bookies = [1, 2, 3] as const;

/** The section "Bookkeeper" of DistributedLog's cluster guide, command by command. */
describe("e2e: the cluster guide, Bookkeeper", () => {
  const { shell, type } = guideShell();
  const zkshell = async (...lines: readonly string[]): Promise<string> => {
    const output = await shell.pipe(`./${service}/bin/dlog zkshell localhost:2181`, lines);
    return output.output.split("path:null\n")[1] ?? "";
  };
  /** Edits a configuration file as the guide does. */
  const edit = (bookie: number, text: string): Promise<string> =>
    type(`cat >> ${service}/conf/bookie-${bookie}.conf << 'END'\n${text}\nEND`);

  before(() => shell.startZookeeper());

  it("accepts the guide's configuration, including its stray line numbers", async () => {
    for (const bookie of bookies) {
      await type(`cp ${service}/conf/bookie.conf.template ${service}/conf/bookie-${bookie}.conf`);
      await edit(bookie, "zkServers=localhost:2181");
      await edit(bookie, "zkLedgersRootPath=/messaging/bookkeeper/ledgers");
      await edit(
        bookie,
        `# Port that bookie server listen on\nbookiePort=318${bookie}\n# Exporting codahale stats\n185 codahaleStatsHttpPort=900${bookie}`,
      );
      await edit(
        bookie,
        `journalDirectory=/tmp/data/bk-${bookie}/journal\nledgerDirectories=/tmp/data/bk-${bookie}/ledgers\nindexDirectories=/tmp/data/bk-${bookie}/ledgers`,
      );
    }
    // Shorten the session of the bookie that is killed below.
    await edit(2, "zkTimeout=4000");
  });

  it("formats the metadata, once its root exists", async () => {
    const metaformat = `BOOKIE_CONF=\${DL_HOME}/${service}/conf/bookie-1.conf ./${service}/bin/dlog bkshell metaformat`;
    const early = await shell.type(metaformat);
    expect(early.code).to.equal(78);
    expect(early.output).to.contain("/messaging/bookkeeper with zkshell first");
    await zkshell(
      "create /messaging ''",
      "create /messaging/bookkeeper ''",
      "create /messaging/bookkeeper/ledgers ''",
    );
    const asked = await shell.pipe(metaformat, ["Y"]);
    expect(asked.output).to.equal("Are you sure to format bookkeeper metadata ? (Y or N) \n");
    expect(asked.code).to.equal(0);
    expect((await shell.type(metaformat)).code, "nobody answers").to.equal(64);
  });

  it("formats and starts three bookies, which register", async () => {
    for (const bookie of bookies)
      await type(
        `BOOKIE_CONF=\${DL_HOME}/${service}/conf/bookie-${bookie}.conf ./${service}/bin/dlog bkshell bookieformat`,
      );
    for (const bookie of bookies)
      await type(
        `SERVICE_PORT=318${bookie} ./${service}/bin/dlog-daemon.sh start bookie --conf \${DL_HOME}/${service}/conf/bookie-${bookie}.conf`,
      );
    expect(await zkshell("ls /messaging/bookkeeper/ledgers/available")).to.equal(
      "[127.0.0.1:3181, 127.0.0.1:3182, 127.0.0.1:3183, readonly]\n",
    );
    // The guide's configuration causes no warning but those about /tmp.
    const warnings = (await type("cat $DLOG_LOG_DIR/dlog-bookie-*.log")).match(/"level":40.*/g);
    expect(warnings.map((line) => line.includes("temporary directory"))).to.deep.equal(Array(6).fill(true));
  });

  it("exposes health and metrics", async () => {
    expect(await type("curl -s localhost:9001/ping")).to.equal("pong");
    const stats = JSON.parse(await type("curl -s localhost:9001/metrics?pretty=true")) as object;
    expect(stats).to.have.property("quorumlog_bookie_ledgers");
    expect(await type("curl -s localhost:9002/metrics")).to.contain("\nquorumlog_bookie_ledgers 0\n");
  });

  it("stops a bookie, and starts it read-only", async () => {
    expect(
      await type(`SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh stop bookie`),
    ).to.equal(`doing stop bookie ...
stopping bookie
Shutdown is in progress... Please wait...
Shutdown completed.
`);
    await type(
      `SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh start bookie --conf \${DL_HOME}/${service}/conf/bookie-1.conf --readonly`,
    );
    const seen = await zkshell(
      "ls /messaging/bookkeeper/ledgers/available",
      "ls /messaging/bookkeeper/ledgers/available/readonly",
    );
    expect(seen).to.equal("[127.0.0.1:3182, 127.0.0.1:3183, readonly]\n[127.0.0.1:3181]\n");
  });

  it("restarts after a kill and replaces its old registration", async () => {
    await type("kill -9 $(cat $DLOG_PID_DIR/dlog-bookie-3182.pid)");
    await type(
      `SERVICE_PORT=3182 ./${service}/bin/dlog-daemon.sh start bookie --conf \${DL_HOME}/${service}/conf/bookie-2.conf`,
    );
    // Longer than the session of the process that was killed.
    await type("sleep 5");
    expect(await zkshell("ls /messaging/bookkeeper/ledgers/available")).to.contain("127.0.0.1:3182");
  });
});
