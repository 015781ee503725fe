// Prints the seeds or the mutants that CI runs: `node .ci/plan.mjs seeds|mutants`.
// The choice depends only on the commit, so a run can be repeated on any day.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";

const derivedSeeds = 1;
const derivedMutants = 5;
const changedMutantsMax = 5;

/** Only the simulated code counts: editing a document does not change the choice. */
function sourceDigest() {
  const hash = createHash("sha256");
  for (const folder of ["src/core", "src/sim", "scenarios"])
    for (const name of fs.readdirSync(folder, { recursive: true }).sort())
      if (name.endsWith(".ts") && !name.startsWith("prod/"))
        hash.update(fs.readFileSync(`${folder}/${name}`));
  return hash.digest("hex");
}

const digest = sourceDigest();
const numberFor = (key) => createHash("sha256").update(`${digest} ${key}`).digest().readUInt32BE();

/** There is no fixed seed, because test/scenarios runs seed 1 of every scenario. */
function seeds() {
  const first = 1_000 + (numberFor("seeds") % 1_000_000);
  return [`${first}..${first + derivedSeeds - 1}`];
}

/** Mutants of the files that the last commit changed, and a few others. Each line is one argument of `mutants`. */
function mutants() {
  const read = (file) => JSON.parse(fs.readFileSync(file, "utf8"));
  const diff = spawnSync("git", ["diff", "--name-only", "HEAD~1", "HEAD"], { encoding: "utf8" });
  if (diff.status !== 0) console.error("No parent commit: mutants of changed files are not selected.");
  const changedFiles = new Set(diff.stdout?.split("\n"));
  const candidates = fs
    .readdirSync("test/mutants")
    .filter((file) => file.endsWith(".json"))
    .map((file) => [file.slice(0, -5)])
    .sort(([a], [b]) => numberFor(a) - numberFor(b));
  const changed = candidates.filter(([name]) => changedFiles.has(read(`test/mutants/${name}.json`).file));
  const chosen = new Map([...candidates.slice(0, derivedMutants), ...changed.slice(0, changedMutantsMax)]);
  return [...chosen.keys()].flatMap((name) => ["--only", name]);
}

console.log({ seeds, mutants }[process.argv[2]]().join("\n"));
