import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { projectRoot } from "#harness/project";

export const transferFiles: readonly string[] = ["schema.sql", "bank.js", "bank.test.js"];

/** Creates the project of the PostgreSQL tutorial in a temporary directory, with the page's first `diffs` applied. */
function createTransfersProject(diffs: number): string {
  const read = (file: string): string => fs.readFileSync(path.join(projectRoot, file), "utf8");
  const edits = [...read("docs/simulate/tutorial.md").matchAll(/^```diff\n-(.*\n)([^`]*)/gm)].slice(0, diffs);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-transfers-"));
  for (const name of transferFiles) {
    let text = read(`examples/simulate/transfers/${name}`);
    for (const [, removed = "", added = ""] of edits)
      text = text.replace(removed, () => added.replace(/^\+/gm, ""));
    fs.writeFileSync(path.join(directory, name), text);
  }
  fs.writeFileSync(path.join(directory, "package.json"), '{ "type": "module" }');
  fs.mkdirSync(path.join(directory, "node_modules"));
  fs.symlinkSync(projectRoot, path.join(directory, "node_modules/quorumlog"));
  fs.symlinkSync(path.join(projectRoot, "node_modules/pg"), path.join(directory, "node_modules/pg"));
  return directory;
}

/** Runs the tutorial's test. @param appended code to add to its file. @returns its output. */
export async function runTransfers(diffs: number, seeds: number, appended = ""): Promise<string> {
  const cwd = createTransfersProject(diffs);
  fs.appendFileSync(path.join(cwd, "bank.test.js"), appended);
  const env = { ...process.env, QUORUMLOG_SEEDS: `${seeds}`, NO_COLOR: "1" };
  const args = ["--test", "--test-reporter=spec", "bank.test.js"];
  const test = spawn(process.execPath, args, { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  const output = (await test.stdout.setEncoding("utf8").toArray()).join("");
  fs.rmSync(cwd, { recursive: true });
  return output;
}

/** The CPU seconds per seed of the corrected service, including PostgreSQL's processes and all preparation. */
export async function transfersSeedCost(seeds: number): Promise<number> {
  // Measured from inside, while the server is still a descendant.
  const measure = `import { cpuSecondsOfTree } from "${new URL("../../tools/harness/process-stats.js", import.meta.url)}";
    test("cost", () => console.log("CPU", cpuSecondsOfTree(process.pid)));`;
  const output = await runTransfers(Number.POSITIVE_INFINITY, seeds, measure);
  if (!/ fail 0\b/.test(output)) throw new Error(`the corrected transfer service failed:\n${output}`);
  return Number(/CPU ([\d.]+)/.exec(output)?.[1]) / seeds;
}

/** The wall-clock time from the command to the shrunk report. */
export async function transfersBugSeconds(bug: "lost update" | "repeated payment"): Promise<number> {
  const [diffs, report] =
    bug === "lost update"
      ? [0, /total stays the same.*needs no random fault/s]
      : [1, /took effect 2 times.*faults to 1 /s];
  const begun = performance.now();
  const output = await runTransfers(diffs, 20);
  if (!report.test(output)) throw new Error(`the ${bug} was not found and shrunk:\n${output}`);
  return (performance.now() - begun) / 1_000;
}
