import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { isFull } from "./support/scale.js";

async function scenario(name) {
  return (await import(`../../dist/scenarios/prod/status-${name}.js`)).simulation;
}

/** For each service: some faults, and a problem that status reports. */
const expected = {
  log: { "full followers": "no-writes", "stalled follower": "no-redundancy" },
  streams: { "killed followers": "no-quorum" },
  brokers: {
    "stalled brokers": "no-writes",
    "read-only routes": "no-writes",
  },
};

describe("quorumlog status", () => {
  for (const [name, problems] of Object.entries(expected))
    it(`agrees with the writers of prod-status-${name}`, async () => {
      const simulation = await scenario(name);
      const { runs } = await simulate({ ...simulation, seed: 1, data: { faults: Object.keys(problems) } });
      expect(runs[0].value).to.have.length(Object.keys(problems).length);
      for (const { fault, codes, health, stopped } of runs[0].value) {
        expect(codes, fault).to.include(problems[fault]);
        expect(stopped.length > 0, `${fault}: a host was safe to stop`).to.equal(health === "degraded");
      }
      if (isFull) await simulate({ ...simulation, seeds: 10 });
    });

  it("lists a killed broker under its client port", async () => {
    const { proxy: _, ...hosts } = (await scenario("brokers")).hosts;
    const { runs } = await simulate({
      hosts,
      seed: 1,
      shrink: false,
      async client(sim) {
        const { Collector } = await import("../../dist/operate/inspect/collect/collector.js");
        await sim.sleep(3_000);
        await sim.crash("broker1");
        await sim.sleep(500);
        const seeds = [{ address: "names0:9876", protocol: "name-server" }];
        const { groups } = await new Collector({
          seeds,
          paths: [],
          credentials: { access: {} },
          timeoutMs: 1_000,
        }).collect();
        return groups[0].servers[1].addresses;
      },
    });
    expect(runs[0].value).to.deep.equal(["broker1:10911", "broker1:40911"]);
  });
});

describe("the console", () => {
  it("changes no znode when it shows a stream whose write proxy has died, and then lists both segments", async () => {
    const { bookie4: _bookie, proxy2: _proxy, ...hosts } = (await scenario("streams")).hosts;
    const client = new URL("./support/console-visitor.js", import.meta.url);
    const { runs } = await simulate({ hosts, client, seed: 1, seconds: 60, shrink: false });
    const { before, after, rows, listed } = runs[0].value;
    expect(rows, "the last record is not confirmed").to.equal(1);
    expect(after).to.deep.equal(before);
    expect(listed).to.deep.equal([...Array.from({ length: 60 }, (_, n) => `2 ${59 - n}`), "1 last"]);
  });
});
