import * as fs from "node:fs";
import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import { LogClient } from "#prod/clients/log/log-client";
import { type TestCluster, testCluster } from "./support/cluster.ts";

describe("e2e: more clients than connectionsMax", () => {
  let cluster: TestCluster;
  before(async () => {
    // A limit of one: peers need more connections, and must be exempt.
    cluster = await testCluster(3, ["--connections-max", "1"]);
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("are refused with a retryable reason, counted and logged, while peers are unaffected", async () => {
    const first = cluster.client();
    await first.append("of the one that is in");
    for (const { id } of cluster.nodes) await first.status(id);
    const second = cluster.client();
    const node = cluster.node("n1");
    const fault = (await second.status("n1").catch((error: unknown) => error)) as LogError;
    expect([fault.code, fault.retry]).to.deep.equal(["pending-full", "later"]);
    expect(fault.message).to.match(/^127\.0\.0\.1:\d+: this node .*connectionsMax is 1/);
    const late = (await second.append("x", { timeoutMs: 700 }).catch((error: unknown) => error)) as LogError;
    expect(late.code).to.equal("timeout");
    expect(late.message).to.contain("connectionsMax is 1");
    const page = await (await fetch(`http://127.0.0.1:${node.httpPort}/metrics`)).text();
    expect(page).to.match(/quorumlog_connections_refused_total\{reason="too-many"\} [1-9]/);
    expect(page).to.contain("quorumlog_client_connections 1\n");
    const lines = fs
      .readFileSync(node.logFile, "utf8")
      .match(/rejected a connection: .*connectionsMax is 1/g);
    expect(lines).to.have.length(1);
    await first.close();
    await second.append("of the next one", { timeoutMs: 10_000 });
  });

  it("an unknown host is reported as such", async () => {
    const nowhere = new LogClient({ peers: "n0-no-such-host.invalid:40911", timeoutMs: 1_500 });
    const fault = (await nowhere.append("x").catch((error: unknown) => error)) as LogError;
    // The text before the "-" may be the node id or part of the host name. Both are tried.
    expect(fault.message).to.match(/there is no such host: (n0-)?no-such-host\.invalid /);
    await nowhere.close();
  });
});
