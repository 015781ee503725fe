import { expect } from "chai";
import { standInBookies } from "#prod/all-in-one/host-plan";
import { skipLoudly } from "../../support/skip.ts";
import { Containers } from "../deploy/containers.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { Load } from "./load.ts";

const hosts = ["a", "b", "c"];

describe("e2e: quorumlog serve all on three machines, with TLS", function () {
  this.timeout(400_000);
  let machines: Containers;
  const type = (command: string): Promise<string> => machines.type(command);

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machines = await Containers.open();
  });
  after(() => machines?.close());

  const serve = (host: string, list = "a,b,c", data = `data-${host}`): Promise<string> => {
    const command = `quorumlog serve all --data ${data} --hosts ${list} --tls certs/${host}`;
    return type(`{ ${machines.inside(host, command.split(" "))} 2>> ${host}.log & }; pid_${host}=$!`);
  };
  const ready = async (...names: string[]): Promise<void> => {
    for (const name of names)
      await machines.until(`curl -sf --cacert certs/ca.pem https://${name}:41911/readyz`);
  };
  let load: Load;
  /** Lasts until the cluster is healthy again, because the return of a host can also cause a gap. */
  const during = async (title: string, fault: () => Promise<unknown>): Promise<void> => {
    const since = Date.now();
    await fault();
    await ready(...hosts);
    await machines.until("quorumlog status > status.log");
    await load.progress();
    load.note(title, since);
  };

  it("grows from one host under writes", async () => {
    await machines.start(hosts.map((name) => ({ name, command: ["true"], environment: {} })));
    const advice = await type("quorumlog certs --out certs --hosts a,b,c");
    for (const line of advice.match(/export .*/g) ?? []) await type(line);
    await serve("a", "a");
    await ready("a");
    load = new Load(machines, "load");
    await load.start();
    await serve("b");
    await serve("c");
    await during("growth", async () => {
      await type("kill $pid_a && wait $pid_a");
      await serve("a");
      await ready("b", "c", "a");
      for (const name of standInBookies) await machines.until(`[ ! -e data-a/${name} ]`);
    });
    expect(await type("cat status.log")).to.contain("27 of 27 servers ready");
  });

  it("keeps every service while each host is killed, and while each is cut off", async () => {
    // A leader moves only when its host fails, so each round hits the leader of every service.
    for (const host of hosts)
      await during(`${host} killed`, async () => {
        await type(`kill -9 $pid_${host}; wait $pid_${host}; true`);
        await load.progress();
        await serve(host);
      });
    for (const [at, host] of hosts.entries())
      await during(`${host} cut off`, async () => {
        await type(`ip link set tohost${at + 1} nomaster && sleep 1`);
        await load.progress();
        await type(`ip link set tohost${at + 1} master lan`);
      });
    await load.stop();
    console.table((await load.report()).gaps);
    await load.check();
  });

  it("shows the names of topics and consumer groups only to a certificate", async () => {
    const pages = hosts.map((name) => `https://${name}:41911/metrics`).join(" ");
    const scrape = `curl -sSf --cacert certs/ca.pem ${pages}`;
    const reader = "--cert certs/client-reader.pem --key certs/client-reader-key.pem";
    const lag = "^quorumlog_broker_consumer_lag{";
    // The check of the load has created a consumer group.
    await machines.until(`${scrape} ${reader} | grep '${lag}consumer_group=' > named.txt`);
    await machines.until(`${scrape} > anonymous.txt && grep -q '${lag}' anonymous.txt`);
    expect(await type("grep ^quorumlog_broker anonymous.txt")).not.to.match(/consumer_group=|topic=/);
  });

  it("restores its backup on an empty machine", async () => {
    await type("quorumlog backup --data data-b --to backup && kill -9 $pid_a $pid_b $pid_c");
    await type("quorumlog restore --from backup --data restored && export QUORUMLOG_HOSTS=a");
    await serve("a", "a", "restored");
    await ready("a");
    await load.check();
  });
});
