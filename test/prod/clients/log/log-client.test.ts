import { expect } from "chai";
import { LogClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";

describe("the options of a LogClient's calls", () => {
  it("are accepted by their own call, and refused by the others", async () => {
    await using cluster = await startCluster({ services: ["log"] });
    await using client = new LogClient({ peers: cluster.peers });
    const { index } = await client.append("a");
    for (const linearizable of [true, false])
      expect(await client.get(index, { linearizable })).to.include({ index });
    const error = await client.append("b", { linearizable: true }).catch((fault) => fault);
    expect(error).to.include({ code: "bad-configuration" });
  });
});
