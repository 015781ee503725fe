import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { checkConfig } from "#cli/config/check";
import { loadNameServerSettings } from "#prod/servers/broker/port-config";
import { needsLinux, needsUnix } from "../../../support/skip.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

/** Nothing is created there. */
const durable = path.resolve("/quorumlog-durable");

/** For each role and key, a configuration that stores data in `at` and serves on `host`. */
const servers = [
  ["log", "storePathRootDir", (host) => `dLegerSelfId=n0 dLegerPeers=n0-${host}:40911`],
  ["metadata", "dataDir", (host) => `clientPortAddress=${host}`],
  ["metadata", "dataLogDir", (host) => `clientPortAddress=${host} dataDir=${durable}`],
  ["bookie", "journalDirectory", (host) => `advertisedAddress=${host} ledgerDirectories=${durable}`],
  ["bookie", "ledgerDirectories", (host) => `advertisedAddress=${host} journalDirectory=${durable}`],
  ["broker", "storePathRootDir", (host) => `brokerName=a brokerIP1=${host}`],
  ["name-server", "kvConfigPath", (host) => `bindAddress=${host}`],
];

describe("data in a temporary directory", () => {
  const directory = temporaryDirectory("durability");
  const check = ([role, key, others], host: string, at: string) => {
    const file = path.join(directory, "server.conf");
    const lines = [...others(host).split(" "), "allowInsecure=true", `${key}=${at.replaceAll("\\", "/")}`];
    fs.writeFileSync(file, lines.join("\n"));
    return checkConfig(file, role);
  };

  for (const server of servers)
    it(`is refused beyond loopback, and warned of on loopback: ${server[1]} of the role ${server[0]}`, () => {
      const at = path.join(directory, "data");
      const fact = `${at} (${server[1]}) is in the temporary directory ${os.tmpdir()}`;
      expect(check(server, "192.0.2.1", at).errors.join()).to.include(
        `Refusing to serve on 192.0.2.1: ${fact}`,
      );
      const local = check(server, "127.0.0.1", at);
      expect([local.errors, local.warnings.filter((text) => text.includes(fact)).length]).to.deep.equal([
        [],
        1,
      ]);
      const { errors, warnings } = check(server, "192.0.2.1", `${durable}/other`);
      expect([errors, warnings.filter((text) => text.includes("temporary"))]).to.deep.equal([[], []]);
    });

  it("is recognized behind a link, but not by a similar name", function () {
    needsUnix(this, "/tmp");
    const isValid = (at: string): boolean => check(servers[0], "192.0.2.1", at).valid;
    fs.symlinkSync("/", path.join(directory, "root"));
    const paths = ["/tmp", "/var/tmp/a", "/usr/../tmp/a", "/tmp-data/a", `${directory}/root${durable}`];
    expect(paths.map(isValid)).to.deep.equal([false, false, false, true, true]);
  });

  it("is not what a name server uses by default beyond loopback", () => {
    const file = path.join(directory, "names.conf");
    fs.writeFileSync(file, "bindAddress=192.0.2.1\nallowInsecure=true");
    const before = { ...process.env };
    const defaultWith = (home: string) => {
      Object.assign(process.env, { HOME: home, USERPROFILE: home });
      return loadNameServerSettings(file, {}, 9_000).valuesFile;
    };
    try {
      expect(defaultWith(durable)).to.equal(path.join(durable, "quorumlog/name-server-9000/kvConfig.json"));
      expect(defaultWith(directory)).to.equal(undefined);
    } finally {
      for (const name of ["HOME", "USERPROFILE"])
        if (name in before) process.env[name] = before[name];
        else delete process.env[name];
    }
  });

  it("includes a file system in memory", function () {
    needsLinux(this, "tmpfs");
    expect(check(servers[0], "192.0.2.1", "/dev/shm/quorumlog/n0").errors.join()).to.include("in memory");
  });
});
