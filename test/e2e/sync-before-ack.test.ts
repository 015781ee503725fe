import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { skipLoudly } from "../support/skip.ts";
import { type TestCluster, testCluster } from "./support/cluster.ts";

interface Sync {
  readonly node: string;
  readonly begunAt: number;
  readonly endedAt: number;
}

/** System calls that make bytes durable: a sync, or a write to a file opened for synchronous writes. */
const calls = "openat,close,fdatasync,pwrite64,pwritev,pwritev2,writev";

/** One node's calls that made data durable, in seconds since the epoch, from `strace -f -ttt -T`. */
function syncsOf(node: string, trace: string): Sync[] {
  const syncs: Sync[] = [];
  const begun = new Map<string, { readonly at: number; readonly call: string }>();
  const durable = new Set<string>();
  const ended = (call: string, at: number, result: string, took: number): void => {
    const [, name = "", first = ""] = /^(\w+)\((\d*)/.exec(call) ?? [];
    if (name === "openat" && /O_DSYNC/.test(call)) durable.add(result);
    if (name === "close") durable.delete(first);
    if (Number(result) < 0 || (name !== "fdatasync" && !durable.has(first))) return;
    if (name !== "openat" && name !== "close") syncs.push({ node, begunAt: at, endedAt: at + took });
  };
  for (const line of trace.split("\n")) {
    const [, pid = "", time, rest = ""] = /^(\d+) +(\d+\.\d+) (.*)$/.exec(line) ?? [];
    const at = Number(time);
    const [, result = "", took] = /= (-?\d+)[^<]*<(\d+\.\d+)>$/.exec(rest) ?? [];
    if (rest.includes("<unfinished")) begun.set(pid, { at, call: rest });
    else if (took === undefined) continue;
    else if (rest.startsWith("<...")) {
      const call = begun.get(pid);
      if (call !== undefined) ended(call.call, call.at, result, Number(took));
    } else ended(rest, at, result, Number(took));
  }
  return syncs;
}

const appends = 40;

describe("e2e: acknowledged entries are synced", () => {
  let cluster: TestCluster;
  after(() => cluster?.dispose());

  it("with one append in flight, two nodes finish a sync between each append and its acknowledgement", async function () {
    const works = spawnSync("strace", ["-f", "-e", `trace=${calls}`, "true"]).status === 0;
    if (!works) skipLoudly(this, "strace is not installed, or tracing is not permitted");
    cluster = await testCluster(3);
    const traces = new Map(cluster.nodes.map(({ id }) => [id, path.join(cluster.root, `${id}.strace`)]));
    await Promise.all(
      cluster.nodes.map((node) =>
        node.start({
          wrapper: ["strace", "-f", "-ttt", "-T", "-e", `trace=${calls}`, "-o", traces.get(node.id) ?? ""],
        }),
      ),
    );
    const client = cluster.client();
    await client.append("first");
    const times: { begunAt: number; ackedAt: number }[] = [];
    for (let i = 0; i < appends; i++) {
      const begunAt = (performance.timeOrigin + performance.now()) / 1_000;
      await client.append(`entry ${i}`);
      times.push({ begunAt, ackedAt: (performance.timeOrigin + performance.now()) / 1_000 });
    }
    // A signal would only detach strace. Kill the nodes instead, and it exits with them.
    for (const { pid } of await cluster.statuses(client)) process.kill(pid, "SIGKILL");
    await Promise.all(
      cluster.nodes.map(({ child }) => new Promise((resolve) => child?.once("close", resolve))),
    );
    const syncs = [...traces].flatMap(([id, file]) => syncsOf(id, fs.readFileSync(file, "utf8")));
    expect(syncs.length).to.be.above(appends * 2);
    for (const [at, { begunAt, ackedAt }] of times.entries()) {
      // strace's timestamps are whole microseconds, and the two clocks are not read simultaneously.
      const within = syncs.filter((sync) => sync.begunAt > begunAt - 1e-4 && sync.endedAt < ackedAt + 1e-4);
      expect(new Set(within.map(({ node }) => node)).size, `append ${at}`).to.be.at.least(2);
    }
  });
});
