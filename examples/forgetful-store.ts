// The key-value store with a bug: it counts revisions in a private field, which snapshots do not include.
// Some seeds find it:
//   npm run sim -- --scenario dist/examples/forgetful-store.js --seeds 1..20
import { type Scenario, simulateProgram } from "quorumlog/sim";
import { plan } from "./key-value-simulation.ts";
import { KeyValueStore } from "./key-value-store.ts";

class ForgetfulStore extends KeyValueStore {
  private revision = 0;

  protected override nextRevision(): number {
    this.revision += 1;
    return this.revision;
  }
}

export const scenario: Scenario = simulateProgram(
  { ...plan, application: () => new ForgetfulStore() },
  { name: "forgetful-store", summary: "the revision counter is missing from snapshots" },
);
