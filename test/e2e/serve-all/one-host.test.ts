import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { Containers } from "../deploy/containers.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { Load } from "./load.ts";

describe("e2e: quorumlog serve all on one machine", function () {
  this.timeout(400_000);
  let machines: Containers;
  const type = (command: string): Promise<string> => machines.type(command);

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machines = await Containers.open();
  });
  after(() => machines?.close());

  let load: Load;
  const serve = async (data: string): Promise<void> => {
    await type(`{ quorumlog serve all --data ${data} 2>> all.log & }; pid=$!`);
    await machines.until("curl -sf http://127.0.0.1:41911/readyz");
  };

  it("serves every client without an address, and loses nothing when it is killed", async () => {
    await serve("data");
    load = new Load(machines, "load");
    await load.start();
    await type("kill -9 $pid; wait $pid; true");
    await serve("data");
    await load.progress();
    await load.stop();
    await load.check();
  });

  it("has a console, and one page of metrics", async () => {
    expect(await type("curl -sf http://127.0.0.1:8090/api/live")).to.contain("127.0.0.1:40921");
    const page = await type("curl -sf http://127.0.0.1:41911/metrics");
    expect(page.match(/^process_resident_memory_bytes/gm)).to.have.length(1);
    expect(page.match(/^quorumlog_has_leader\{.*server=.* 1$/gm)).to.have.length(5);
    expect(page).to.match(/^quorumlog_appended_entries_total\{group="events",server="events"\} [1-9]/m);
  });

  it("refuses a directory in use, an exposed address and a key that it decides", async () => {
    const refusal = (flags: string): Promise<string> => type(`quorumlog serve all ${flags}; echo "exit $?"`);
    expect(await refusal("--data data")).to.match(/directory-in-use.*exit 69/s);
    expect(await refusal("--data other --hosts 10.9.0.100")).to.match(/without encryption.*exit 78/s);
    await type("echo broker.listenPort=1 > all.conf");
    expect(await refusal("--data other -c all.conf")).to.match(/all.conf:1\) is decided.*exit 78/s);
  });

  it("restores one backup of all services into an empty directory", async () => {
    await type("quorumlog backup --data data --to backup && kill $pid && wait $pid");
    await type("quorumlog backup --verify backup && quorumlog restore --from backup --data restored");
    await serve("restored");
    await load.check();
  });
});
