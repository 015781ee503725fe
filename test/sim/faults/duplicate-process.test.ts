import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { millisecond, second } from "#core/base/units";
import { churningLoad } from "#sim/models/log/workload/loads";
import { runSeed } from "#sim/run-seed";
import { toyScenario } from "../support/toy.ts";

describe("a second process with a node's id", () => {
  it("gets the lost disk only once the group relies on its replacement", () => {
    const node = nodeId("n1");
    const begun: boolean[] = [];
    const result = runSeed(
      {
        ...toyScenario,
        nodes: [3],
        duration: 10 * second,
        budget: "recoverable",
        workload: churningLoad,
        faults: {},
        nemesis: (world) => {
          const begin = (): void => void begun.push(world.startSecond(node, "former", []));
          world.after(3 * second, () => {
            world.crash(node, { how: "power" });
            world.wipe(node);
            world.restart(node);
          });
          world.after(3 * second + 50 * millisecond, begin);
          world.after(9 * second, begin);
        },
      },
      1,
    );
    expect(begun).to.deep.equal([false, true]);
    expect(result.verdict).to.equal("pass");
  });
});
