/** Turns a TypeScript module into JavaScript: with Sucrase where removing types is enough, because that is fast. */
import type * as Sucrase from "sucrase";
import { nativePath } from "../../../prod/platform/process/platform.ts";
import { realModule } from "../internals.ts";
import { hasModuleSyntax } from "../modules/format.ts";
import { moduleUrl } from "../modules/resolve.ts";
import { lineAt, locatedSyntaxError } from "../modules/source-text.ts";
import { type Compilation, runCompiler } from "./compilers.ts";
import { definesFields, emitsCommonJs, findProject, type Project } from "./project.ts";
import { inlineSourceMap } from "./source-map-url.ts";
import { findCompiledSyntax } from "./syntax.ts";
import { reachesTopLevelAwait } from "./top-level-await.ts";

type Format = Compilation["format"];

export interface Transpiled {
  readonly code: string;
  readonly format: Format;
  /** The `mappings` of its source map. */
  mappings(): string;
}

/** Preserves lines. For CommonJS it also compiles `import` and `export` statements, as `tsc` does. */
export function stripTypes(text: string, path: string, format: Format, project?: Project): Transpiled {
  const { transform } = realModule<typeof Sucrase>("sucrase");
  const transforms: Sucrase.Transform[] = format === "commonjs" ? ["typescript", "imports"] : ["typescript"];
  const options = {
    transforms: path.endsWith("x") ? [...transforms, "jsx" as const] : transforms,
    disableESTransforms: definesFields(project?.options ?? {}),
    keepUnusedImports: project?.options.verbatimModuleSyntax === true && project.includes(nativePath(path)),
    preserveDynamicImport: true,
    injectCreateRequireForImportRequire: true,
  };
  const mappings = (): string =>
    transform(text, { ...options, filePath: path, sourceMapOptions: { compiledFilename: path } }).sourceMap
      ?.mappings ?? "";
  try {
    return { code: transform(text, options).code, format, mappings };
  } catch (error) {
    throw locatedSyntaxError(error, path);
  }
}

/** Rewrites the re-exports of `tsc` and Sucrase to forms in which Node's lexer finds their names. */
export function withPlainReexports(code: string): string {
  return code
    .replace(/return __importDefault\(([\w$]+)\)/g, "return $1")
    .replace(/_createNamedExportFrom\([\w$]+, ('[^']+')/g, "(exports[$1] = 0")
    .replace(/var ([\w$]+) = (require\('[^']+'\));(?=.* _createStarExport\(\1\))/g, "__exportStar($2);");
}

/** Whether the project's output may depend on the types in other files, or on how `tsc` imports CommonJS. */
function reliesOnCompiler({ options }: Project): boolean {
  const isIsolated = options.isolatedModules === true || options.verbatimModuleSyntax === true;
  // With decorators most files need it anyway, and the two compilers treat import cycles differently.
  return (
    !isIsolated ||
    options.experimentalDecorators === true ||
    (emitsCommonJs(options) && options.esModuleInterop !== true)
  );
}

function compile(text: string, path: string, compilation: Compilation): Transpiled {
  const { project, format, file } = compilation;
  // This also reports syntax errors, which do not stop `tsc`.
  const stripped = stripTypes(text, path, format, project);
  const syntax = path.endsWith("x") ? { name: "JSX", start: 0 } : findCompiledSyntax(text);
  // `tsc` may drop `import a = require("a")` from an ES module.
  const importsByRequire = format === "module" && /\bimport [\w$]+ = require\(/.test(text);
  const prefersCompiler = project?.includes(file) && reliesOnCompiler(project) && !importsByRequire;
  if (syntax === undefined && !prefersCompiler) return stripped;
  if (project?.problem !== undefined) throw new Error(project.problem);
  const emitted = runCompiler(compilation, syntax === undefined);
  if (emitted !== undefined) {
    const { mappings } = JSON.parse(emitted.map);
    const code = emitted.code.replace(/^#!/, "//").replace(/\/\/# sourceMappingURL=.*\s*$/, "");
    // The comment is for debuggers and for the watchdog.
    return {
      code: `${code}\n${inlineSourceMap(moduleUrl(path).href, mappings)}`,
      format,
      mappings: () => mappings,
    };
  }
  if (syntax === undefined) return stripped;
  throw new SyntaxError(
    `${syntax.name} needs a TypeScript compiler (${path}:${lineAt(text, syntax.start)}). Run \`npm install --save-dev typescript\``,
  );
}

/** @param declared the format that the extension or the package prescribes. */
export function transpile(text: string, path: string, declared: Format | undefined): Transpiled {
  const file = nativePath(path);
  const project = findProject(file);
  const compileAs = (format: Format): Transpiled =>
    compile(text, path, { file, project, format, isDeclared: declared !== undefined });
  if (declared !== undefined) return compileAs(declared);
  // Without a package type, code that is written for `tsc` may combine `import` with CommonJS's variables.
  const usesCommonJs =
    /\b(?:__dirname|__filename|require\.main|module\.exports)\b|\brequire\(|^export =/m.test(text);
  const isAsync = (): boolean =>
    reachesTopLevelAwait(path, (...module) => stripTypes(...module, "module").code);
  if (usesCommonJs || (emitsCommonJs(project?.options ?? {}) && !isAsync())) {
    const commonJs = compileAs("commonjs");
    // `import.meta` and top-level `await` remain.
    if (!hasModuleSyntax(commonJs.code, path)) return commonJs;
  }
  const module = compileAs("module");
  return hasModuleSyntax(module.code, path) ? module : { ...module, format: "commonjs" };
}
