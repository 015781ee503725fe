import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { AcceptanceProgram, restartLeader } from "./run-checks.ts";

describe("acceptance: Apache Curator on three metadata servers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("curator");
  let ensemble: TestEnsemble | undefined;
  after(() => ensemble?.dispose());

  it("passes all 21 checks", async () => {
    const servers = await testEnsemble(3, ["tickTime=2000", "maxClientCnxns=0", "extendedTypesEnabled=true"]);
    ensemble = servers;
    await servers.startAll();
    await program.run(["CuratorChecks", servers.hosts], { "restart-leader": () => restartLeader(servers) });
    program.expectOutcomes({ passed: 21 });
  });
});
