import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { Containers } from "../deploy/containers.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { Load } from "./load.ts";

describe("e2e: quorumlog serve all, started without options", function () {
  this.timeout(400_000);
  let machines: Containers;
  const type = (command: string): Promise<string> => machines.type(command);

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machines = await Containers.open();
  });
  after(() => machines?.close());

  it("grows from loopback to three machines with TLS, which then do without the first", async () => {
    await machines.start(["b", "c"].map((name) => ({ name, command: ["true"], environment: {} })));
    await type("echo 10.9.0.100 a >> /etc/hosts");
    await type("{ quorumlog serve all --data data-a 2> a.log & }; pid=$!");
    await machines.until("curl -sf http://127.0.0.1:41911/readyz");
    const before = new Load(machines, "before");
    await before.start();
    await before.stop();

    const advice = await type("quorumlog certs --out certs --hosts a,b,c");
    const serve = (host: string): string =>
      `quorumlog serve all --data data-${host} --hosts a,b,c --tls certs/${host} 2>> ${host}.log`;
    await type(`{ ip netns exec host1 ${serve("b")} & ip netns exec host2 ${serve("c")} & }`);
    await type(`kill $pid && wait $pid && { ${serve("a")} & }; pid=$!`);
    for (const line of advice.match(/export .*/g) ?? []) await type(line);
    await machines.until("[ ! -e data-a/bookie-1c ]");
    await machines.until("quorumlog status > status.log");
    expect(await type("cat status.log")).to.contain("27 of 27 servers ready");

    await type("kill -9 $pid; wait $pid; true");
    const after = new Load(machines, "after");
    await after.start();
    await after.stop();
    await before.check();
    await after.check();
  });
});
