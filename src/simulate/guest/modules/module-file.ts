/** What is derived from a module's file. It is computed on demand and shared by all guests of the thread. */
import { dirname, extname } from "node:path/posix";
import type * as Lexer from "cjs-module-lexer";
import { nativePath } from "../../../prod/platform/process/platform.ts";
import type { FunctionSource } from "../guest.ts";
import { realModule } from "../internals.ts";
import { orUndefined } from "../or-undefined.ts";
import { stripTypes, transpile, withPlainReexports } from "../typescript/transpile.ts";
import { readModule } from "./changes.ts";
import { declaredFormat, type Format, hasModuleSyntax } from "./format.ts";
import { Memo } from "./memo.ts";
import { isTypeScript, moduleUrl, resolveRequire } from "./resolve.ts";
import { analyzeModule, type ModuleShape, rewriteCommonJs } from "./rewrite.ts";

/** Replaces a file's contents. */
export interface Replacement {
  readonly text: string;
  readonly format?: "module" | "commonjs";
}

export class ModuleFile {
  readonly path: string;
  readonly directory: string;
  readonly extension: string;
  readonly url: string;
  readonly format: Format;
  /** JavaScript or JSON. */
  readonly text: string;
  /** For TypeScript, the `mappings` of its source map. */
  readonly mappings: (() => string) | undefined;
  #shape: ModuleShape | undefined;
  #commonJs: FunctionSource | undefined;
  #exportNames: Set<string> | undefined;
  readonly #rewrites = new Memo<FunctionSource>(8);

  constructor(path: string, replacement?: Replacement) {
    this.path = path;
    this.directory = dirname(path);
    this.extension = extname(path);
    this.url = moduleUrl(path).href;
    const declared = replacement?.format ?? declaredFormat(path);
    const contents = replacement?.text ?? (declared === "addon" ? "" : readModule(nativePath(path)));
    const text = contents.replace(/^\uFEFF/, "").replace(/^#!/, "//");
    if (isTypeScript(path)) {
      const format = declared as Replacement["format"];
      const result = replacement ? stripTypes(text, path, format ?? "module") : transpile(text, path, format);
      ({ code: this.text, format: this.format, mappings: this.mappings } = result);
    } else {
      this.text = text;
      this.format = declared ?? (hasModuleSyntax(text, path) ? "module" : "commonjs");
    }
  }

  /** TypeScript without a package type may become CommonJS, which must not change its default export. */
  defaultExport(exports: unknown): unknown {
    const isCompiled =
      this.mappings !== undefined && Object(exports).__esModule === true && "default" in Object(exports);
    return isCompiled && declaredFormat(this.path) === undefined ? Object(exports).default : exports;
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
    const detected = orUndefined(() =>
      realModule<typeof Lexer>("cjs-module-lexer").parse(
        this.mappings === undefined ? this.text : withPlainReexports(this.text),
      ),
    );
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
const replacedFiles = new Memo<ModuleFile>(1_000);

export function isModuleLoaded(path: string): boolean {
  return files.has(path);
}

export function moduleFile(path: string, replacement?: Replacement): ModuleFile {
  if (replacement === undefined) return files.get(path, () => new ModuleFile(path));
  const { text, format } = replacement;
  return replacedFiles.get(`${path}\0${format}\0${text}`, () => new ModuleFile(path, replacement));
}
