import { expect } from "chai";
import { standInBookies } from "#prod/all-in-one/host-plan";
import { skipLoudly } from "../../support/skip.ts";
import { Containers } from "../deploy/containers.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { Load } from "./load.ts";

const hosts = ["a", "b", "c"];

describe("e2e: quorumlog serve all, first started without options", function () {
  this.timeout(400_000);
  let machines: Containers;
  let load: Load;
  const type = (command: string): Promise<string> => machines.type(command);
  const healthy = (): Promise<void> => machines.until("quorumlog status > status.log");

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machines = await Containers.open();
  });
  after(() => machines?.close());

  /** The host `a` is also the client's machine. */
  async function serve(host: string): Promise<void> {
    const command = `quorumlog serve all --data data-${host} --hosts a,b,c --tls certs/${host}`;
    const line = host === "a" ? command : machines.inside(host, command.split(" "));
    await type(`{ ${line} 2>> ${host}.log & }; pid_${host}=$!`);
  }
  const ready = (host: string): Promise<void> =>
    machines.until(`curl -sf --cacert certs/ca.pem https://${host}:41911/readyz`);

  it("grows from loopback to three machines with TLS", async () => {
    await machines.start(["b", "c"].map((name) => ({ name, command: ["true"], environment: {} })));
    await type("echo 10.9.0.100 a >> /etc/hosts");
    await type("{ quorumlog serve all --data data-a 2> a.log & }; pid_a=$!");
    await machines.until("curl -sf http://127.0.0.1:41911/readyz");
    load = new Load(machines, "load");
    await load.start();
    await load.stop();

    const advice = await type("quorumlog certs --out certs --hosts a,b,c");
    await serve("b");
    await serve("c");
    await type("kill $pid_a && wait $pid_a");
    await serve("a");
    for (const line of advice.match(/export .*/g) ?? []) await type(line);
    for (const name of standInBookies) await machines.until(`[ ! -e data-a/${name} ]`);
    await healthy();
    expect(await type("cat status.log")).to.contain("27 of 27 servers ready");
  });

  it("has protected the znodes that it created without TLS", async () => {
    const login = "-u QUORUMLOG_CLIENT_LOGIN -u QUORUMLOG_ZK_ENABLE_SECURITY";
    const reader =
      "QUORUMLOG_CLIENT_CERT=certs/client-reader.pem QUORUMLOG_CLIENT_KEY=certs/client-reader-key.pem";
    const listed = await type(`env ${login} ${reader} quorumlog ledger list; echo "exit $?"`);
    expect(listed).to.contain("not-authorised").and.not.contain("exit 0");
    for (const tree of ["ledger", "namespace"]) await type(`quorumlog ${tree} protect --check`);
  });

  it("refills the first host after it has lost its directory", async () => {
    await type("kill -9 $pid_a; wait $pid_a; rm -r data-a");
    await serve("a");
    await ready("a");
    await healthy();
  });

  it("lets a rolling upgrade stop only one host at a time, and has lost nothing", async () => {
    for (const [at, host] of hosts.entries()) {
      await type(`quorumlog status --safe-to-stop ${host} --watch && kill $pid_${host} && wait $pid_${host}`);
      const next = hosts[(at + 1) % hosts.length];
      expect(await type(`quorumlog status --safe-to-stop ${next}; echo "exit $?"`)).to.contain("exit 12");
      await serve(host);
      await ready(host);
    }
    await load.check();
  });
});
