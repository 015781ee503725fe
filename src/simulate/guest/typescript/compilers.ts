/**
 * Runs the project's own compiler in a real process. The command line is the only interface that TypeScript 5 and 7
 * share, and unlike a transpiler it sees the imported types that decorator metadata and re-exports depend on.
 */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as path from "node:path";
import { createCompilerOutput } from "../launch.ts";
import { watchModule } from "../modules/changes.ts";
import { orUndefined } from "../or-undefined.ts";
import { type CompilerOptions, definesFields, emitsCommonJs, type Project } from "./project.ts";

export interface Compilation {
  /** A path of the real system. */
  readonly file: string;
  readonly project: Project | undefined;
  readonly format: "module" | "commonjs";
  /** Whether the extension or the package prescribes the format. */
  readonly isDeclared: boolean;
}

export interface Emitted {
  readonly code: string;
  /** A source map, as JSON. */
  readonly map: string;
}

const compileMsMax = 600_000;
const outputBytesMax = 256 * 1_024 * 1_024;
/** The newest syntax that every supported version of Node.js runs. */
const target = "es2022";

/** Options that would prevent, move or add output. Only those in use are reset, as not every version has all. */
const resetOptions: readonly (keyof CompilerOptions)[] = [
  ...(["noEmit", "noEmitOnError", "noEmitHelpers", "importHelpers", "emitBOM", "inlineSourceMap"] as const),
  ...(["composite", "incremental", "tsBuildInfoFile", "outFile", "rewriteRelativeImportExtensions"] as const),
  ...([
    "declaration",
    "declarationDir",
    "declarationMap",
    "emitDeclarationOnly",
    "isolatedDeclarations",
  ] as const),
];

/** By command line, then by source file. */
const outputs = new Map<string, Map<string, Emitted>>();

/**
 * @param needsOnlyTypes whether a compiler that does not know types would add nothing.
 * @returns undefined if no suitable compiler is installed.
 */
export function runCompiler(compilation: Compilation, needsOnlyTypes: boolean): Emitted | undefined {
  // The second place matters if quorumlog is installed outside the project.
  for (const from of [compilation.file, import.meta.url]) {
    const find = (name: string): string | undefined => orUndefined(() => createRequire(from).resolve(name));
    const manifest = find("typescript/package.json");
    if (manifest !== undefined) return runTsc(manifest, compilation);
    const esbuild = find("esbuild");
    if (esbuild !== undefined) return needsOnlyTypes ? undefined : runEsbuild(esbuild, compilation);
  }
  return undefined;
}

function runNode(args: readonly string[]): { readonly stdout: string; readonly problems: string } {
  const limits = { timeout: compileMsMax, maxBuffer: outputBytesMax };
  const { stdout, stderr, error } = spawnSync(process.execPath, args, {
    ...limits,
    encoding: "utf8",
    windowsHide: true,
  });
  return { stdout, problems: error?.message ?? `${stdout}${stderr}`.trim() };
}

/** A project for a bundler or for tsx may name another module system than the one that Node.js uses for the file. */
function moduleFlags({ project, format, isDeclared }: Compilation): Record<string, unknown> {
  const options = project?.options ?? {};
  const { module = "" } = options;
  if (format === "commonjs") {
    const system = emitsCommonJs(options) ? {} : { module: "nodenext", moduleResolution: "nodenext" };
    return { ...system, ...(options.verbatimModuleSyntax && { verbatimModuleSyntax: false }) };
  }
  return /^node/i.test(module) && isDeclared ? {} : { module: "esnext", moduleResolution: "bundler" };
}

function tscFlags(version: string, compilation: Compilation): string[] {
  const options = compilation.project?.options ?? {};
  const flags = {
    ...Object.fromEntries(
      resetOptions
        .filter((name) => options[name])
        .map((name) => [name, options[name] === true ? false : null]),
    ),
    ...moduleFlags(compilation),
    ...(!/^(4|5\.[0-5])\./.test(version) && { noCheck: true }),
    ...(/^(preserve|react-native|)$/.test(options.jsx ?? "") && { jsx: "react-jsx" }),
    target,
    useDefineForClassFields: definesFields(options),
    // A module that is compiled separately may import one.
    preserveConstEnums: true,
    skipLibCheck: true,
    sourceMap: true,
    rootDir: path.parse(compilation.file).root,
  };
  return Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);
}

/** Compiles the whole project at once, and ignores type errors. */
function runTsc(manifest: string, compilation: Compilation): Emitted {
  const { file, project } = compilation;
  const { version, bin } = JSON.parse(fs.readFileSync(manifest, "utf8"));
  const command = [
    path.resolve(manifest, "..", bin.tsc ?? Object.values(bin)[0]),
    ...tscFlags(version, compilation),
  ];
  const key = JSON.stringify([project?.configFile, command]);
  const emitted = outputs.getOrInsertComputed(key, () => new Map<string, Emitted>());
  const known = emitted.get(file);
  if (known !== undefined) return known;

  const directory = createCompilerOutput();
  try {
    const singleFile = path.join(directory, "tsconfig.json");
    fs.writeFileSync(
      singleFile,
      JSON.stringify({ extends: project?.configFile, files: [file], include: [] }),
    );
    const configFile = project?.includes(file) ? project.configFile : singleFile;
    const { problems } = runNode([...command, "--project", configFile, "--outDir", directory]);
    collectOutput(directory, path.parse(file).root, emitted);
    const result = emitted.get(file);
    if (result === undefined) throw new Error(`TypeScript ${version} did not compile ${file}: ${problems}`);
    return result;
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function collectOutput(directory: string, sourceRoot: string, emitted: Map<string, Emitted>): void {
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith("js.map")) continue;
    const map = fs.readFileSync(path.join(directory, name), "utf8");
    const code = fs.readFileSync(path.join(directory, name.slice(0, -".map".length)), "utf8");
    const source = path.join(sourceRoot, path.dirname(name), path.basename(JSON.parse(map).sources[0]));
    watchModule(source);
    if (!emitted.has(source)) emitted.set(source, { code, map });
  }
}

/** The compiler of tsx and Vite. It emits no decorator metadata. */
function runEsbuild(esbuild: string, { file, project, format }: Compilation): Emitted {
  const options = {
    target,
    loader: file.endsWith("x") ? "tsx" : "ts",
    format: format === "module" ? "esm" : "cjs",
    platform: "node",
    sourcefile: file,
    sourcemap: true,
    supported: { "import-attributes": true },
    tsconfigRaw: { compilerOptions: project?.options ?? {} },
  };
  const script = `const [esbuild, options] = JSON.parse(process.argv[1]);
    require(esbuild).transform(fs.readFileSync(options.sourcefile, "utf8"), options)
      .then((result) => console.log(JSON.stringify(result)), (error) => console.error(error.message));`;
  const { stdout, problems } = runNode(["--eval", script, JSON.stringify([esbuild, options])]);
  if (!stdout) throw new Error(`esbuild did not compile ${file}: ${problems}`);
  return JSON.parse(stdout);
}
