import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { LedgerClient } from "quorumlog";
import { Processes } from "#bench/servers/processes";
import { type DlogLocal, startDlogLocal } from "#bench/servers/stream-cluster";
import { SmallDisk } from "#bench/support/small-disk";
import { eventually } from "../../e2e/support/cluster.ts";
import { run } from "../../e2e/support/run.ts";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";

/** Space for one journal segment, the next one, and little more. */
const mebibytes = 160;
const entry = new Uint8Array(256 * 1_024).fill(65);
const password = "secret";

describe("a bookie whose disk is full @slow", function () {
  this.timeout(120_000);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-full-bookie-"));
  const disk = new SmallDisk(path.join(directory, "bookie-1"));
  let cluster: DlogLocal;
  let client: LedgerClient;

  before(async function () {
    const refused = disk.mount(mebibytes);
    if (refused !== undefined) skipLoudly(this, `this user cannot mount a small disk: ${refused}`);
    cluster = await startDlogLocal(new Processes(directory));
    client = new LedgerClient({ zkServers: cluster.servers, ledgersRoot: "/messaging/bookkeeper/ledgers" });
  });
  after(async () => {
    await client?.close();
    await cluster?.stop();
    disk.unmount();
    fs.rmSync(directory, { recursive: true, force: true });
  });

  const readOnlyBookies = async (): Promise<number> => {
    const env = { BOOKIE_CONF: path.join(directory, "bookie-2.conf") };
    const program = path.join(projectRoot, "dist/cli/dlog.js");
    const { code, stdout, stderr } = await run(process.execPath, [program, "bkshell", "listbookies", "-ro"], {
      env,
    });
    expect(code, stderr.toString()).to.equal(0);
    return stdout
      .toString()
      .split("\n")
      .filter((line) => line.includes("read-only")).length;
  };

  it("refuses new entries, serves reads and recoveries, and accepts entries again once there is space", async () => {
    const all = { ensembleSize: 3, writeQuorumSize: 3, password };
    const open = await client.create({ ...all, ackQuorumSize: 3 });
    for (let n = 0; n < 3; n++) await open.append(`${n}`);
    const large = await client.create({ ...all, ackQuorumSize: 2 });
    // The other two keep accepting entries.
    for (let n = 0; n < 2 * mebibytes && (await readOnlyBookies()) === 0; n += 16)
      await Promise.all(Array.from({ length: 64 }, () => large.append(entry)));
    expect(await readOnlyBookies()).to.equal(1);
    await large.close();

    // No spare bookie can replace the full one, so the recovery needs it.
    const recovered = await client.open(open.ledgerId, { password });
    const read: string[] = [];
    for await (const { data } of recovered.read()) read.push(Buffer.from(data).toString());
    expect(read).to.deep.equal(["0", "1", "2"]);
    const refused = await client.create({ ...all, ackQuorumSize: 2 }).catch((error: unknown) => error);
    expect(refused).to.include({ code: "not-enough-bookies" });

    disk.resize(8 * mebibytes);
    await eventually("it takes entries", async () => (await readOnlyBookies()) === 0 || undefined, 30_000);
    const again = await client.create({ ...all, ackQuorumSize: 3 });
    expect(await again.append("again")).to.equal(0);
    await again.close();
  });
});
