import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { AcceptanceProgram, restartLeader } from "./run-checks.ts";
import { go } from "./toolchains.ts";

describe("acceptance: go-zookeeper on three metadata servers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("zookeeper", go);
  let ensemble: TestEnsemble | undefined;
  after(() => ensemble?.dispose());

  it("passes all 9 checks", async () => {
    const servers = await testEnsemble(3, ["tickTime=2000", "extendedTypesEnabled=true"]);
    ensemble = servers;
    await servers.startAll();
    await program.run([servers.hosts], { "restart-leader": () => restartLeader(servers) });
    program.expectOutcomes({ passed: 9 });
  });
});
