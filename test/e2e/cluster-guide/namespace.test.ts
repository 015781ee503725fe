import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";
import { guideShell } from "../support/guide-shell.ts";

const service = "distributedlog-service";
const namespace = "distributedlog://127.0.0.1:2181/messaging/distributedlog/mynamespace";

/** Writes one record to the stream `s1`. */
const writer = (uri: string): string => `
import { StreamClient } from "${projectRoot}//dist/prod/index.js";
const client = new StreamClient({ namespace: "${uri}" });
await client.append("s1", "one");
await client.close();
`;

/** The section "Create Namespace" of DistributedLog's cluster guide, and the streams that it creates. */
describe("e2e: the cluster guide, Create Namespace", () => {
  const { shell, type } = guideShell();
  const bind = (path: string, uri: string, more = ""): string =>
    `${service}/bin/dlog admin bind \\
      -dlzr 127.0.0.1:2181 \\
      -dlzw 127.0.0.1:2181 \\
      -s 127.0.0.1:2181 \\
      -bkzr 127.0.0.1:2181 \\
      -l ${path} \\
      -i false \\
      -r true ${more}\\
      ${uri}`;

  before(() => shell.startZookeeper());

  it("binds a namespace and prints the guide's output", async () => {
    expect(await type(bind("/messaging/bookkeeper/ledgers", namespace, "-c "))).to.equal(
      `No bookkeeper is bound to ${namespace}\nCreated binding on ${namespace}.\n`,
    );
    expect(await type(bind("/messaging/bookkeeper/ledgers", namespace))).to.contain(
      "No bookkeeper binding needs to be updated. Quit.",
    );
  });

  it("lets a child namespace inherit or override the binding", async () => {
    const below = `${namespace}/S`;
    expect(await type(bind("/y", below, "-q "))).to.contain('"2":{"str":"/messaging/bookkeeper/ledgers"}');
    expect(await type(bind("/y", below, "-c -f "))).to.contain(`Created binding on ${below}.`);
    expect(await type(bind("/y", below, "-q "))).to.contain('"2":{"str":"/y"}');
    expect(await type(bind("/y", namespace, "-q "))).to.contain(
      '"2":{"str":"/messaging/bookkeeper/ledgers"}',
    );
    await type(`${service}/bin/dlog admin unbind -f ${below}`);
    expect(await type(bind("/y", below, "-q "))).to.contain('"2":{"str":"/messaging/bookkeeper/ledgers"}');
  });

  it("creates the guide's streams", async () => {
    const create = `./${service}/bin/dlog tool create -u ${namespace} -r stream- -e 0-10`;
    const made = await shell.pipe(create, ["Y"]);
    const names = Array.from({ length: 11 }, (_, n) => `stream-${n}`);
    expect(made.output).to.equal(`You are going to create streams : [${names.join(", ")}] (Y or N) \n`);
    const listed = await type(`./${service}/bin/dlog tool list -u ${namespace}`);
    expect(listed.trim().split("\n")).to.have.members([...names, "S"]);
  });

  it("stores streams on the bookies of the inherited binding, or on those of an override", async () => {
    const above = "distributedlog://127.0.0.1:2181/elsewhere";
    const clusters = [
      { bookie: 3181, ledgers: "/x/ledgers", bound: above, namespace: `${above}/inherits` },
      { bookie: 3182, ledgers: "/y/ledgers", bound: `${above}/S`, namespace: `${above}/S` },
    ];
    const ledgersOf = (bookie: number): Promise<string> =>
      type(`BOOKIE_CONF=${bookie}.conf ${service}/bin/dlog bkshell listledgers`);
    await type("printf 'bkcEnsembleSize=1\\nbkcWriteQuorumSize=1\\nbkcAckQuorumSize=1\\n' > proxy.conf");
    for (const [at, { bookie, ledgers, bound, namespace: below }] of clusters.entries()) {
      const own = `bookiePort=${bookie}\ncodahaleStatsHttpPort=900${at}\nzkServers=localhost:2181\nzkLedgersRootPath=${ledgers}\njournalDirectory=/tmp/data/${bookie}\nledgerDirectories=/tmp/data/${bookie}`;
      await type(`cat ${service}/conf/bookie.conf.template - > ${bookie}.conf << 'END'\n${own}\nEND`);
      await shell.pipe(`${service}/bin/dlog zkshell localhost:2181`, [
        `create ${ledgers.slice(0, 2)} ''`,
        `create ${ledgers} ''`,
      ]);
      await shell.pipe(`BOOKIE_CONF=${bookie}.conf ${service}/bin/dlog bkshell metaformat`, ["Y"]);
      await type(
        `SERVICE_PORT=${bookie} ${service}/bin/dlog-daemon.sh start bookie --conf $DL_HOME/${bookie}.conf`,
      );
      await type(bind(ledgers, bound, "-c -f "));
      await type(`${service}/bin/dlog tool create -f -u ${below} -r s -e 1`);
      await type(
        `WP_NAMESPACE=${below} WP_CONF_FILE=$DL_HOME/proxy.conf WP_SERVICE_PORT=418${at} WP_STATS_PORT=0 ${service}/bin/dlog-daemon.sh start writeproxy`,
      );
      const written = await shell.pipe("node --input-type=module -", writer(below).split("\n"));
      expect(written).to.deep.equal({ output: "", code: 0 });
      expect(await type(`${service}/bin/dlog tool count -u ${below} -s s1 1,0,0`)).to.equal("1\n");
      expect((await ledgersOf(bookie)).split("\n"), below).to.have.length(2);
    }
    expect(await ledgersOf(3181), "the override's stream is not here").to.match(/^ledgerID: \d+\n$/);
  });
});
