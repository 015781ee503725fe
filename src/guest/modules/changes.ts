/** Modules are cached until this process exits, but under a test runner's watch mode they change meanwhile. */
import { readFileSync, statSync } from "node:fs";

const versions = new Map<string, string>();

function versionOf(path: string): string {
  const stats = statSync(path, { throwIfNoEntry: false });
  return `${stats?.ctimeMs} ${stats?.size}`;
}

export function readModule(path: string): string {
  versions.set(path, versionOf(path));
  return readFileSync(path, "utf8");
}

/** Whether the file of any module has changed since it was read. */
export function haveModulesChanged(): boolean {
  for (const [path, version] of versions) if (versionOf(path) !== version) return true;
  return false;
}
