import * as path from "node:path";
import { expect } from "chai";
import { Containers } from "../../e2e/deploy/containers.ts";
import { Load } from "../../e2e/serve-all/load.ts";
import { GuideShell } from "../../e2e/support/guide-shell.ts";
import { skipLoudly } from "../../support/skip.ts";

const basePorts = [20_000, 20_100, 20_200];
const flood = `${process.execPath} ${path.join(import.meta.dirname, "flood.mjs")}`;
/** The Raft group that each service writes to. */
const groups = { log: "log", jobs: "jobs", topics: "broker", streams: undefined };

// It saturates the CPU, so it would disturb the tests that run beside it in every check.
describe("quorumlog serve all with one service overloaded @slow", function () {
  this.timeout(400_000);
  let machines: Containers;
  let load: Load;
  const type = (command: string): Promise<string> => machines.type(command);

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machines = await Containers.open();
    await type(`export QUORUMLOG_HOSTS=${basePorts.map((port) => `127.0.0.1:${port}`)}`);
    for (const n of basePorts.keys())
      await type(`{ quorumlog serve all --data d${n} --hosts $QUORUMLOG_HOSTS --self ${n} 2> ${n}.log & }`);
    for (const port of basePorts) await machines.until(`curl -sf http://127.0.0.1:${port + 3}/readyz`);
    load = new Load(machines, "load");
    await load.start();
  });
  after(() => machines?.close());

  /** The terms of all members of the other groups, and the counts of expired metadata sessions. */
  async function disruptions(overloaded: string | undefined): Promise<readonly string[]> {
    const pages = await type(
      `curl -sSf ${basePorts.map((port) => `127.0.0.1:${port + 3}/metrics`).join(" ")}`,
    );
    const terms = pages.match(/^quorumlog_term\{.*/gm) ?? [];
    expect(terms).to.have.length(15);
    return [
      ...terms.filter((line) => !line.includes(`server="${overloaded}"`)),
      ...(pages.match(/^quorumlog_metadata_refusals_total\{.*expired.*/gm) ?? []),
    ];
  }

  for (const [service, group] of Object.entries(groups))
    it(`has no election in the others, and ends no session, while ${service} is flooded`, async () => {
      const [before, since] = [await disruptions(group), Date.now()];
      const counts = JSON.parse(await type(`${flood} ${service} 8 2> flood.log`));
      await load.progress();
      load.note(`${service} flooded (${counts.acknowledged} writes)`, since);
      expect(counts.acknowledged).to.be.above(0);
      expect(await disruptions(group)).to.deep.equal(before);
    });

  it("loses no acknowledged write, and no lock", async () => {
    await load.stop();
    await load.check();
    const { gaps, hasKeptLock } = await load.report();
    console.table(gaps);
    expect(hasKeptLock).to.equal(true);
  });
});
