import * as path from "node:path";
import { expect } from "chai";
import { loadConfig } from "#prod/servers/log/config";
import { durablePath } from "../../../support/temporary-directory.ts";
import { Authority, save } from "../../support/authority.ts";
import { ConfigBench, type Server } from "../../support/config-bench.ts";

describe("a server with tlsClientAuth=false", () => {
  const host = "192.0.2.1";
  const bench = new ConfigBench();
  const acl = "aclEnable=true";
  let tls: Record<string, string>;
  before(() => {
    const authority = new Authority();
    const { cert, key } = save(bench.root, "n0", authority.node("n0", { hosts: [host, "127.0.0.1"] }));
    tls = { tlsCa: path.join(bench.root, "ca.pem"), tlsCert: cert, tlsKey: key };
    bench.write(tls.tlsCa, authority.certificate);
    bench.write(
      path.join(bench.root, "plain_acl.yml"),
      "accounts: [{ accessKey: app, secretKey: abcdefghij }]",
    );
  });
  after(() => bench.dispose());

  const isWarned = ({ warnings }): boolean =>
    warnings.some((text) => text.includes("tlsClientAuth is false"));
  const warns = (server: Server, ...lines: string[]): boolean =>
    isWarned(bench.load(server, ...Object.entries(tls).map((pair) => pair.join("=")), ...lines));

  for (const [server, name, key] of [
    ["endpoint", "gRPC proxy", "bindAddress"],
    ["broker", "broker", "brokerIP1"],
    ["proxy", "write proxy", "listenHost"],
    ["bookie", "bookie", "advertisedAddress"],
  ] as const)
    it(`warns if it is a ${name} that other machines can reach`, () => {
      expect(warns(server, `${key}=${host}`, "tlsClientAuth=false")).to.equal(true);
      expect(warns(server, `${key}=${host}`)).to.equal(false);
      expect(warns(server, `${key}=127.0.0.1`, "tlsClientAuth=false")).to.equal(false);
    });

  it("warns if it is a log node that other machines can reach", () => {
    const flags = { ...tls, dLegerSelfId: "n0", storePathRootDir: durablePath("n0"), tlsClientAuth: "false" };
    const warnsAt = (at: string) =>
      isWarned(loadConfig({ flags: { ...flags, dLegerPeers: `n0-${at}:40911` } }));
    expect([warnsAt(host), warnsAt("127.0.0.1")]).to.deep.equal([true, false]);
  });

  it("does not warn if its clients need an access key", () => {
    expect(warns("endpoint", `bindAddress=${host}`, "tlsClientAuth=false", acl)).to.equal(false);
    expect(warns("broker", `brokerIP1=${host}`, "tlsClientAuth=false", acl)).to.equal(false);
  });
});
