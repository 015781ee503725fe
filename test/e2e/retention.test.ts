import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import type { Server } from "#harness/servers/server";
import type { TailOptions } from "#prod/clients/common/client-options";
import { type TestCluster, testCluster } from "./support/cluster.ts";
import { quorumlog } from "./support/run.ts";

const entryBytes = 16_384;
/** The reserved space and the uncommitted entries must fit into one segment. */
const smallSegments = [
  ...["--segment-bytes", "2097152", "--reserve-bytes", "1048576"],
  ...["--uncommitted-bytes-max", "524288"],
];

describe("e2e: a log whose oldest entries are deleted", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(3, smallSegments);
    await cluster.startAll();
  });
  after(() => cluster.dispose());

  it("looks the same to clients, to dump and to a node that was down", async () => {
    const client = cluster.client();
    const leader = await cluster.leader(client);
    const away = cluster.nodes.find((node) => node !== leader) as Server;
    const append = async (count: number): Promise<number[]> => {
      const all = Array.from({ length: count }, (_, at) =>
        client.append(new Uint8Array(entryBytes).fill(at)),
      );
      return (await Promise.all(all)).map(({ index }) => index);
    };
    await append(20);
    await away.kill();
    const indexes = await append(400);
    const { term } = await client.get(indexes.at(-1) ?? 0);

    // There is no snapshot yet. One is taken after the last entry, and is usable because every earlier entry
    // may be deleted.
    const before = String((indexes.at(-1) ?? 0) + 1_000);
    const trimmed = await quorumlog([
      "log",
      "trim",
      "--yes",
      "--before",
      before,
      "--peers",
      cluster.peers,
      "--json",
    ]);
    expect(trimmed.code, trimmed.stderr).to.equal(0);
    const fault = await client.get(0).catch((error: LogError) => error);
    expect(fault).to.include({ code: "index-below-start" });
    const { firstIndex = 0 } = fault as LogError;
    expect(firstIndex).to.be.greaterThan(indexes[0] ?? 0);

    const last = indexes.at(-1) ?? 0;
    const read = (options: TailOptions) =>
      Array.fromAsync(client.tail({ ...options, follow: false }), ({ index }) => index);
    const checkReaders = async (expected: number[]): Promise<void> => {
      for (const after of [last, { index: last, term }])
        expect(await read({ after })).to.deep.equal(expected);
      for (const after of [last - 1, { index: last - 1, term }])
        expect(await read({ after }).catch((error: LogError) => error)).to.include({
          code: "index-below-start",
          firstIndex,
        });
    };
    expect(firstIndex, "an internal entry was deleted last").to.be.greaterThan(last + 1);
    await checkReaders([]);

    await away.start();
    const kept = await append(8);
    await checkReaders(kept);
    await cluster.convergedCrc(client);
    for (const node of cluster.nodes) await node.stop();
    for (const { id, data } of cluster.nodes) {
      const dump = await quorumlog(["dump", "--data", data, "--raw", "--json"]);
      expect(dump.code, `${id}: ${dump.stderr}`).to.equal(0);
      const lines = dump.stdout.toString().trim().split("\n");
      const found = lines.map((line) => (JSON.parse(line) as { readonly index: number }).index);
      expect(found.slice(-kept.length), id).to.deep.equal(kept);
      expect(found[0], id).to.be.greaterThan(0);
    }
  });
});
