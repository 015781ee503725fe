import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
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

  it("refuses the directory of `dev`, whose data it would not serve", async () => {
    await type("mkdir dev && touch dev/dev.json");
    expect(await type('quorumlog serve all --data dev; echo "exit $?"')).to.match(
      /holds the data of.*exit 78/s,
    );
  });

  it("exits when one service fails", async () => {
    const module = `import { Program } from "${pathToFileURL(`${projectRoot}/dist/prod/server-exports.js`)}";
      export default class extends Program { check(input) { return input; } execute() { throw new Error("a bug"); } }`;
    await type(`cat > failing.mjs << 'END'\n${module}\nEND`);
    await type(
      "{ quorumlog serve all --data failing --hosts 127.0.0.1:20000 --program failing.mjs 2> failing.log & }; failing=$!",
    );
    await machines.until("curl -sf http://127.0.0.1:20003/readyz");
    await type("{ quorumlog log append 1 --hosts 127.0.0.1:20000 > append.log 2>&1 & }");
    expect(await type('wait $failing; echo "exit $?"; cat failing.log')).to.match(
      /exit 1\n.*log has failed: .*a bug/s,
    );
  });

  it("restores one backup of all services into an empty directory", async () => {
    await type("quorumlog backup --data data --to backup && kill $pid && wait $pid");
    await type("quorumlog backup --verify backup && quorumlog restore --from backup --data restored");
    await serve("restored");
    await load.check();
  });
});
