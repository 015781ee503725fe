import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { type LogGroup, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { SmallDisk } from "#harness/small-disk";
import { LogClient } from "#prod/clients/log/log-client";
import { DiskFullRun } from "./nodes/disk-full-run.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

export const soak: Soak = {
  summary:
    "Fills one node's file system, then a majority's, and frees them: leadership is transferred, appends fail with disk-full, and service resumes automatically.",
  usage: "[--mebibytes N]",
  optionHelp: [
    "--mebibytes N      size of the smaller disk; the other is twice as large (64; --short 24), at least 16",
  ],
  run,
};

/** Small segments, so that a small file system holds several. */
const flags = ["segment-bytes 4194304", "reserve-bytes 1048576", "uncommitted-bytes-max 524288"].flatMap(
  (flag) => `--${flag}`.split(" "),
);

async function run({ values, short, progress, onStop }: SoakContext): Promise<SoakResult> {
  const mebibytes = integerOption(values, "mebibytes", short ? 24 : 64, 16);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-disk-full-"));
  const disks = ["n0", "n1"].map((id) => new SmallDisk(path.join(directory, id)));
  let cluster: LogGroup | undefined;
  let client: LogClient | undefined;
  try {
    for (const [at, disk] of disks.entries()) {
      const refused = disk.mount(mebibytes * (at + 1));
      if (refused !== undefined) return skipped(refused);
    }
    cluster = await startLogGroup(new Processes(directory), { flags });
    const started = cluster;
    onStop(() => void started.stop());
    client = new LogClient({ peers: cluster.peers, name: "soak", timeoutMs: 20_000 });
    const test = new DiskFullRun({ cluster, client, progress, mebibytes, disks });
    await test.run();
    return {
      title: `A node on a file system of ${mebibytes} MiB (tmpfs), another on ${2 * mebibytes} MiB`,
      columns: ["what", "how"],
      rows: test.timeline,
      notes: ["Appends fill a disk, and growing the file system frees it. No process is restarted."],
      figures: { mebibytes, told: Object.fromEntries(test.timeline) },
      failures: test.failures,
    };
  } finally {
    await client?.close();
    await cluster?.stop();
    for (const disk of disks) disk.unmount();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function skipped(why: string): SoakResult {
  const what = `!! SKIPPED: this user may not mount a tmpfs here: ${why}`;
  process.stderr.write(`${what}\n`);
  return { title: what, columns: [], rows: [], notes: [], figures: { skipped: why }, failures: [] };
}
