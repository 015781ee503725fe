import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { isFull } from "./support/scale.js";
import { packageBugs, packages } from "./support/simulations.js";

/** Runs a script in a fresh process. It prints JSON. */
async function resultOf(name, args, options = {}) {
  const script = fileURLToPath(new URL(`./support/${name}`, import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [script, ...args], {
    maxBuffer: 1e8,
    ...options,
  });
  return JSON.parse(stdout);
}

describe("packages from npm", () => {
  const hashes = {};

  for (const [name, options] of Object.entries(packages))
    it(`runs ${name} under faults`, async () => {
      const { runs } = await simulate({
        ...options,
        ...(isFull ? { seeds: 5 } : { seed: 2, strict: false }),
      });
      for (const { value } of runs) expect(value.acknowledged).to.be.above(0);
      hashes[name] = runs.find(({ seed }) => seed === 2).traceHash;
    });

  it("have the same trace hashes in a fresh process, after other runs than here", async () => {
    expect(await resultOf("hashes.js", Object.keys(packages).reverse())).to.deep.equal(hashes);
  });

  for (const [name, [message]] of Object.entries(packageBugs))
    it(`finds, shrinks and replays the bug in ${name}`, async () => {
      const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bug-"));
      try {
        const shrunk = await resultOf("find-bug.js", [name], { cwd });
        expect(shrunk.message.split("\n")[0]).to.match(message);
        expect(shrunk.message).to.match(
          /Shrunk from \d+ faults to [12] |Shrinking left 1 fault|The failure needs no random fault/,
        );
        const env = { ...process.env, QUORUMLOG_REPLAY: shrunk.replay };
        const replayed = await resultOf("find-bug.js", [name], { cwd, env });
        expect(replayed.timeline).to.deep.equal(shrunk.timeline);
        expect(replayed.message).not.to.include("Before shrinking");
      } finally {
        fs.rmSync(cwd, { recursive: true });
      }
    });
});
