import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { checkDepartures, lastPopMsMax } from "../../dist/scenarios/prod/brokers/departures/check.js";
import { departures, simulation } from "../../dist/scenarios/prod/brokers.js";
import { isFull } from "./support/scale.js";
import { simulateWithFault } from "./support/with-fault.js";

describe("the real brokers and gRPC proxy", () => {
  it("deliver the acknowledged messages of RocketMQ's client through faults", async () => {
    const { runs } = isFull
      ? await simulate({ ...simulation, seeds: 15, checkDeterminism: true })
      : await simulateWithFault("crash", { ...simulation, seconds: 4 });
    const sends = runs
      .flatMap(({ value }) => value.sends)
      .filter(({ outcome }) => outcome === "acknowledged");
    const producers = new Set(sends.map(({ body }) => body.split(" ")[0]));
    expect([...producers]).to.have.members(["remoting", "normal", "ordered", "delayed", "transactional"]);
    const deliveries = runs.flatMap(({ value }) => value.deliveries);
    expect(
      deliveries.filter(({ attempt }) => attempt > 1),
      "redeliveries",
    ).to.not.have.length(0);
  });

  it("delay no message for a gRPC consumer that has left", async () => {
    const probes = [];
    for (let seed = 1; seed <= (isFull ? 30 : 2); seed++)
      probes.push(...(await simulate({ ...departures, seed })).runs[0].value);
    const early = probes.filter(({ afterDepartureMs }) => afterDepartureMs <= lastPopMsMax);
    expect(early, "messages that a last pop could take").to.not.have.length(0);
    // The proxy withdraws the pop as soon as it notices the departure.
    expect(early.filter(({ delivery }) => delivery.attempt > 1)).to.deep.equal([]);
    const later = probes.filter(({ afterDepartureMs }) => afterDepartureMs > lastPopMsMax);
    expect(later, "messages after the last pop").to.not.have.length(0);
  });
});

describe("the check of consumers that leave", () => {
  const checking = (afterDepartureMs, delivery) => () =>
    checkDepartures([{ body: "m", afterDepartureMs, acknowledgedAt: 0, delivery }]);

  it("rejects a lost message, a delayed one, and an attempt that was used up after the last pop", () => {
    expect(checking(undefined, undefined)).to.throw("never reached");
    expect(checking(300, { at: 5_000, attempt: 2 })).to.throw("delayed by 5000 ms");
    expect(checking(2_000, { at: 1_000, attempt: 2 })).to.throw("as attempt 2");
  });
});
