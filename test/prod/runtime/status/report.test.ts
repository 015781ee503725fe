import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect } from "chai";
import { pino } from "pino";
import { Prober } from "#operate/inspect/collect/prober";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { Monitor } from "#prod/runtime/lifecycle/monitor";
import { membershipDifferences } from "#prod/runtime/status/membership-differences";
import { diskReport } from "#prod/runtime/status/own-report";
import { NameServerProcess } from "#prod/servers/broker/name-server";
import { freePorts } from "../../../support/free-ports.ts";
import { Authority, future, past, tomorrow, yesterday } from "../../support/authority.ts";

const logger = pino({ level: "silent" });

describe("a server whose certificate is not valid", () => {
  const expired = { notBefore: past, notAfter: yesterday };
  const cases = {
    "has expired": [{}, expired],
    "is not valid yet": [{}, { notBefore: tomorrow, notAfter: future }],
    "has an expired CA": [expired, {}],
  };
  for (const [title, [caDates, dates]] of Object.entries(cases))
    it(`is not ready, and status knows why, if it ${title}`, async () => {
      const authority = new Authority("authority", caDates);
      const [port, httpPort] = await freePorts(2);
      const tls = { material: authority.material(authority.node("names", dates)), clientAuth: false };
      const server = new NameServerProcess(
        { host: "127.0.0.1", httpHost: "127.0.0.1", port, httpPort, tls },
        logger,
      );
      await server.start();
      try {
        const response = await fetch(`http://127.0.0.1:${httpPort}/readyz`);
        expect(response.status).to.equal(503);
        expect(await response.text()).to.contain("its certificate");
        const prober = new Prober({ access: { ...plainAccess, tls: authority.material() } }, 10_000);
        for (const protocol of ["name-server", "grpc"])
          expect((await prober.ask(protocol, `127.0.0.1:${port}`)).failure?.code).to.equal("certificate");
      } finally {
        await server.stop();
      }
    });

  it("is ready until it expires", () => {
    const authority = new Authority();
    const tls = authority.material(authority.node("n0"));
    const monitor = new Monitor({ httpHost: "127.0.0.1", tls, logger, notReady: () => [] });
    expect(monitor.notReady()).to.deep.equal([]);
    const { now } = Date;
    Date.now = () => future.getTime();
    try {
      expect(JSON.parse(monitor.report("log", {})).notReadyCodes).to.deep.equal(["certificate"]);
    } finally {
      Date.now = now;
    }
  });
});

describe("the report of a server", () => {
  it("has the fullest of its disks", () => {
    const { statfsSync } = fs;
    fs.statfsSync = (free) => ({ blocks: 100, bfree: Number(free), bavail: Number(free), bsize: 1 });
    syncBuiltinESMExports();
    try {
      expect(diskReport(["80", "2", "50"], 0)).to.include({ totalBytes: 100, freeBytes: 2 });
    } finally {
      fs.statfsSync = statfsSync;
      syncBuiltinESMExports();
    }
  });

  it("has every difference between its configuration and its log", () => {
    const at = (nodes: string) => [...nodes].map((node) => ({ node, address: `${node}:1` }));
    const logged = { nodes: at("abcde"), voters: [..."abc"] };
    const differences = (config: object) =>
      membershipDifferences(config, logged).map(({ node, code }) => `${node} ${code}`);
    expect(differences({ peers: at("abc"), observers: at("de") })).to.deep.equal([]);
    expect(differences({ peers: at("c"), join: true })).to.deep.equal([]);
    expect(differences({ peers: at("a") })).to.include("a alone");
    expect(
      differences({ peers: [{ node: "a", address: "moved:1" }, ...at("bdf")], observers: at("c") }),
    ).to.deep.equal(["a address", "d no-vote", "f not-member", "c has-vote", "e not-configured"]);
  });
});
