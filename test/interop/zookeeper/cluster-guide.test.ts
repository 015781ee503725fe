import { expect } from "chai";
import { guideShell } from "../../e2e/support/guide-shell.ts";
import { requireJava } from "../support/java.ts";
import { serverArguments } from "./apache-zookeeper.ts";

const service = "distributedlog-service";
const path = "/messaging/distributedlog/mynamespace";
const namespace = `distributedlog://127.0.0.1:2181${path}`;

/** The commands of DistributedLog's cluster guide that read or write metadata, with Apache ZooKeeper as the metadata server. */
describe("interop: the cluster guide, with Apache ZooKeeper @slow", () => {
  const zkshell = async (...lines: readonly string[]): Promise<string> => {
    const output = await shell.pipe(`./${service}/bin/dlog zkshell localhost:2181`, lines);
    return output.output.split("path:null\n")[1] ?? "";
  };
  const bind = (ledgers: string, uri: string, more: string): Promise<string> =>
    type(
      `${service}/bin/dlog admin bind -dlzr 127.0.0.1:2181 -dlzw 127.0.0.1:2181 -s 127.0.0.1:2181 -bkzr 127.0.0.1:2181 -l ${ledgers} -i false -r true ${more} ${uri}`,
    );

  const classPath = requireJava("bench/peers/zookeeper");
  const { shell, type } = guideShell();
  before(async () => {
    await shell.startBookies(`java ${serverArguments(classPath()).join(" ")}`);
  });

  it("shows its nodes in the shell, and the bookies that registered", async () => {
    const seen = await zkshell("ls /messaging/bookkeeper/ledgers/available", "create /messaging 'again'");
    expect(seen).to.equal(
      "[127.0.0.1:3181, 127.0.0.1:3182, 127.0.0.1:3183, readonly]\nNode already exists: /messaging\n",
    );
  });

  it("moves a bookie that is started read-only, and replaces the registration of one that was killed", async () => {
    const conf = `--conf \${DL_HOME}/${service}/conf`;
    await type("kill -9 $(cat $DLOG_PID_DIR/dlog-bookie-3182.pid)");
    await type(`SERVICE_PORT=3182 ./${service}/bin/dlog-daemon.sh start bookie ${conf}/bookie-2.conf`);
    await type(`SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh stop bookie`);
    await type(
      `SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh start bookie ${conf}/bookie-1.conf --readonly`,
    );
    const available = "/messaging/bookkeeper/ledgers/available";
    expect(await zkshell(`ls ${available}`, `ls ${available}/readonly`)).to.equal(
      "[127.0.0.1:3182, 127.0.0.1:3183, readonly]\n[127.0.0.1:3181]\n",
    );
    await type(`SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh stop bookie`);
    await type(`SERVICE_PORT=3181 ./${service}/bin/dlog-daemon.sh start bookie ${conf}/bookie-1.conf`);
  });

  it("keeps bindings, which nested namespaces inherit or override", async () => {
    expect(await bind("/messaging/bookkeeper/ledgers", namespace, "-c")).to.equal(
      `No bookkeeper is bound to ${namespace}\nCreated binding on ${namespace}.\n`,
    );
    expect(await bind("/y", `${namespace}/S`, "-q")).to.contain(
      '"2":{"str":"/messaging/bookkeeper/ledgers"}',
    );
    expect(await bind("/y", `${namespace}/S`, "-c -f")).to.contain(`Created binding on ${namespace}/S.`);
    expect(await bind("/y", `${namespace}/S`, "-q")).to.contain('"2":{"str":"/y"}');
    await type(`${service}/bin/dlog admin unbind -f ${namespace}/S`);
  });

  it("keeps streams, their segments and their owners, while proxies restart", async () => {
    await shell.pipe(`./${service}/bin/dlog tool create -u ${namespace} -r stream- -e 0-10`, ["Y"]);
    const proxy = (shard: number, action: "start" | "stop"): Promise<string> =>
      type(
        `WP_SHARD_ID=${shard} WP_SERVICE_PORT=418${shard} WP_STATS_PORT=2000${shard} ./${service}/bin/dlog-daemon.sh ${action} writeproxy`,
      );
    for (const shard of [1, 2]) await proxy(shard, "start");
    expect(await zkshell(`ls ${path}/.write_proxy`)).to.equal("[member_0000000000, member_0000000001]\n");
    const generator = `timeout -s INT 12 ${service}/bin/runner run RecordGenerator 'zk!127.0.0.1:2181!${path}/.write_proxy' stream-2 100`;
    await type(`{ ${generator} > written.txt 2> notes.txt & } ; echo $! > writer.pid`);
    for (const shard of [1, 2]) {
      await proxy(shard, "stop");
      await proxy(shard, "start");
    }
    await type("while kill -0 $(cat writer.pid) 2>/dev/null; do sleep 0.1; done");
    const output = await type("cat written.txt");
    const count = Number(/^(\d+) records acknowledged\n$/.exec(output)?.[1]);
    expect(count, output + (await type("cat notes.txt"))).to.be.above(0);
    const shown = await type(`${service}/bin/dlog tool dump -u ${namespace} -s stream-2 -l 10000 --json`);
    const times = [...shown.matchAll(/"record-(\d+)"/g)].map(([, time]) => Number(time));
    expect(times).to.have.length(count);
    expect([...times].sort((a, b) => a - b)).to.deep.equal(times);
    // The session of the bookie that was killed has ended meanwhile.
    expect(await zkshell("ls /messaging/bookkeeper/ledgers/available")).to.contain("127.0.0.1:3182");
  });
});
