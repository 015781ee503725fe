import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";
import { guideShell } from "../support/guide-shell.ts";

const service = "distributedlog-service";
/** Leaves a ledger open, as a killed writer would, and prints its id. */
const openLedger = `
import { LedgerClient } from "${projectRoot}//dist/prod/index.js";
const client = new LedgerClient({ ledgersRoot: "/messaging/bookkeeper/ledgers" });
const ledger = await client.create();
await ledger.append("one");
console.log(String(ledger.ledgerId));
process.exit();`;
const conf = (bookie: number): string => `${service}/conf/bookie-${bookie}.conf`;

describe("e2e: bookies that lose their disks", () => {
  const { shell, type } = guideShell();
  const bkshell = (command: string): Promise<string> =>
    type(`BOOKIE_CONF=${conf(1)} ${service}/bin/dlog bkshell ${command}`);
  const stop = (bookie: number): Promise<string> =>
    type(`SERVICE_PORT=318${bookie} ${service}/bin/dlog-daemon.sh stop bookie`);
  const startCommand = (bookie: number): string =>
    `SERVICE_PORT=318${bookie} ${service}/bin/dlog-daemon.sh start bookie --conf ${conf(bookie)}`;
  const start = (bookie: number): Promise<string> => type(startCommand(bookie));

  before(() => shell.startBookies());

  it("rejoin automatically, with their entries re-replicated", async () => {
    await bkshell("simpletest -ensemble 3 -writeQuorum 3 -ackQuorum 2 -numEntries 200");
    const ledger = /\d+/.exec(await bkshell("listledgers"))?.[0] ?? "";
    expect(ledger).to.not.equal("");
    await stop(2);
    await type("rm -r /tmp/data/bk-2");
    await start(2);
    const has = `[ "$(BOOKIE_CONF=${conf(1)} ${service}/bin/dlog bkshell readledger -l ${ledger} -b 127.0.0.1:3182 | wc -l)" -ge 200 ]`;
    await type(`timeout 50 bash -c 'until ${has}; do sleep 0.5; done'`);
    for (const bookie of [1, 3]) await stop(bookie);
    const read = await bkshell(`readledger -l ${ledger}`);
    expect(read.split("\n").length).to.be.above(200);
    for (const bookie of [1, 3]) await start(bookie);
  });

  it("refuse a disk that has since been replaced, even one written by an older build", async () => {
    await stop(2);
    await type("mv /tmp/data/bk-2 /tmp/data/old-2");
    await start(2);
    await stop(2);
    // Older builds do not write the `born` file.
    for (const change of ["true", "rm /tmp/data/bk-2/ledgers/born"]) {
      await type(`rm -r /tmp/data/bk-2 && cp -a /tmp/data/old-2 /tmp/data/bk-2 && ${change}`);
      const output = await type(`! ${startCommand(2)}`);
      expect(output).to.contain("has served from another disk since").and.to.contain("bkshell bookieformat");
    }
    await type(`BOOKIE_CONF=${conf(2)} ${service}/bin/dlog bkshell bookieformat -n -f`);
    await start(2);
  });

  it("serve although too many are lost to close a ledger, and leave that to the operator", async () => {
    const ledger = (await type(`node --input-type=module -e '${openLedger}'`)).trim();
    for (const bookie of [1, 2]) await stop(bookie);
    await type("rm -r /tmp/data/bk-1 /tmp/data/bk-2");
    for (const bookie of [1, 2]) await start(bookie);
    const remedy = `bkshell closeledger -l ${ledger}`;
    await type(
      `timeout 60 bash -c 'until grep -q "${remedy}" $DLOG_LOG_DIR/dlog-bookie-3181.log; do sleep 0.5; done'`,
    );
    expect(await type("curl -s localhost:9001/readyz")).to.contain("waiting for copies");
    expect(await bkshell(`closeledger -l ${ledger} -f`)).to.contain("Its last entry is 0.");
    const serve = "curl -sf localhost:9001/readyz && curl -sf localhost:9002/readyz";
    await type(`timeout 60 bash -c 'until ${serve}; do sleep 0.5; done'`);
    expect(await bkshell(`readledger -l ${ledger} -b 127.0.0.1:3181 -m`)).to.contain("one");
  });

  it("report a lost bookie once", async () => {
    await bkshell("simpletest -ensemble 3 -writeQuorum 3 -ackQuorum 2 -numEntries 10");
    for (const bookie of [1, 3]) {
      await type(`echo lostBookieRecoveryDelay=1 >> ${conf(bookie)}`);
      await stop(bookie);
      await start(bookie);
    }
    await stop(2);
    const logs = "cat $DLOG_LOG_DIR/dlog-bookie-318[13].log";
    const lost = "bookie 127.0.0.1:3182 is considered lost";
    // A slow restart above also leaves ledgers under-replicated, so that line alone does not show this loss.
    for (const line of [lost, "under-replicated ledgers.*\\(1 bookies are needed\\| must be replaced\\)"])
      await type(`timeout 40 bash -c 'until ${logs} | grep -q "${line}"; do sleep 0.5; done'`);
    expect(await type(`${logs} | grep -c "${lost}"`)).to.equal("1\n");
  });
});
