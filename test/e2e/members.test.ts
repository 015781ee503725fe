import * as fs from "node:fs";
import { expect } from "chai";
import type { Server } from "#harness/servers/server";
import type { LogClient } from "#prod/clients/log/log-client";
import { OneNode } from "../prod/support/one-node.ts";
import { eventually, type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog } from "./support/run.ts";

interface Members {
  readonly group: string;
  readonly members: readonly { readonly id: string; readonly vote: boolean; readonly directory: string }[];
}

describe("e2e: membership changes", () => {
  let cluster: TestCluster;
  let client: LogClient;
  const texts: string[] = [];
  beforeEach(async () => {
    texts.length = 0;
    cluster = await testCluster(3);
    await cluster.startAll();
    client = cluster.client();
    await cluster.leader(client);
  });
  afterEach(() => cluster.dispose());

  async function append(count = 20): Promise<void> {
    const more = Array.from({ length: count }, (_, at) => `entry ${texts.length + at}`);
    await client.appendBatch(more);
    texts.push(...more);
  }

  async function members(...args: readonly string[]): Promise<Members["members"]> {
    const ran = await quorumlog(["log", ...args, "--peers", cluster.peers, "--json", "--timeout", "30s"]);
    expect(ran.code, ran.stderr).to.equal(0);
    return jsonOf<Members>(ran).members;
  }

  /** Waits until these nodes are voters, none of them with the lost directory id. */
  function votes(ids: readonly string[], lost = ""): Promise<true> {
    return eventually(`votes of ${ids.join(", ")}`, async () => {
      const seen = await client.members();
      const voters = seen.filter(({ directory, answers }) => directory === answers && directory !== lost);
      return voters.map(({ node }) => node).join() === ids.join() || undefined;
    });
  }

  async function expectAll(reader: LogClient): Promise<void> {
    const read: string[] = [];
    for await (const { data } of reader.tail({ follow: false })) read.push(Buffer.from(data).toString());
    expect(read).to.deep.equal(texts);
  }

  it("a node that lost its directory becomes a voter again automatically, so the group survives another loss", async () => {
    await append();
    const leader = await cluster.leader(client);
    const [first, second] = cluster.nodes.filter((node) => node !== leader) as [Server, Server];
    const lost = (await members("members")).find(({ id }) => id === first.id)?.directory;
    await first.kill();
    fs.rmSync(first.data, { recursive: true });
    await first.start();
    await append();
    await votes(["n0", "n1", "n2"], lost);

    await second.kill();
    fs.rmSync(second.data, { recursive: true });
    await append();
    await second.start();
    await append();
    await cluster.convergedCrc(client);
    await expectAll(client);
  });

  it("a leader that was just elected does not remove a voter while another is down", async () => {
    await append();
    await votes(["n0", "n1", "n2"]);
    // The first change would wait for a format upgrade.
    await members("add", `n3=${(await cluster.join("n3")).address}`);
    await members("remove", "n3");
    const leader = await cluster.leader(client);
    const [down, successor] = cluster.nodes.filter((node) => node !== leader) as [Server, Server];
    await down.kill();
    await append();
    await client.transfer(successor.id);
    const refusal = await client.removeMember(leader.id).catch((error: unknown) => error);
    expect(refusal).to.have.property("code", "no-quorum");
    await append();
    await expectAll(client);
  });

  it("reports why an added node of another group remains a learner, and removes it again", async () => {
    const other = await OneNode.start();
    try {
      await members("add", `n3=127.0.0.1:${other.port}`);
      const reported = await eventually("the other group's refusal", async () => {
        const reason = (await client.members()).find(({ node }) => node === "n3")?.reason;
        return reason === "it is not responding" ? undefined : reason;
      });
      expect(reported).to.match(
        /^it rejects the leader: n0 does not list n[012] as another member of group default$/,
      );
    } finally {
      await other.stop();
    }
    expect((await members("remove", "n3")).map(({ id }) => id)).to.deep.equal(["n0", "n1", "n2"]);
    await append();
    await expectAll(client);
  });

  it("three nodes grow to five and shrink to three, and a client of the first three keeps working", async () => {
    await append();
    for (const id of ["n3", "n4"]) {
      const { address, httpPort } = await cluster.join(id);
      const ready = await fetch(`http://127.0.0.1:${httpPort}/readyz`);
      expect(await ready.text()).to.contain("is waiting to be added to a group");
      expect((await members("add", `${id}=${address}`)).map((one) => one.id)).to.include(id);
      await append();
    }
    await votes(["n0", "n1", "n2", "n3", "n4"]);

    const gone = cluster.nodes.slice(0, 2);
    for (const { id } of gone) {
      expect((await members("remove", id)).map((member) => member.id)).to.not.include(id);
      await append();
    }
    for (const node of gone) await node.stop();
    await append();
    await votes(["n2", "n3", "n4"]);
    await expectAll(client);
  });
});
