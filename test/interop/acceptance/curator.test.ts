import { Ensemble } from "../../e2e/support/ensemble.ts";
import { AcceptanceProgram, restartLeader } from "./run-checks.ts";

const knownFailures = {
  "EnsembleTracker learns the servers": /config has ''/,
  "3.9: a persistent watch is removed by its type": /MarshallingError/,
  "3.9: removing data watches leaves a cache's watch alone": /keeps the old value/,
  "3.9: an event has the zxid of its change": /zxid -1/,
  "3.9: create in a multi returns the Stat": /no Stat/,
  "3.9: exists requires read permission": /got the Stat/,
};

describe("acceptance: Apache Curator on three metadata servers @slow", function () {
  this.timeout(20 * 60_000);
  const program = new AcceptanceProgram("curator");
  let ensemble: Ensemble | undefined;
  after(() => ensemble?.dispose());

  it("passes 15 of 21 checks, and fails only the known ones", async () => {
    const servers = await Ensemble.create(3, [
      "tickTime=2000",
      "maxClientCnxns=0",
      "extendedTypesEnabled=true",
    ]);
    ensemble = servers;
    await servers.startAll();
    await program.run(["CuratorChecks", servers.hosts], { "restart-leader": () => restartLeader(servers) });
    program.expectOutcomes({ passed: 15, knownFailures });
  });
});
