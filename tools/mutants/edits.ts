import * as fs from "node:fs";
import * as path from "node:path";
import { UsageError } from "#prod/platform/process/usage-error";
import { applyMutant, type Mutant, matches } from "./mutant.ts";
import { runNode } from "./run-node.ts";
import { type EditedFile, typeFaults } from "./type-check.ts";

/**
 * Applies each mutant to the text of its file, and type-checks the results.
 * @returns by name, the edited file or why the mutant is invalid.
 * @throws UsageError if the sources do not compile.
 */
export async function editsOf(
  repository: string,
  mutants: readonly Mutant[],
): Promise<ReadonlyMap<string, EditedFile | string>> {
  const { code, output } = await runNode(["scripts/build.mjs"], repository);
  if (code !== 0) throw new UsageError(`the program without a mutant does not compile: ${output.trim()}`);
  const edits = new Map(mutants.map((mutant) => [mutant.name, editOf(repository, mutant)]));
  // A syntax error makes the compiler skip all type checks, so the remaining edits are checked again.
  for (;;) {
    const remaining = [...edits.values()].filter((edit) => typeof edit !== "string");
    const faults = await typeFaults(repository, remaining);
    if (faults.size === 0) return edits;
    for (const [name, [first]] of faults) edits.set(name, `the edit does not compile: ${first}`);
  }
}

function editOf(repository: string, mutant: Mutant): EditedFile | string {
  const { name, file } = mutant;
  if (!fs.existsSync(path.join(repository, file))) return `${file} does not exist`;
  const original = fs.readFileSync(path.join(repository, file), "utf8");
  const text = applyMutant(mutant, original);
  if (text === undefined)
    return `"find" matches ${matches(mutant, original).length} times in ${file}, not once`;
  return { name, file, text };
}
