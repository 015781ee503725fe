import { readFileSync } from "node:fs";
import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { calmSettings } from "#sim/faults/settings";
import { budgets } from "#sim/models/system/latency/budgets";
import { LatencyMeter } from "#sim/models/system/latency/meter";
import { World } from "#sim/world/world";

/** The violations of appends whose budget is 7 ms. */
function violations(latenciesMs) {
  const settings = { ...calmSettings(), "network.latencyMax": millisecond, "disk.syncMax": 3 * millisecond };
  const world = new World({ seed: 1, settings });
  const { scheduler } = world;
  const messages = [];
  const meter = new LatencyMeter({
    world,
    draw: () => 1,
    now: () => scheduler.now,
    at: (at, act) => scheduler.call(at, act),
    fail: ({ message }) => messages.push(message),
  });
  function* client() {
    for (const ms of latenciesMs)
      yield* meter.measure("log append", (done) =>
        scheduler.call(scheduler.now + ms * millisecond, () => done()),
      );
  }
  meter.start(client());
  scheduler.run(60_000 * millisecond, Number.POSITIVE_INFINITY);
  meter.checkQuartiles();
  return messages;
}

describe("latency budgets", () => {
  it("allow for opening connections, and for occasional background work", () => {
    expect(violations([500, 500, 7, 7, 19, 7])).to.deep.equal([]);
  });

  it("do not allow an extra round trip", () => {
    expect(violations([9, 9, 9, 9])).to.deep.equal(["a typical log append took 9 ms; expected at most 7 ms"]);
  });

  it("do not allow a single wait for a timer", () => {
    expect(violations([7, 7, 7, 50, 7])).to.deep.equal(["one log append took 50 ms; expected at most 19 ms"]);
  });

  it("are stated in the manual", () => {
    const manual = readFileSync("docs/reference/simulator.md", "utf8");
    for (const [name, { roundTrips, syncs }] of budgets)
      expect(manual).to.include(`| ${name} | ${roundTrips} | ${syncs}`);
  });
});
