/** Modules are cached until this process exits, but under a test runner's watch mode they change meanwhile. */
import { readFileSync, statSync } from "node:fs";

const inputs = new Map<string, () => boolean>();

/** @param version returns another value once the input has changed. */
export function watchInput(name: string, version: () => unknown): void {
  if (inputs.has(name)) return;
  const first = version();
  inputs.set(name, () => version() !== first);
}

export function watchModule(path: string): void {
  watchInput(path, () => {
    const stats = statSync(path, { throwIfNoEntry: false });
    return `${stats?.ctimeMs} ${stats?.size}`;
  });
}

export function readModule(path: string): string {
  watchModule(path);
  return readFileSync(path, "utf8");
}

/** Whether any module, or the configuration of its compiler, has changed since it was read. */
export function haveModulesChanged(): boolean {
  return [...inputs.values()].some((hasChanged) => hasChanged());
}
