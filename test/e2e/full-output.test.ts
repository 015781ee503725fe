import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { startCluster, type TestCluster } from "#prod/testing/start-cluster";
import { skipLoudly } from "../support/skip.ts";
import { program } from "./support/cluster.ts";
import { quorumlog, type Run, run } from "./support/run.ts";

/** Every write fails as on a full disk. */
const full = "/dev/full";
const small = ["sim", "--seed", "1", "--scenario", "failover", "--duration", "2s"];

describe("e2e: output that cannot be written", () => {
  let cluster: TestCluster;

  before(async function () {
    if (!fs.existsSync(full)) return skipLoudly(this, `this system has no ${full}`);
    cluster = await startCluster();
  });
  after(() => cluster?.close());

  const intoFull = (args: readonly string[]): Promise<Run> =>
    run("sh", ["-c", `exec "$0" "$@" > ${full}`, process.execPath, program, ...args], {
      env: { QUORUMLOG_PEERS: cluster.peers },
    });

  it("exits with 74 and one line, and the append still takes effect", async () => {
    const appended = await intoFull(["log", "append", "--data", "kept"]);
    const reported = /^quorumlog: standard output cannot be written: ENOSPC[^\n]*\n$/;
    expect(appended.stderr).to.match(reported);
    expect(appended.code).to.equal(74);
    const tail = await quorumlog(["log", "tail"], { env: { QUORUMLOG_PEERS: cluster.peers } });
    expect(tail.stdout.toString()).to.match(/kept\n$/);

    for (const args of [
      ["--version"],
      ["--help"],
      ["log", "tail"],
      ["log", "status"],
      ["sim", "--list"],
      small,
    ]) {
      const result = await intoFull(args);
      expect(result.stderr, args.join(" ")).to.match(reported);
      expect(result.code, args.join(" ")).to.equal(74);
    }
  });

  it("exits with 74 when a file accepts only part of the output", async () => {
    const env = { QUORUMLOG_PEERS: cluster.peers };
    const appended = await quorumlog(["log", "append", "-"], { env, input: "x".repeat(100_000) });
    expect(appended.code, appended.stderr).to.equal(0);
    const [index = ""] = /\d+/.exec(appended.stdout.toString()) ?? [];
    const file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-output-")), "entry");
    // The shell counts in blocks of 512 bytes, or of 1,024.
    const script = `ulimit -f 64; exec "$0" "$@" > ${file}`;
    const got = await run("sh", ["-c", script, process.execPath, program, "log", "get", "--index", index], {
      env,
    });
    expect(fs.statSync(file).size).to.be.within(1, 65_536);
    expect(got.stderr).to.match(/^quorumlog: standard output cannot be written: EFBIG[^\n]*\n$/);
    expect(got.code).to.equal(74);
    fs.rmSync(path.dirname(file), { recursive: true });
  });

  it("is never reported as a safety violation when an output file was requested", async () => {
    for (const option of ["--trace", "--decisions"]) {
      const result = await quorumlog([...small, option, full]);
      expect(result.stderr).to.match(
        new RegExp(`^quorumlog: ${option} ${full} cannot be written: ENOSPC[^\\n]*\\n$`),
      );
      expect(result.code, option).to.equal(74);
    }
  });
});
