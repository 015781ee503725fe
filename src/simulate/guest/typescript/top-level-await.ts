import { nativePath } from "../../../prod/platform/process/platform.ts";
import { readModule } from "../modules/changes.ts";
import { modulePath, moduleUrl, resolveImport } from "../modules/resolve.ts";
import { analyzeModule } from "../modules/rewrite.ts";
import { orUndefined } from "../or-undefined.ts";

const staticImport = /\b(?:from|import)\s*["']([^"'\n]+)["']/g;
const synchronousFiles = new Set<string>();

/** Whether a module, or any of the project's modules that it imports, has a top-level `await`. */
export function reachesTopLevelAwait(
  root: string,
  toJavaScript: (text: string, path: string) => string,
): boolean {
  const graph = new Set([root]);
  for (const path of graph) {
    if (synchronousFiles.has(path) || path.includes("/node_modules/")) continue;
    // Errors are reported when the module is loaded.
    const code = orUndefined(() => toJavaScript(readModule(nativePath(path)), path)) ?? "";
    if (/\bawait\b/.test(code) && orUndefined(() => analyzeModule(code, path).hasAwait)) return true;
    for (const [, specifier = ""] of code.matchAll(staticImport)) {
      const url = orUndefined(() => resolveImport(specifier, moduleUrl(path).href));
      if (url?.startsWith("file:")) graph.add(modulePath(url));
    }
  }
  for (const path of graph) synchronousFiles.add(path);
  return false;
}
