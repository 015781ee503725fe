import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { simulation } from "../../dist/scenarios/prod/brokers.js";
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
});
