import { expect } from "chai";
import { guideShell } from "../support/guide-shell.ts";

const service = "distributedlog-service";
const runner =
  "./distributedlog-tutorials/distributedlog-basic/bin/runner run com.twitter.distributedlog.basic";
const path = "/messaging/distributedlog/mynamespace";
const namespace = `distributedlog://127.0.0.1:2181${path}`;
const proxies = `'zk!127.0.0.1:2181!${path}/.write_proxy'`;
const streams = Array.from({ length: 11 }, (_, n) => `stream-${n}`).join(",");

/** The sections from "Write Proxy" to the end of DistributedLog's cluster guide. */
describe("e2e: the cluster guide, Write Proxy", () => {
  const { shell, type } = guideShell();
  const proxy = (shard: number, action: "start" | "stop"): Promise<string> =>
    type(
      `WP_SHARD_ID=${shard} WP_SERVICE_PORT=418${shard} WP_STATS_PORT=2000${shard} ./${service}/bin/dlog-daemon.sh ${action} writeproxy`,
    );
  const until = (condition: string): Promise<string> =>
    type(`for _ in $(seq 300); do ${condition} && break; sleep 0.1; done; ${condition}`);
  /** Waits until the reader has printed the marker and `count` records after it. */
  const untilRead = (stream: string, count: number): Promise<string> =>
    until(`[ $(grep -c 'from stream ${stream}$' read.txt) -gt ${count} ]`);
  /** The reader starts at a stream's last record, so it misses nothing once it has printed a marker. */
  const attachReader = async (stream: string): Promise<void> => {
    await type(`./${service}/bin/quorumlog stream append ${stream} marker --namespace ${namespace}`);
    await untilRead(stream, 0);
  };
  const startWriter = (stream: string): Promise<string> =>
    type(
      `{ ${runner}.RecordGenerator ${proxies} ${stream} 100 > ${stream}.out 2> ${stream}.err & } ; echo $! > ${stream}.pid`,
    );
  /** @returns how many records were acknowledged. Fails if any was not. */
  const stopWriter = async (stream: string): Promise<number> => {
    await type(`kill -INT $(cat ${stream}.pid); wait $(cat ${stream}.pid) || { cat ${stream}.err; false; }`);
    return Number(/^(\d+) records acknowledged\n$/.exec(await type(`cat ${stream}.out`))?.[1]);
  };
  /** The records of a stream that the reader has printed. */
  const read = async (stream: string): Promise<readonly string[]> => {
    const shown = await type("cat read.txt");
    return [...shown.matchAll(/"""\nReceived record DLSN\{(.*?)\} from stream (.*)\n"""\n(record-\d+)\n/g)]
      .filter(([, , from]) => from === stream)
      .map(([, dlsn = ""]) => dlsn);
  };

  before(async () => {
    await shell.startBookies();
    // The previous section of the guide leaves the first bookie read-only.
    const daemon = `SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh`;
    await type(`${daemon} stop bookie`);
    await type(`${daemon} start bookie --conf \${DL_HOME}/${service}/conf/bookie-1.conf --readonly`);
    await type(
      `${service}/bin/dlog admin bind -dlzr 127.0.0.1:2181 -dlzw 127.0.0.1:2181 -s 127.0.0.1:2181 -bkzr 127.0.0.1:2181 -l /messaging/bookkeeper/ledgers -i false -r true -c ${namespace}`,
    );
  });

  it("starts three proxies, which register themselves", async () => {
    for (const shard of [1, 2, 3]) await proxy(shard, "start");
    const output = await shell.pipe(`./${service}/bin/dlog zkshell localhost:2181`, [
      `ls ${path}/.write_proxy`,
    ]);
    expect(output.output).to.contain("[member_0000000000, member_0000000001, member_0000000002]");
    expect(await type("curl -s localhost:20001/ping")).to.equal("pong");
  });

  it("creates streams, writes to them at a set rate and tails them", async () => {
    await shell.pipe(`./${service}/bin/dlog tool create -u ${namespace} -r stream- -e 0-10`, ["Y"]);
    await type(
      `{ ${runner}.MultiReader ${namespace} ${streams} > read.txt 2> complaints.txt & } ; echo $! > reader.pid`,
    );
    const written = ["stream-0", "stream-1"];
    for (const stream of written) await attachReader(stream);
    for (const stream of written) await startWriter(stream);
    for (const stream of written) {
      await untilRead(stream, 200);
      const count = await stopWriter(stream);
      await untilRead(stream, count);
      expect(await read(stream)).to.have.length(count);
    }
    expect(await type("cat complaints.txt")).to.equal("");
  });

  it("loses and reorders nothing while proxies restart", async () => {
    await attachReader("stream-2");
    await startWriter("stream-2");
    // Records must arrive before, during and after each outage.
    const progress = async (): Promise<string> => untilRead("stream-2", (await read("stream-2")).length + 50);
    for (const shard of [1, 2, 3, 1]) {
      await progress();
      await proxy(shard, "stop");
      await progress();
      await proxy(shard, "start");
    }
    await progress();
    const count = await stopWriter("stream-2");
    await untilRead("stream-2", count);
    const shown = await read("stream-2");
    expect(shown).to.have.length(count);
    expect(new Set(shown).size).to.equal(count);
    const times = [...(await type("cat read.txt")).matchAll(/from stream stream-2\n"""\nrecord-(\d+)/g)];
    const sent = times.map(([, time]) => Number(time));
    expect([...sent].sort((a, b) => a - b)).to.deep.equal(sent);
  });

  it("reports why writes are blocked while there are too few bookies", async () => {
    await type(`SERVICE_PORT=3182 ./${service}/bin/dlog-daemon.sh stop bookie`);
    const reason = "3 bookies are needed, but only 1 are writable";
    await startWriter("stream-3");
    await until(`grep "^waiting: .*${reason}" stream-3.err`);
    await type("kill -9 $(cat stream-3.pid)");
    expect(await type("cat $DLOG_LOG_DIR/dlog-writeproxy-*.log")).to.contain(reason);
  });
});
