import { expect } from "chai";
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
      expect(load("compatibleWith=0.5", variable("")).compatibleWith).to.equal("0.5");
      expect(load("compatibleWith=0.4", variable("0.5")).compatibleWith).to.equal("0.5");
      expect(() => load("", variable("0.4"))).to.throw(/QUORUMLOG_COMPATIBLE_WITH.*0\.5.*stop all servers/);
      expect(() => load("compatibleWth=0.5", {})).to.throw(/did you mean.*compatibleWith/i);
      for (const name of [
        "QUORUMLOG_COMPATIBLEWITH",
        "QUORUMLOG_COMPATABLE_WITH",
        "QUORUM_LOG_COMPATIBLE_WITH",
      ]) {
        expect(() => load("", { [name]: "0.5" })).to.throw(
          `${name}; did you mean QUORUMLOG_COMPATIBLE_WITH?`,
        );
        expect(load("", { [name]: "0.5", ...variable("0.5") }).compatibleWith).to.equal("0.5");
      }
    });

  it("is accepted by the servers that store nothing", () => {
    for (const load of [loadProxySettings, loadNameServerSettings, loadGrpcProxySettings])
      expect(load(file("compatibleWith=0.5"), {}).warnings).to.deep.equal([]);
  });
});
