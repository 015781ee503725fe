/** Node's own resolvers, applied to the real file system and cached for all guests of the thread. */
import { createRequire, isBuiltin } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { nativePath, posixPath } from "../../../prod/platform/process/platform.ts";
import { realModule } from "../internals.ts";
import { orUndefined } from "../or-undefined.ts";
import { findProject } from "../typescript/project.ts";
import { Memo } from "./memo.ts";
import { findSubstitute } from "./substitutions.ts";

const { defaultResolve } = realModule<{
  defaultResolve(specifier: string, context: { parentURL: string }): { url: string };
}>("internal/modules/esm/resolve");
const { _nodeModulePaths } = realModule<{ _nodeModulePaths(directory: string): string[] }>("node:module");

// By parent, then by specifier. Joining the two into one key would be the largest cost of a restart.
const imports = new Memo<Memo<string>>(20_000);
const requires = new Memo<Memo<string>>(20_000);
const bySpecifier = (): Memo<string> => new Memo(2_000);
const searchPaths = new Memo<readonly string[]>(10_000);

/** The simulator runs with `--expose-internals`, which makes these look like any other built-in module. */
const internal = /^(?:node:)?internal\//;

/** A guest's paths are those of `posixPath`, on any system. */
export function moduleUrl(path: string): URL {
  return pathToFileURL(nativePath(path));
}

export function modulePath(url: string): string {
  return posixPath(fileURLToPath(url));
}

export function isPublicBuiltin(specifier: string): boolean {
  return isBuiltin(specifier) && !internal.test(specifier);
}

export function isTypeScript(path: string): boolean {
  return /\.(?:[cm]?ts|tsx)$/.test(path);
}

/** The `node_modules` directories that are searched from `directory`. */
export function nodeModulePaths(directory: string): readonly string[] {
  return searchPaths.get(directory, () => _nodeModulePaths(nativePath(directory)).map(posixPath));
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

function rejectUnknownBuiltin(specifier: string): void {
  if (!specifier.startsWith("node:")) return;
  throw failure("ERR_UNKNOWN_BUILTIN_MODULE", `No such built-in module: ${specifier}`);
}

/** TypeScript names a file by its compiled name, or without an extension. */
function typeScriptNames(specifier: string): string[] {
  const source = specifier.replace(/\.([cm]?)js(?=$|\?)/, ".$1ts");
  if (source !== specifier) return [specifier, source, `${source}x`];
  // `require` would prefer config.json to config.ts.
  const first = /^[./]/.test(specifier) && !isTypeScript(specifier) ? [".ts", ""] : ["", ".ts"];
  return [...first, ".tsx", ".js", "/index.ts", "/index.tsx", "/index.js"].map(
    (suffix) => specifier + suffix,
  );
}

/** @param toSpecifier turns a path of the real system into an argument of `resolve`. */
function resolveFrom(
  parent: string,
  specifier: string,
  resolve: (specifier: string) => string,
  toSpecifier: (file: string) => string,
): string {
  if (!isTypeScript(parent)) return resolve(specifier);
  const project = /^[./]|^file:/.test(specifier) ? undefined : findProject(nativePath(parent));
  const aliases = project?.aliases(specifier) ?? [];
  for (const name of [...aliases.map(toSpecifier), specifier].flatMap(typeScriptNames)) {
    const found = orUndefined(() => resolve(name));
    if (found !== undefined && !found.endsWith(".d.ts")) return found;
  }
  try {
    // The error to report is the one about the name that the user wrote.
    return resolve(specifier);
  } catch (error) {
    if (project?.problem !== undefined)
      (error as Error).message = `${project.problem} ${(error as Error).message}`;
    throw error;
  }
}

/** @returns a URL, whose scheme is `node:` for a built-in module. */
export function resolveImport(specifier: string, parentURL: string): string {
  return imports.get(parentURL, bySpecifier).get(specifier, () => {
    const substitute = findSubstitute(specifier, parentURL);
    if (substitute !== undefined) return substitute;
    if (isPublicBuiltin(specifier)) return specifier.startsWith("node:") ? specifier : `node:${specifier}`;
    rejectUnknownBuiltin(specifier);
    if (internal.test(specifier)) {
      throw failure("ERR_MODULE_NOT_FOUND", `Cannot find package 'internal' imported from ${parentURL}`);
    }
    const resolve = (name: string): string => defaultResolve(name, { parentURL }).url;
    return resolveFrom(modulePath(parentURL), specifier, resolve, (file) => pathToFileURL(file).href);
  });
}

/** @returns an absolute path, or `specifier` itself for a built-in module. */
export function resolveRequire(specifier: string, parent: string, paths?: readonly string[]): string {
  const key = paths === undefined ? specifier : `${specifier}\0${paths.join("\0")}`;
  return requires.get(parent, bySpecifier).get(key, () => {
    const substitute = findSubstitute(specifier, parent);
    if (substitute !== undefined) return modulePath(substitute);
    if (isPublicBuiltin(specifier)) return specifier;
    rejectUnknownBuiltin(specifier);
    if (internal.test(specifier)) throw failure("MODULE_NOT_FOUND", `Cannot find module '${specifier}'`);
    const { resolve } = createRequire(moduleUrl(parent));
    try {
      return resolveFrom(
        parent,
        specifier,
        (name) => posixPath(resolve(nativePath(name), paths && { paths: paths.map(nativePath) })),
        posixPath,
      );
    } catch (error) {
      // The compiler may have turned the import of a package without a CommonJS form into this call.
      if (!isTypeScript(parent) || Object(error).code !== "ERR_PACKAGE_PATH_NOT_EXPORTED") throw error;
      return modulePath(resolveImport(specifier, moduleUrl(parent).href));
    }
  });
}
