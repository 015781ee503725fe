import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { LogClient } from "#prod/clients/log/log-client";
import { checkedPeers } from "#prod/platform/process/peer-list";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { authoriseByRole, loadConfig, makeLogger, QuorumServer } from "#prod/server-exports";
import { freePorts } from "../support/free-ports.ts";

describe("e2e: a node embedded in a program", () => {
  it("returns each outcome of a batch in a buffer of its own", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-embed-"));
    const [port, httpPort] = await freePorts(2);
    const peers = `n0-127.0.0.1:${port}`;
    const flags = {
      dLegerSelfId: "n0",
      dLegerPeers: peers,
      storePathRootDir: directory,
      httpPort: String(httpPort),
    };
    const application = {
      apply: ({ body }) => body.slice(),
      snapshot: () => [].values(),
      restore: () => undefined,
    };
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2), {
      application: () => application,
    });
    const client = new LogClient({ peers });
    try {
      await server.start();
      const { outcomes } = await client.appendBatch(["a", "bc"]);
      expect(outcomes.map(({ buffer }) => Buffer.from(buffer).toString())).to.deep.equal(["a", "bc"]);
    } finally {
      await client.close();
      await server.stop();
      fs.rmSync(directory, { recursive: true, force: true });
    }
  });

  it("lets the program decide what each client may do", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-embed-"));
    const file = (name: string): string => path.join(directory, "certs", `${name}.pem`);
    const [port, httpPort] = await freePorts(2);
    const peers = `n0-127.0.0.1:${port}`;
    const clients = ["intern", "writer"].map((name) => ({ name, role: "append" as const }));
    const plan = { directory: path.join(directory, "certs"), peers: checkedPeers(peers), clients };
    makeCredentials({ ...plan, hosts: [], days: 1, renew: false });
    const flags = {
      dLegerSelfId: "n0",
      dLegerPeers: peers,
      storePathRootDir: path.join(directory, "data"),
      httpPort: String(httpPort),
      tlsCa: file("ca"),
      tlsCert: file("n0"),
      tlsKey: file("n0-key"),
    };
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2), {
      authorise: (identity, action) => identity?.name !== "intern" && authoriseByRole(identity, action),
    });
    const clientOf = (name: string): LogClient =>
      new LogClient({
        peers,
        tls: { ca: file("ca"), cert: file(`client-${name}`), key: file(`client-${name}-key`) },
      });
    const [intern, writer] = [clientOf("intern"), clientOf("writer")];
    try {
      await server.start();
      await writer.append("mine");
      const fault = (await intern.append("his").catch((error: unknown) => error)) as { code: string };
      expect(fault.code).to.equal("not-authorised");
      const again = await server.start().catch((error: unknown) => error);
      expect(String(again)).to.contain("node n0 was already started").and.to.contain("create a new one");
      await writer.append("mine too");
    } finally {
      await Promise.all([intern.close(), writer.close()]);
      await server.stop();
      const late = await server.start().catch((error: unknown) => error);
      expect(String(late)).to.contain("node n0 was already stopped").and.to.contain("create a new one");
      const inner = await new Promise((resolve) => server.node.start(resolve));
      expect(String(inner)).to.contain("node n0 was stopped and cannot be restarted");
      fs.rmSync(directory, { recursive: true, force: true });
    }
  });
});
