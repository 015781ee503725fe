/** How Node.js decides what kind of module a file is. */
import { extname } from "node:path/posix";
import { realBinding, realModule } from "../internals.ts";
import { moduleUrl } from "./resolve.ts";

export type Format = "module" | "commonjs" | "json" | "addon";

const { getPackageScopeConfig } = realModule<{ getPackageScopeConfig(url: URL): { type?: string } }>(
  "internal/modules/package_json_reader",
);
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
export function declaredFormat(path: string): Format | undefined {
  const byExtension = formatByExtension[extname(path)];
  if (byExtension !== undefined) return byExtension;
  const { type } = getPackageScopeConfig(moduleUrl(path));
  return type === "module" || type === "commonjs" ? type : undefined;
}

export function hasModuleSyntax(text: string, path: string): boolean {
  return /\b(?:import|export|await)\b/.test(text) && containsModuleSyntax(text, path, path);
}
