import { expect } from "chai";
import { loadConfig, makeLogger, QuorumServer } from "#prod/server-exports";
import { ConfigBench, refusal } from "../../support/config-bench.ts";

describe("settings that a log node would ignore", () => {
  const flags = { dLegerSelfId: "n0" };

  it("are refused among the sources of loadConfig", () => {
    const load = (more: object) => refusal(() => loadConfig({ environment: {}, flags, ...more }));
    expect(load({ files: "a.conf" })).to.equal("unknown option files. Did you mean file?");
    expect(load({ retentionHours: "5" })).to.contain("Put it into flags");
    expect(load({ comment: "mine" })).to.equal("accepted");
  });

  it("are refused among the options of a server", () => {
    const config = loadConfig({ environment: {}, flags });
    const make = (options: object) =>
      refusal(() => new QuorumServer(config, makeLogger("silent", 2), options));
    expect(make({ authorize: () => false })).to.equal("unknown option authorize. Did you mean authorise?");
    expect(make({ tls: {} })).to.contain("tlsCert");
    expect(make({ retentionHours: 5 })).to.contain("loadConfig");
  });

  it("are refused in a broker's file when they set retention or a location", () => {
    const bench = new ConfigBench();
    const load = (...lines: string[]): string => {
      bench.write(bench.file, lines.join("\n"));
      return refusal(() => loadConfig({ file: bench.file, environment: {}, flags }));
    };
    try {
      expect(load("fileReservedTime=48")).to.contain("Set retentionHours=48");
      expect(load("fileReservedTime=48", "retentionHours=0")).to.equal("accepted");
      expect(load("storePathRootDir=/a", "storePathCommitLog=/b")).to.contain("storePathCommitLog");
      expect(load("storePathRootDir=/a", "storePathCommitLog=/a/commitlog")).to.equal("accepted");
    } finally {
      bench.dispose();
    }
  });
});
