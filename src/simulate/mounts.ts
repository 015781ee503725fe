import * as fs from "node:fs";
import * as path from "node:path";

/** A directory and those above it, nearest first. */
export function ancestors(directory: string): string[] {
  const parent = path.dirname(directory);
  return parent === directory ? [directory] : [directory, ...ancestors(parent)];
}

export function packageRoot(directory: string): string | undefined {
  return ancestors(directory).find((ancestor) => fs.existsSync(path.join(ancestor, "package.json")));
}

export function isDirectory(file: string): boolean {
  return fs.existsSync(file) && fs.statSync(file).isDirectory();
}

/**
 * The real directories that programs in these directories may load modules from: their packages, every
 * node_modules above them, and the packages that are linked into those, as in a workspace.
 */
export function mountsFor(directories: readonly string[]): string[] {
  const mounts = new Set<string>();
  const add = (directory: string): void => {
    if (mounts.has(directory)) return;
    mounts.add(directory);
    for (const above of ancestors(directory)) {
      const modules = path.join(above, "node_modules");
      if (mounts.has(modules) || !isDirectory(modules)) continue;
      const real = fs.realpathSync(modules);
      mounts.add(modules).add(real);
      for (const target of linksIn(real)) if (!isInside(target, real)) add(target);
    }
  };
  for (const directory of directories) add(packageRoot(directory) ?? directory);
  return [...mounts].filter((mount) => ![...mounts].some((other) => isInside(mount, other))).sort();
}

function isInside(file: string, directory: string): boolean {
  return file !== directory && file.startsWith(path.join(directory, path.sep));
}

function linksIn(modules: string): string[] {
  return fs.readdirSync(modules, { withFileTypes: true }).flatMap((item) => {
    const file = path.join(modules, item.name);
    if (item.isSymbolicLink()) return isDirectory(file) ? [fs.realpathSync(file)] : [];
    return item.isDirectory() && item.name.startsWith("@") ? linksIn(file) : [];
  });
}
