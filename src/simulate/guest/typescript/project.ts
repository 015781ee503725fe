/** The `tsconfig.json` that applies to a file. Paths here are those of the real system. */
import * as fs from "node:fs";
import * as path from "node:path";
import type * as Tsconfig from "get-tsconfig";
import { realModule } from "../internals.ts";
import { watchInput } from "../modules/changes.ts";
import { Memo } from "../modules/memo.ts";
import { orUndefined } from "../or-undefined.ts";

export type CompilerOptions = Tsconfig.TsConfigJson.CompilerOptions;

export interface Project {
  readonly configFile: string;
  /** Why the file cannot be read. Modules that Node.js itself can run do not need it. */
  readonly problem?: string;
  /** With those that it inherits or implies. */
  readonly options: CompilerOptions;
  readonly references: readonly string[];
  includes(file: string): boolean;
  /** The paths that `paths` and `baseUrl` offer for a specifier, in order. */
  aliases(specifier: string): readonly string[];
}

const projects = new Memo<Project>(1_000);
const nearestConfigs = new Memo<string | undefined>(10_000);

function readProject(configFile: string): Project {
  return projects.get(configFile, () => {
    const { parseTsconfig, createFilesMatcher, createPathsMatcher } =
      realModule<typeof Tsconfig>("get-tsconfig");
    watchInput(`options of ${configFile}`, () =>
      JSON.stringify(orUndefined(() => parseTsconfig(configFile))),
    );
    try {
      const config = parseTsconfig(configFile);
      const result = { path: configFile, config };
      const matches = createFilesMatcher(result, true);
      const references = (config.references ?? [])
        .map((reference) => path.resolve(configFile, "..", reference.path))
        .map((target) => (target.endsWith(".json") ? target : path.join(target, "tsconfig.json")));
      return {
        configFile,
        options: config.compilerOptions ?? {},
        references: references.filter((file) => fs.existsSync(file)),
        includes: (file) => matches(file) !== undefined,
        aliases: createPathsMatcher(result) ?? (() => []),
      };
    } catch (error) {
      const problem = `Cannot read ${configFile}: ${(error as Error).message}`;
      return { configFile, problem, options: {}, references: [], includes: () => false, aliases: () => [] };
    }
  });
}

function nearestConfig(directory: string): string | undefined {
  return nearestConfigs.get(directory, () => {
    const configFile = path.join(directory, "tsconfig.json");
    if (fs.existsSync(configFile)) return configFile;
    const parent = path.dirname(directory);
    return parent === directory ? undefined : nearestConfig(parent);
  });
}

/** The nearest project, or the one among its references that includes the file. Installed packages have none. */
export function findProject(file: string): Project | undefined {
  const configFile = file.split(path.sep).includes("node_modules")
    ? undefined
    : nearestConfig(path.dirname(file));
  if (configFile === undefined) return undefined;
  const including = [configFile, ...readProject(configFile).references].find((candidate) =>
    readProject(candidate).includes(file),
  );
  return readProject(including ?? configFile);
}

/** Whether a class field without an initializer exists, and so overwrites an inherited one. */
export function definesFields({
  useDefineForClassFields,
  target,
  experimentalDecorators,
}: CompilerOptions): boolean {
  if (useDefineForClassFields !== undefined) return useDefineForClassFields;
  return target === undefined ? experimentalDecorators !== true : !/^es(\d|201\d|202[01])$/i.test(target);
}

/** Whether `tsc` emits CommonJS in a package without a type. */
export function emitsCommonJs({ module }: CompilerOptions): boolean {
  return /^(commonjs|node)/i.test(module ?? "");
}
