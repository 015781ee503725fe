import { expect } from "chai";
import { releaseFormats } from "#core/base/releases";
import { Processes } from "#harness/servers/processes";
import { thisMachine } from "#prod/runtime/config/machine";
import { loadBookieSettings } from "#prod/servers/bookie/bookie-config";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { loadGrpcProxySettings, loadNameServerSettings } from "#prod/servers/broker/port-config";
import { loadConfig } from "#prod/servers/log/config";
import { loadZookeeperConfig } from "#prod/servers/metadata/zookeeper-config";
import { loadProxySettings } from "#prod/servers/write-proxy/proxy-config";

describe("compatibleWith", () => {
  let files: Processes;
  before(() => {
    files = Processes.temporary("hold");
  });
  after(() => files.dispose());
  const file = (...lines: string[]) =>
    files.writeConfig(
      "server",
      lines.map((line) => line.replaceAll("DIR", files.directory.replaceAll("\\", "/"))),
    );
  const bookieLines = ["advertisedAddress=127.0.0.1", "journalDirectory=DIR/j", "ledgerDirectories=DIR/l"];
  const loaders = {
    log: (line, environment) => loadConfig({ file: file("dLegerSelfId=n0", line), environment }).node,
    metadata: (line, environment) =>
      loadZookeeperConfig(file("dataDir=DIR", "clientPort=2181", line), environment),
    bookie: (line, environment) =>
      loadBookieSettings(file(...bookieLines, line), false, { ...thisMachine(), environment }),
    broker: (line, environment) =>
      loadBrokerSettings(file("storePathRootDir=DIR", line), { ...thisMachine(), environment }),
  };

  for (const [role, load] of Object.entries(loaders))
    it(`is read from the file and the variable, and never ignored, in the role ${role}`, () => {
      const variable = (value: string) => ({ QUORUMLOG_COMPATIBLE_WITH: value });
      expect(load("", {}).compatibleWith).to.equal(undefined);
      expect(load("compatibleWith=", {}).compatibleWith).to.equal(undefined);
      expect(load("compatibleWith=0.3", variable("")).compatibleWith).to.equal("0.3");
      for (const release of Object.keys(releaseFormats).filter((one) => role === "log" || one !== "0.1"))
        expect(load("compatibleWith=0.3", variable(release)).compatibleWith).to.equal(release);
      expect(() => load("", variable("3"))).to.throw(/QUORUMLOG_COMPATIBLE_WITH.*0.2, 0.3, 0.4 or 0.5/);
      expect(() => load("compatibleWth=0.3", {})).to.throw(/did you mean.*compatibleWith/i);
      for (const name of [
        "QUORUMLOG_COMPATIBLEWITH",
        "QUORUMLOG_COMPATABLE_WITH",
        "QUORUM_LOG_COMPATIBLE_WITH",
      ]) {
        expect(() => load("", { [name]: "0.3" })).to.throw(
          `${name}; did you mean QUORUMLOG_COMPATIBLE_WITH?`,
        );
        expect(load("", { [name]: "0.3", ...variable("0.2") }).compatibleWith).to.equal("0.2");
      }
    });

  it("is accepted by the servers that store nothing", () => {
    for (const load of [loadProxySettings, loadNameServerSettings, loadGrpcProxySettings])
      for (const release of ["0.3", "0.4", "0.5"])
        expect(load(file(`compatibleWith=${release}`), {}).warnings).to.deep.equal([]);
  });

  it("keeps a bookie from spreading its entries over directories that 0.2 would not read", () => {
    const load = (release: string) =>
      loaders.bookie("ledgerDirectories=DIR/a,DIR/b", { QUORUMLOG_COMPATIBLE_WITH: release });
    expect(load("0.3").extraLedgerDirectories).to.have.length(1);
    expect(() => load("0.2")).to.throw(/only one of the ledgerDirectories/);
  });
});
