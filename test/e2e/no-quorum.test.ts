import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog, type Run } from "./support/run.ts";

describe("e2e: one node of three", () => {
  let cluster: TestCluster;
  const log = (...args: readonly string[]): Promise<Run> =>
    quorumlog(["log", ...args], { env: { QUORUMLOG_PEERS: cluster.peers } });

  before(async () => {
    cluster = await testCluster(3);
    await cluster.startAll();
    await cluster.leader(cluster.client());
    for (const id of ["n1", "n2"]) await cluster.node(id).kill();
  });
  after(() => cluster.dispose());

  it("is distinguished from no node: reads and appends exit with 75 and name the unresponsive nodes", async () => {
    for (const args of [
      ["tail"],
      ["tail", "--follow"],
      ["append", "--data", "x"],
      ["get", "--index", "9999"],
    ]) {
      const { code, stderr } = await log(...args, "--timeout", "3s");
      expect(code, `${args.join(" ")}: ${stderr}`).to.equal(75);
      expect(stderr, args.join(" ")).to.contain(
        "a majority of the 3 nodes is not responding (n0 responded, n1, n2",
      );
      expect(stderr, args.join(" ")).to.not.contain("can be reached");
    }
  });

  it("shows its status, with null for every field of the other nodes", async () => {
    const result = await log("status", "--json");
    // It still prints a report, and exits with a distinct code for scripts.
    expect(result.code, result.stderr).to.equal(10);
    const { nodes } = jsonOf<{ readonly nodes: readonly Record<string, unknown>[] }>(result);
    const [keys = []] = nodes.map((node) => Object.keys(node));
    for (const node of nodes.slice(1)) {
      expect(Object.keys(node)).to.deep.equal([...keys, "error"]);
      expect(keys.slice(2).map((key) => node[key])).to.deep.equal(keys.slice(2).map(() => null));
    }
  });

  it("shows the members that the remaining node knows", async () => {
    const result = await log("members", "--json", "--timeout", "1s");
    expect(result.code, result.stderr).to.equal(75);
    const members = jsonOf(result).members.map(({ id, vote, reason }) => `${id} ${vote} ${reason}`);
    expect(members).to.deep.equal(["n0", "n1", "n2"].map((id) => `${id} true as last known to n0`));
  });

  it("reports an unknown outcome when a transfer times out, since leadership may have moved", async () => {
    const { code, stderr } = await log("transfer", "--to", "n1", "--timeout", "2s");
    expect(code, stderr).to.equal(75);
    expect(stderr).to.contain("outcome-unknown").and.to.contain("quorumlog log status");
    expect(stderr).to.not.contain("Nothing was changed");
    const error = await cluster
      .client()
      .transfer("n1", { timeoutMs: 1_000 })
      .catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(LogError);
    expect([(error as LogError).code, (error as LogError).retry]).to.deep.equal([
      "outcome-unknown",
      "unknown",
    ]);
  });

  it("does not report an unknown outcome for a transfer that was never sent", async () => {
    const abort = AbortSignal.abort();
    const early = await cluster
      .client()
      .transfer("n1", { signal: abort })
      .catch((thrown: LogError) => thrown.code);
    expect(early).to.equal("cancelled");
    const { code, stderr } = await log(
      "transfer",
      "--to",
      "n0",
      "--peers",
      "n0-127.0.0.1:1",
      "--timeout",
      "2s",
    );
    expect(code, stderr).to.equal(69);
  });
});
