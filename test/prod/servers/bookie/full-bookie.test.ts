import { expect } from "chai";
import { LedgerClient } from "quorumlog";
import { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { type StreamCluster, startStreamCluster } from "#harness/servers/stream-cluster";
import { SmallDisk } from "#harness/small-disk";
import { eventually } from "../../../e2e/support/cluster.ts";
import { skipLoudly } from "../../../support/skip.ts";

/** Space for one journal segment, the next one, and little more. */
const mebibytes = 160;
const entry = new Uint8Array(256 * 1_024).fill(65);
const password = "secret";
/** A checkpoint that ran out of disk space is retried at this interval. */
const flushIntervalMs = 300;
/** Many checkpoint retries, and several measurements of the disk, which are a second apart. */
const settleMs = 8_000;

describe("a bookie whose disk is full @slow", () => {
  let processes: Processes;
  let disk: SmallDisk;
  let cluster: StreamCluster;
  let small: Server;
  let client: LedgerClient;

  before(async function () {
    processes = Processes.temporary("full-bookie");
    cluster = await startStreamCluster(processes);
    small = await cluster.startBookie([`flushInterval=${flushIntervalMs}`], (directory) => {
      disk = new SmallDisk(directory);
      const refused = disk.mount(mebibytes);
      if (refused !== undefined) skipLoudly(this, `this user cannot mount a small disk: ${refused}`);
    });
    await Promise.all([cluster.startBookie(), cluster.startBookie()]);
    client = new LedgerClient(cluster.cluster);
  });
  after(async () => {
    await client?.close();
    await processes.stop();
    disk?.unmount();
    await processes.dispose();
  });

  const readOnlyBookies = async (): Promise<number> => {
    const listed = await cluster.bkshell(small, "listbookies", "-ro");
    return listed.split("\n").filter((line) => line.includes("read-only")).length;
  };

  /**
   * A bookie can be read-only before it is full. If the journal's next segment runs out of space while it is being
   * preallocated, the journal deletes it. The next checkpoint then succeeds, and the bookie is writable again.
   */
  const staysReadOnly = async (): Promise<boolean> => {
    const until = performance.now() + settleMs;
    while ((await readOnlyBookies()) > 0) if (performance.now() > until) return true;
    return false;
  };

  it("refuses new entries, serves reads and recoveries, and accepts entries again once there is space", async () => {
    const all = { ensembleSize: 3, writeQuorumSize: 3, password };
    const open = await client.create({ ...all, ackQuorumSize: 3 });
    for (let n = 0; n < 3; n++) await open.append(`${n}`);
    const large = await client.create({ ...all, ackQuorumSize: 2 });
    // The other two keep accepting entries.
    for (let n = 0; n < 2 * mebibytes && !(await staysReadOnly()); n += 16)
      await Promise.all(Array.from({ length: 64 }, () => large.append(entry)));
    expect(await readOnlyBookies(), small.logFrom(0)).to.equal(1);
    await large.close();

    // No spare bookie can replace the full one, so the recovery needs it.
    const recovered = await client.open(open.ledgerId, { password });
    const read: string[] = [];
    for await (const { data } of recovered.read()) read.push(Buffer.from(data).toString());
    expect(read).to.deep.equal(["0", "1", "2"]);
    const refused = await client.create({ ...all, ackQuorumSize: 2 }).catch((error: unknown) => error);
    expect(refused).to.include({ code: "not-enough-bookies" });

    disk.resize(8 * mebibytes);
    await eventually("it takes entries", async () => (await readOnlyBookies()) === 0 || undefined);
    const again = await client.create({ ...all, ackQuorumSize: 3 });
    expect(await again.append("again")).to.equal(0);
    await again.close();
  });
});
