import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { freePortRange } from "../../support/free-ports.ts";
import { AcceptanceProgram, restartLeader } from "./run-checks.ts";

describe("acceptance: Apache Kafka on three metadata servers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("kafka");
  let ensemble: TestEnsemble | undefined;
  after(() => ensemble?.dispose());

  it("passes all 7 checks", async () => {
    const servers = await testEnsemble(3, ["tickTime=2000", "maxClientCnxns=0"]);
    ensemble = servers;
    await servers.startAll();
    await program.run(["KafkaChecks", servers.hosts, program.directory, `${await freePortRange(3)}`], {
      "restart-leader": () => restartLeader(servers),
    });
    program.expectOutcomes({ passed: 7 });
  });
});
