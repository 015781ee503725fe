import * as path from "node:path";
import { expect } from "chai";
import { loadConfig } from "#prod/servers/log/config";
import { ConfigBench, refusal } from "../../support/config-bench.ts";

describe("a retention or directory key of another server", () => {
  let bench: ConfigBench;
  beforeEach(() => {
    bench = new ConfigBench();
  });
  afterEach(() => bench.dispose());
  const load = (server: string, lines: string): string =>
    refusal(() => {
      if (server !== "log") return bench.loadOnly(server, ...lines.split(" "));
      bench.write(bench.file, lines.replaceAll(" ", "\n"));
      return loadConfig({ file: bench.file, environment: {}, flags: { dLegerSelfId: "n0" } });
    });

  for (const [server, lines, expected] of [
    ["broker", "retentionHours=720", "is not supported by a broker. Set fileReservedTime=720"],
    ["broker", "retentionHours=0", "Set fileReservedTime instead"],
    ["broker", "retentionHours=720 fileReservedTime=48", "accepted"],
    ["broker", "retentionHours=72", "accepted"],
    ["broker", "logSegmentRetentionBytes=1000", "Set retentionBytes=1000"],
    ["broker", "dataDir=/srv/a", "Set storePathRootDir=/srv/a"],
    ["proxy", "fileReservedTime=720", "Set logSegmentRetentionHours=720"],
    ["proxy", "retentionBytes=1000", "Set logSegmentRetentionBytes=1000"],
    ["proxy", "retentionHours=720 retention-size=100", "accepted"],
    ["proxy", "dataDir=/srv/a", "It stores no data"],
    ["bookie", "advertisedAddress=127.0.0.1 storePathRootDir=/srv/a", "Set ledgerDirectories=/srv/a"],
    ["bookie", "advertisedAddress=127.0.0.1 retentionHours=5", "no retention of its own"],
    ["bookie", "advertisedAddress=127.0.0.1 retentionHours=0", "accepted"],
    ["metadata", "storePathRootDir=/srv/a", "Set dataDir=/srv/a"],
    ["metadata", "dataDir=/srv/a storePathRootDir=/srv/b", "accepted"],
    ["nameServer", "retentionHours=5", "no retention of its own"],
    ["endpoint", "retentionBytes=5", "no retention of its own"],
    ["log", "logSegmentRetentionHours=5", "Set retentionHours=5"],
    ["log", "logSegmentRetentionHours=-1", "accepted"],
    ["log", "dataDir=/srv/a", "Set storePathRootDir=/srv/a"],
    ["log", "dataDir=data/n0", "accepted"],
  ])
    it(`${server} with ${lines}: ${expected}`, () => expect(load(server, lines)).to.contain(expected));

  it("is accepted if it names the default directory", () => {
    expect(load("broker", `dataDir=${path.join(bench.home, "store")}`)).to.equal("accepted");
  });
});
