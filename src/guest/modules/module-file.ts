/** What is derived from a module's file. It is computed on demand and shared by all guests of the thread. */
import { dirname, extname } from "node:path/posix";
import type * as Lexer from "cjs-module-lexer";
import type * as Sucrase from "sucrase";
import { nativePath } from "../../prod/base/platform.ts";
import type { FunctionSource } from "../guest.ts";
import { realBinding, realModule } from "../internals.ts";
import { orUndefined } from "../or-undefined.ts";
import { readModule } from "./changes.ts";
import { Memo } from "./memo.ts";
import { valueNamespace } from "./namespaces.ts";
import { isTypeScript, moduleUrl, resolveRequire } from "./resolve.ts";
import { analyzeModule, type ModuleShape, rewriteCommonJs } from "./rewrite.ts";
import { lineAt, locatedSyntaxError } from "./source-text.ts";

export type Format = "module" | "commonjs" | "json" | "addon";

type ScopeReader = { getPackageScopeConfig(url: URL): { type?: string } };

// Node 22 moved this function.
const { getPackageScopeConfig } = {
  ...realModule<ScopeReader>("internal/modules/esm/resolve"),
  ...realModule<Partial<ScopeReader>>("internal/modules/package_json_reader"),
};
const { containsModuleSyntax } = realBinding<{
  containsModuleSyntax(source: string, filename: string, resourceName: string): boolean;
}>("contextify");

const formatByExtension: Readonly<Record<string, Format>> = {
  ".mjs": "module",
  ".mts": "module",
  ".cjs": "commonjs",
  ".cts": "commonjs",
  ".json": "json",
  ".node": "addon",
};

/** The format that the extension or the package prescribes, if any. */
function declaredFormat(path: string): Format | undefined {
  const byExtension = formatByExtension[extname(path)];
  if (byExtension !== undefined) return byExtension;
  const { type } = getPackageScopeConfig(moduleUrl(path));
  return type === "module" || type === "commonjs" ? type : undefined;
}

function detectFormat(text: string, path: string): Format {
  const isModule = /\b(?:import|export|await)\b/.test(text) && containsModuleSyntax(text, path, path);
  return isModule ? "module" : "commonjs";
}

/** Preserves lines. For CommonJS it also compiles `import` and `export` statements, as `tsc` does. */
function compileTypeScript(text: string, path: string, format: Format): string {
  let code: string;
  try {
    code = realModule<typeof Sucrase>("sucrase").transform(text, {
      transforms: format === "commonjs" ? ["typescript", "imports"] : ["typescript"],
      disableESTransforms: true,
      preserveDynamicImport: true,
      injectCreateRequireForImportRequire: true,
    }).code;
  } catch (error) {
    throw locatedSyntaxError(error, path);
  }
  const namespace = valueNamespace(text);
  if (namespace >= 0) {
    const where = `${path}:${lineAt(text, namespace)}`;
    throw new SyntaxError(
      `A namespace with values is not supported (${where}). Simulate the compiled JavaScript.`,
    );
  }
  return code;
}

function toJavaScript(text: string, path: string, declared: Format | undefined): [string, Format] {
  if (!isTypeScript(path)) return [text, declared ?? detectFormat(text, path)];
  if (declared !== undefined) return [compileTypeScript(text, path, declared), declared];
  const stripped = compileTypeScript(text, path, "module");
  // Without a package type, code that is written for `tsc` may combine `import` with CommonJS's variables.
  const needsCommonJs =
    /\b(?:__dirname|__filename|require\.main|module\.exports)\b|\brequire\(/.test(text) &&
    !text.includes("import.meta");
  if (!needsCommonJs) return [stripped, detectFormat(stripped, path)];
  return [compileTypeScript(text, path, "commonjs"), "commonjs"];
}

export class ModuleFile {
  readonly path: string;
  readonly directory: string;
  readonly extension: string;
  readonly url: string;
  readonly format: Format;
  /** JavaScript or JSON. */
  readonly text: string;
  #shape: ModuleShape | undefined;
  #commonJs: FunctionSource | undefined;
  #exportNames: Set<string> | undefined;
  readonly #rewrites = new Memo<FunctionSource>(8);

  /** @param source an ES module that replaces the file's contents. */
  constructor(path: string, source?: string) {
    this.path = path;
    this.directory = dirname(path);
    this.extension = extname(path);
    this.url = moduleUrl(path).href;
    const declared = source === undefined ? declaredFormat(path) : "module";
    const contents = source ?? (declared === "addon" ? "" : readModule(nativePath(path)));
    const text = contents.replace(/^\uFEFF/, "").replace(/^#!/, "//");
    [this.text, this.format] = toJavaScript(text, path, declared);
  }

  shape(): ModuleShape {
    this.#shape ??= analyzeModule(this.text, this.url);
    return this.#shape;
  }

  asModule(url: string, live: readonly boolean[]): FunctionSource {
    const key = live.includes(true) ? `${url} ${live.map(Number).join("")}` : url;
    return this.#rewrites.get(key, () => this.shape().rewrite(url, live));
  }

  asCommonJs(): FunctionSource {
    this.#commonJs ??= rewriteCommonJs(this.text, this.path);
    return this.#commonJs;
  }

  /** The names that an ES module can import from this CommonJS module, detected as Node does. */
  exportNames(): ReadonlySet<string> {
    if (this.#exportNames !== undefined) return this.#exportNames;
    // Errors are reported when the module runs.
    const detected = orUndefined(() => realModule<typeof Lexer>("cjs-module-lexer").parse(this.text));
    // Set before the recursion, because re-exports can be circular.
    const names = new Set(detected?.exports);
    this.#exportNames = names;
    for (const specifier of detected?.reexports ?? []) {
      const file = orUndefined(() => moduleFile(resolveRequire(specifier, this.path)));
      if (file?.format === "commonjs") for (const name of file.exportNames()) names.add(name);
    }
    return names;
  }
}

const files = new Memo<ModuleFile>(50_000);
const replacedFiles = new Memo<ModuleFile>(32);

export function moduleFile(path: string, source?: string): ModuleFile {
  if (source === undefined) return files.get(path, () => new ModuleFile(path));
  return replacedFiles.get(`${path}\0${source}`, () => new ModuleFile(path, source));
}
