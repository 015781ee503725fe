/** The rules that say which files a step depends on. */
import * as path from "node:path";
import type { Observation } from "./tracer.ts";
import type { Input, Tree } from "./tree.ts";

/** Files that decide how everything is built and run. The build generates a module from the .proto files. */
const shared =
  /(^|\/)(package(-lock)?|tsconfig[\w.]*)\.json$|^\.(mocharc\.json|npmrc)$|^test\/suites\/|^scripts\/build|^src\/.*\.proto$|^tools\/check\/(contents|inputs|runner|tracer|tree|[a-z]+-worker)\.ts$/;
const compiledFolders = ["src", "scenarios", "tools", "bench", "examples", "test/soak"];
const assetFolders = ["bin", "conf", "deploy"];

/** A file as a program uses it. Fixtures and examples count with their comments, since reports show their lines. */
export function asUsed(file: string): Input {
  return /^(src|scenarios|tools|bench|test\/soak)\/.*\.ts$|^scripts\/.*\.mjs$/.test(file)
    ? `code:${file}`
    : `text:${file}`;
}

export function sharedInputs(tree: Tree): Input[] {
  return tree.paths.filter((file) => shared.test(file)).map(asUsed);
}

export function moduleInputs(tree: Tree, entries: readonly string[]): Input[] {
  return tree.closure(entries).files.map((file): Input => `code:${file}`);
}

export function folderInputs(tree: Tree, folder: string): Input[] {
  const files = tree.under(folder).filter((file) => !file.endsWith("/README.md"));
  return [`names:${folder}`, ...files.map(asUsed)];
}

/** The modules of the simulator that define or report a checker: those that quote its name, or are named after it. */
export function checkerInputs(tree: Tree, checker: string): Input[] {
  return tree.paths
    .filter((file) => /^(src\/sim|scenarios)\/.*\.ts$/.test(file))
    .filter((file) => file.endsWith(`/${checker}.ts`) || tree.text(file).includes(`"${checker}"`))
    .map(asUsed);
}

/** What the compiler can read of the package. */
export function typedInputs(tree: Tree): Input[] {
  const sources = tree.paths.filter((file) => /^(src|scenarios)\/.*\.ts$/.test(file));
  return sources.map((file): Input => `typed:${file}`);
}

/**
 * A shell, Java or promtool cannot be traced. It may read any file that is not a module, document or mutant.
 * @param declared the inputs of the step. If given, the files of a suite count only if it imports from that
 * suite's folder, and the programs of the peers only if it imports the support for Java.
 */
export function assetInputs(tree: Tree, declared?: readonly Input[]): Input[] {
  const imports = (prefix: string): boolean =>
    declared?.some((it) => it.startsWith(`code:${prefix}`)) ?? true;
  const assets = tree.paths.filter((file) => {
    if (/\.(ts|md)$|^(test\/mutants|docs|\.ci|\.github)\//.test(file)) return false;
    if (file.startsWith("bench/peers/")) return imports("tools/harness/java.ts");
    const suite = /^test\/(backends|e2e|guest|interop|simulate)\//.exec(file)?.[0];
    return suite === undefined || imports(suite);
  });
  return [...assetFolders.map((folder): Input => `names:${folder}`), ...assets.map(asUsed)];
}

/** What a test that has never been traced may use besides its imports, if it starts processes or reads files. */
export function possibleInputs(tree: Tree): Input[] {
  const fixtures = tree.paths.filter((file) => /^test\/.*(?<!\.test)\.ts$/.test(file));
  return [
    ...compiledFolders.flatMap((folder) => folderInputs(tree, folder)),
    ...fixtures.map((file): Input => `code:${file}`),
    ...assetInputs(tree),
  ];
}

/** @returns the inputs that a trace shows, other than the `declared` ones. */
export function observedInputs(
  tree: Tree,
  trace: readonly Observation[],
  declared: readonly Input[],
): Input[] {
  const known = new Set(declared);
  const inputs = trace.flatMap(([access, target]): Input[] => {
    if (access === "spawn") return programInputs(tree, path.basename(target, ".exe"), declared);
    if (target === "dist" && access !== "exists")
      return compiledFolders.flatMap((folder) => folderInputs(tree, folder));
    const file = tree.source(target);
    // Without a source, it is generated from shared inputs, or it names the commit.
    if (file === undefined || (shared.test(file) && file.endsWith(".json"))) return [];
    if (access === "copy") return tree.has(file) ? [asUsed(file)] : folderInputs(tree, file);
    if (access === "inspect") return [`text:${file}`];
    if (access !== "read") return [`${access}:${file}`];
    return known.has(`code:${file}`) ? [] : [asUsed(file)];
  });
  return [...new Set(inputs)].filter((input) => !known.has(input));
}

function programInputs(tree: Tree, program: string, declared: readonly Input[]): Input[] {
  // Node.js is traced. esbuild compiles only the files that a test has written.
  if (program === "node" || program === "esbuild") return [];
  return program === "tsc" ? typedInputs(tree) : assetInputs(tree, declared);
}
