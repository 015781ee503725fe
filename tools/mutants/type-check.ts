import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { runNode } from "./run-node.ts";

/** A source file, by its path in the repository, with edited text. */
export interface EditedFile {
  readonly name: string;
  readonly file: string;
  readonly text: string;
}

/**
 * Diagnostics about unused or unreachable code. An injected bug often causes them, and they do not make the
 * mutant invalid.
 */
const harmlessDiagnostics: ReadonlySet<number> = new Set([
  6133, 6138, 6192, 6196, 6198, 6199, 6205, 7027, 7028, 2872, 2873,
]);

/** No mutant can have this name. */
const unedited = "_unedited";

/**
 * Type-checks many edits with one run of the compiler per project. Each edited file is placed next to the
 * others under its own name, along with an unedited copy. Errors that the copy also has (its classes differ
 * from those of the source file) are not attributed to the edit.
 * @param repository must be built.
 * @returns the errors of each edit that does not compile, by name.
 */
export async function typeFaults(
  repository: string,
  edits: readonly EditedFile[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-types-"));
  try {
    for (const name of ["package.json", "tsconfig.base.json", "src", "scenarios"])
      fs.cpSync(path.join(repository, name), path.join(root, name), { recursive: true });
    for (const name of ["dist", "node_modules"])
      fs.symlinkSync(path.join(repository, name), path.join(root, name), "junction");
    const copies = new Map<string, string>();
    const write = (file: string, label: string, text: string): void => {
      const copy = file.replace(/\.ts$/, `.${label}.ts`);
      copies.set(copy, label);
      fs.writeFileSync(path.join(root, copy), text);
    };
    for (const file of new Set(edits.map((edit) => edit.file)))
      write(file, unedited, fs.readFileSync(path.join(root, file), "utf8"));
    for (const { name, file, text } of edits) write(file, name, text);
    const output: string[] = [];
    for (const project of new Set(edits.map(({ file }) => projectOf(root, file)))) {
      const files = [...copies.keys()].filter((copy) => projectOf(root, copy) === project);
      output.push(await compilerOutput(root, project, files));
    }
    return faultsByEdit(output.join("\n").split("\n"), copies);
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
}

/** The nearest folder above `file` that has a tsconfig.json. */
function projectOf(root: string, file: string): string {
  const folder = path.posix.dirname(file);
  const isProject = folder === "." || fs.existsSync(path.join(root, folder, "tsconfig.json"));
  return isProject ? folder : projectOf(root, folder);
}

/** Checks only `files` and what they import, with the options of their project, and writes nothing. */
async function compilerOutput(root: string, project: string, files: readonly string[]): Promise<string> {
  const config = {
    extends: `./${project}/tsconfig.json`,
    compilerOptions: { noEmit: true, composite: false, tsBuildInfoFile: null, rootDir: "." },
    files,
    include: [`${project}/**/*.d.ts`, "src/core/base/host.d.ts"],
  };
  fs.writeFileSync(path.join(root, "edits.json"), JSON.stringify(config));
  const tsc = "node_modules/typescript/bin/tsc";
  const { code, output } = await runNode([tsc, "--pretty", "false", "-p", "edits.json"], root);
  if (code !== 0 && !/\): error TS\d+/.test(output))
    throw new Error(`the compiler exited with code ${code}: ${output.trim().slice(0, 500)}`);
  return output;
}

function faultsByEdit(
  output: readonly string[],
  copies: ReadonlyMap<string, string>,
): ReadonlyMap<string, readonly string[]> {
  const found: { file: string; label: string; message: string }[] = [];
  for (const line of output) {
    const [, file = "", code, message = ""] = /^(.*)\(\d+,\d+\): error TS(\d+): (.*)$/.exec(line) ?? [];
    const label = copies.get(file);
    if (code === undefined || harmlessDiagnostics.has(Number(code))) continue;
    if (label === undefined) throw new Error(`the compiler reports an error in an unedited file: ${line}`);
    found.push({ file: file.replace(`.${label}.ts`, ".ts"), label, message: `TS${code}: ${message}` });
  }
  const usual = new Set(
    found.filter(({ label }) => label === unedited).map(({ file, message }) => `${file} ${message}`),
  );
  const faults = new Map<string, string[]>();
  for (const { file, label, message } of found) {
    if (label === unedited || usual.has(`${file} ${message}`)) continue;
    faults.set(label, [...(faults.get(label) ?? []), message]);
  }
  return faults;
}
