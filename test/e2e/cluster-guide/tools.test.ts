import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";
import { guideShell } from "../support/guide-shell.ts";

const service = "distributedlog-service";
const path = "/messaging/distributedlog/mynamespace";
const namespace = `distributedlog://127.0.0.1:2181${path}`;

/** Writes 30 records of 400 bytes sequentially, with transaction ids 1000 to 1029. */
const writer = `
import { StreamClient } from "${projectRoot}//dist/prod/index.js";
const client = new StreamClient({ namespace: "${namespace}" });
for (let n = 0; n < 30; n++)
  await client.append("s", \`record \${n} \`.padEnd(400, "."), { txid: BigInt(1000 + n) });
await client.close();
`;

describe("e2e: the stream and ledger tools", () => {
  const { shell, type } = guideShell();
  /** Only standard output. */
  const tool = (command: string, args = "", code = 0): Promise<string> =>
    type(`${service}/bin/dlog tool ${command} -u ${namespace} ${args} 2>messages`, code);
  const bkshell = (command: string, args: string, code = 0): Promise<string> =>
    type(
      `BOOKIE_CONF=${service}/conf/bookie-1.conf ${service}/bin/dlog bkshell ${command} ${args} 2>messages`,
      code,
    );
  const records = async (args: string): Promise<readonly { txid: string; data: string }[]> =>
    (await tool("dump", `-s s --json ${args}`))
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line));

  before(async () => {
    await shell.startBookies();
    await type(
      `${service}/bin/dlog admin bind -s 127.0.0.1:2181 -l /messaging/bookkeeper/ledgers -c ${namespace}`,
    );
    await tool("create", "-r s -e ,-empty -f");
    await type(`sed -i s/^maxLogSegmentBytes=.*/maxLogSegmentBytes=4000/ ${service}/conf/write_proxy.conf`);
    await type(
      `WP_CONF_FILE=${shell.home}/${service}/conf/write_proxy.conf WP_SHARD_ID=1 WP_SERVICE_PORT=4181 WP_STATS_PORT=20001 ${service}/bin/dlog-daemon.sh start writeproxy`,
    );
    const written = await shell.pipe("node --input-type=module -", writer.split("\n"));
    expect(written).to.deep.equal({ output: "", code: 0 });
  });

  it("shows a stream with its segments", async () => {
    const shown = JSON.parse(await tool("show", "-s s --json -lp"));
    expect(shown).to.deep.include({ stream: "s", isEnded: false, records: 30 });
    expect(shown.first).to.deep.equal({ dlsn: { segment: 1, entryId: 0, slot: 0 }, txid: "1000" });
    expect(shown.last.txid).to.equal("1029");
    expect(shown.segments).to.have.length(3);
    expect(Object.keys(shown.placement)).to.have.length(3);
    const text = await tool("show", "-s s -fl 2 -ll 3");
    expect(text).to.match(
      /^Stream : \(firstTxId=1000, lastTxid=1029, firstDlsn=DLSN\{.*recordCount=30\)\nLedgers :\n2\t: \[/,
    );
    expect(text.split("\n")).to.have.length(5);
    expect(await tool("show", "-s s-empty")).to.contain("recordCount=0");
    await tool("show", "-s absent", 1);
    expect(await type("cat messages")).to.contain("stream absent");
  });

  it("dumps records from any position, and stops at the end of the stream", async () => {
    expect((await records("")).map(({ txid }) => Number(txid) - 1000)).to.deep.equal([...Array(30).keys()]);
    const some = await records("-o 1011 -l 2");
    expect(some.map(({ data }) => data.slice(0, 9))).to.deep.equal(["record 11", "record 12"]);
    expect((await records("-n 2"))[0]).to.deep.include({ txid: "1010" });
    expect(await tool("dump", "-s s -o 1029 -x")).to.contain("7265636f7264203239");
  });

  it("counts records, and truncates and deletes streams with their ledgers", async () => {
    expect(await tool("count", "-s s 1,0,0")).to.equal("30\n");
    expect(await tool("count", "-s s 1,0,0 2,0,0")).to.equal("11\n");
    const asked = await shell.pipe(
      `${service}/bin/dlog tool truncate_stream -u ${namespace} -s s -dlsn 2,1,0`,
      ["y"],
    );
    expect(asked.output).to.contain("11 records");
    expect((await records("-l 1"))[0]).to.deep.include({ txid: "1011" });
    await tool("delete", "-s s", 64);
    await tool("delete", "-s s -f");
    await tool("show", "-s s", 1);
    expect(await tool("list")).to.equal("s-empty\n");
  });

  it("lists, shows, reads, restores and deletes ledgers", async () => {
    const tested = await bkshell("simpletest", "-ensemble 3 -writeQuorum 3 -ackQuorum 2 -numEntries 150");
    const id = /^Ledger ID: (\d+)\n150 entries written to ledger \1, and 150 read back\n$/.exec(tested)?.[1];
    expect(id, tested).to.be.a("string");
    const list = async (): Promise<string> => await bkshell("listledgers", "-bookieid 127.0.0.1:3181");
    expect(await list()).to.equal(`ledgerID: ${id}\n`);
    const metadata = JSON.parse(await bkshell("ledgermetadata", `-l ${id} --json`));
    expect(metadata).to.deep.include({ ledgerId: id, state: "CLOSED", lastEntryId: 149 });
    expect(await bkshell("readledger", `-l ${id} -fe 7 -le 8 -m`)).to.equal(
      `--------- Lid=${id}, Eid=7, EntrySize=7 ---------\nentry 7\n--------- Lid=${id}, Eid=8, EntrySize=7 ---------\nentry 8\n`,
    );
    expect(await bkshell("readledger", `-l ${id} -b 127.0.0.1:3182 -fe 149 --json`)).to.equal(
      `{"ledgerId":"${id}","entryId":149,"data":"entry 149"}\n`,
    );
    await bkshell("ledgermetadata", `-l ${id} -dumptofile saved`);
    await bkshell("deleteledger", `-l ${id} -f`);
    await bkshell("deleteledger", `-l ${id} -f`, 1);
    expect(await list()).to.equal("");
    await bkshell("ledgermetadata", `-l ${id} -restorefromfile saved`);
    await bkshell("ledgermetadata", `-l ${id} -restorefromfile saved`, 1);
    await bkshell("ledgermetadata", `-l ${id} -restorefromfile saved -update`);
    expect(await bkshell("listledgers", "-m")).to.match(
      new RegExp(
        `^ledgerID: ${id}\\nLedgerMetadata\\{.*state=CLOSED, length=1\\d+, lastEntryId=149,.*\\}\\n$`,
      ),
    );
  });
});
