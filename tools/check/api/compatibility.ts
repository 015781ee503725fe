/** Checks a report of the API against the reports of releases, with the compiler's type checker. */
import * as path from "node:path";
import type { ExportSpecifier, InterfaceDeclaration } from "typescript/ast";
import { createFileSystemLayer } from "typescript/fs";
import {
  API,
  type Checker,
  type Project,
  SymbolFlags,
  type Type,
  type Symbol as TypeSymbol,
} from "typescript/sync";
import { Comparison } from "./comparison.ts";

const compilerOptions = { strict: true, module: "nodenext", lib: ["esnext"], types: ["node"], noEmit: true };

interface Export {
  readonly symbol: TypeSymbol;
  readonly isValue: boolean;
}

/**
 * @param root the folder whose `node_modules` the reports import from. Nothing is written to it.
 * @param released the text of each release's report, by version.
 * @returns for each version, the changes that can break a program written for it.
 */
export function findBreaks(
  root: string,
  released: ReadonlyMap<string, string>,
  current: string,
): Map<string, string[]> {
  const fileOf = (name: string): string => path.join(root, `api-report-${name}`).replaceAll("\\", "/");
  const reports = [...released, ["current", current] as const];
  const files = new Map(reports.map(([version, text]) => [fileOf(`${version}.d.ts`), text]));
  const config = fileOf("tsconfig.json");
  files.set(config, JSON.stringify({ compilerOptions, files: [...files.keys()] }));
  const api = new API({ cwd: root });
  try {
    const fileSystem = createFileSystemLayer([...files]);
    const snapshot = api.createSnapshot({ openProjects: [config], fileSystem });
    const project = snapshot.getConfiguredProject(config) as Project;
    const nows = exportsOf(project, fileOf("current.d.ts"));
    return new Map(
      [...released.keys()].map((version) => [
        version,
        compare(project.checker, exportsOf(project, fileOf(`${version}.d.ts`)), nows),
      ]),
    );
  } finally {
    api.close();
  }
}

/** By names such as `quorumlog_server.Program`. */
function exportsOf({ program, checker }: Project, file: string): Map<string, Export> {
  // A name that does not resolve would be `any`, which is compatible with everything.
  const [error] = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
  if (error !== undefined) throw new Error(`${path.basename(file)} does not compile: ${error.text}`);
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${path.basename(file)} is not a report of an API.`);
  return new Map(
    checker.getExportsOfModule(module).flatMap((entryPoint) =>
      checker.getExportsOfModule(entryPoint).map((alias) => {
        const specifier = alias.declarations[0]?.resolve() as ExportSpecifier;
        return [
          `${entryPoint.name}.${alias.name}`,
          { symbol: checker.getAliasedSymbol(alias), isValue: !specifier.isTypeOnly },
        ];
      }),
    ),
  );
}

function compare(checker: Checker, olds: Map<string, Export>, nows: Map<string, Export>): string[] {
  const comparison = new Comparison(checker, (file) => path.basename(file).startsWith("api-report-"));
  const { breaks } = comparison;
  // Values come first, because their signatures show which types are inputs.
  for (const [name, old] of olds) {
    const now = nows.get(name);
    if (now === undefined) breaks.add(`${name}: removed`);
    else if (old.isValue && !now.isValue) breaks.add(`${name}: now only a type`);
    else if (old.isValue) {
      const typeOf = ({ symbol }: Export): Type => checker.getTypeOfSymbol(symbol) as Type;
      comparison.types({ old: typeOf(old), now: typeOf(now) }, name, "output");
    }
  }
  for (const [name, { symbol: old }] of olds) {
    const now = nows.get(name)?.symbol;
    if (now === undefined || !(old.flags & SymbolFlags.Type)) continue;
    if (!(now.flags & SymbolFlags.Type)) {
      breaks.add(`${name}: no longer a type`);
      continue;
    }
    const [before, after] = [typeArgumentCounts(old), typeArgumentCounts(now)];
    if (after.min > before.min || after.max < before.max) breaks.add(`${name}: takes other type arguments`);
    comparison.types(
      { old: checker.getDeclaredTypeOfSymbol(old), now: checker.getDeclaredTypeOfSymbol(now) },
      name,
    );
  }
  return [...breaks].sort();
}

function typeArgumentCounts({ declarations }: TypeSymbol): { min: number; max: number } {
  const parameters = declarations.flatMap((handle) => [
    ...((handle.resolve() as InterfaceDeclaration).typeParameters ?? []),
  ]);
  return { min: parameters.filter(({ defaultType }) => !defaultType).length, max: parameters.length };
}
