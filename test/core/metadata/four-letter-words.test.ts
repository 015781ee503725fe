import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { clientConfig } from "#core/client/client-config";
import { runFourLetterWord } from "#core/metadata/four-letter-words";
import { EnsembleLog } from "#core/metadata/group-log";
import { calmSettings } from "#sim/faults/settings";
import { World } from "#sim/world/world";
import { InProcessLog, serverOn } from "./support/own-log.ts";

describe("the four-letter words of a metadata server that knows its leader", () => {
  it("show it as serving only while it counts towards the quorum", () => {
    const world = new World({ seed: 1, settings: calmSettings() });
    const machine = world.process("m");
    world.begin(machine);
    const clock = world.clock(machine);
    let standing = "member";
    const self = nodeId("n1");
    const groupLog = new EnsembleLog({
      self,
      group: () => ({ leader: nodeId("n0"), status: () => ({ standing }), append: () => undefined }),
      client: clientConfig({
        group: groupId("g"),
        peers: [{ node: self, address: "10.0.0.1:1" }],
        name: self,
      }),
      ports: { clock, network: world.networkPort(machine), random: world.randomPort(machine) },
      timeout: 1,
    });
    const log = new InProcessLog(clock);
    log.of = () => groupLog;
    const { server } = serverOn(log, clock);
    expect(runFourLetterWord(server, "srvr")).to.contain("Mode:");
    for (standing of ["wiped", "damaged", "failed"]) {
      for (const word of ["srvr", "stat", "mntr"])
        expect(runFourLetterWord(server, word), `${word}, ${standing}`).to.contain("not currently serving");
      expect(runFourLetterWord(server, "ruok")).to.equal("imok");
    }
  });
});
