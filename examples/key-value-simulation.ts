// The key-value store in the simulator, with crashes, pauses and partitions:
//   npm run sim -- --scenario dist/examples/key-value-simulation.js --seeds 1..20
import { type ProgramPlan, type Scenario, simulateProgram } from "quorumlog/sim";
import { KeyValueStore } from "./key-value-store.ts";

export const plan: ProgramPlan<KeyValueStore> = {
  application: () => new KeyValueStore(),
  command: (draw) => {
    const key = `key ${draw(5)}`;
    if (draw(4) === 0) return { delete: key };
    return { set: key, value: `value ${draw(1_000)}`, ...(draw(3) === 0 && { revision: draw(20) }) };
  },
  wrong: ({ values }) => {
    const revisions = [...values.values()].map(({ revision }) => revision);
    return new Set(revisions).size === revisions.length ? undefined : "two values have the same revision";
  },
};

export const scenario: Scenario = simulateProgram(plan, {
  name: "key-value-store",
  summary: "keys are set and deleted during crashes and partitions",
});
