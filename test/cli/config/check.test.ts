import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { checkConfig } from "#cli/config/check";
import { projectRoot } from "../../support/sources.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

describe("quorumlog config check", () => {
  const directory = temporaryDirectory("check", "test");
  const check = (text: string, role?: "bookie") => {
    fs.writeFileSync(path.join(directory, "file"), text);
    return checkConfig(path.join(directory, "file"), role);
  };

  it("detects the role of each kind of file", () => {
    for (const [file, role] of Object.entries({
      "n0.conf": "log",
      "zookeeper.conf.template": "metadata",
      "bookie.conf.template": "bookie",
      "write_proxy.conf": "write-proxy",
      "dledger/broker-n0.conf": "broker",
    }))
      expect(checkConfig(path.join(projectRoot, "conf", file), undefined).role, file).to.equal(role);
    expect(check("listenPort=9877\n")).to.include({ role: "name-server", valid: true });
    expect(check('{"grpcServerPort": 8082}')).to.include({ role: "broker-proxy", valid: true });
  });

  it("asks for the role instead of guessing", () => {
    const { role, valid, errors } = check("allowInsecure=true\n");
    expect([role, valid]).to.deep.equal([null, false]);
    expect(errors.join()).to.contain("--role");
  });

  it("takes the role from the file's name if the keys fit several", () => {
    const file = path.join(directory, "write-proxy.conf");
    fs.writeFileSync(file, "allowInsecure=true\n");
    expect(checkConfig(file, undefined).role).to.equal("write-proxy");
  });

  it("reports the server's own errors", () => {
    const { valid, errors } = check("bookiePort=70000\nadvertisedAddress=127.0.0.1\n", "bookie");
    expect(valid).to.equal(false);
    expect(errors.join()).to.contain("bookiePort");
  });

  it("reports warnings, and creates no directory", () => {
    const { valid, warnings } = check(`dataDir=${directory}/data\nclientPort=2181\nsnapCount=10\n`);
    expect(valid).to.equal(true);
    expect(warnings.join()).to.contain("snapCount");
    expect(fs.readdirSync(directory)).to.deep.equal(["file"]);
  });
});
