/** Finds one guest's modules. A file on its simulated disk hides the real file at the same path. */
import { dirname, relative, resolve } from "node:path/posix";
import { volumeOf } from "../files/prepare.ts";
import type { Volume } from "../files/volume.ts";
import type { Guest } from "../guest.ts";
import { type ModuleFile, moduleFile } from "./module-file.ts";
import { modulePath, moduleUrl, resolveImport, resolveRequire } from "./resolve.ts";

const requireSuffixes = ["", ".js", ".json", "/index.js", "/index.json"];
const pathSpecifier = /^(\.{0,2}\/|file:)/;

export class DiskModules {
  readonly #guest: Guest;
  readonly #volume: Volume;

  constructor(guest: Guest) {
    this.#guest = guest;
    this.#volume = volumeOf(guest.host);
  }

  file(path: string): ModuleFile {
    const written = this.#volume.writtenFile(path)?.node;
    if (written === undefined) return moduleFile(path);
    const text = new TextDecoder().decode(this.#guest.host.disk.readBack(written, 0, written.length));
    return moduleFile(path, { text });
  }

  resolveRequire(specifier: string, parent: string, paths?: readonly string[]): string {
    const alias = this.#aliasOf(specifier);
    if (alias !== undefined) return resolveRequire(alias.specifier, alias.parent);
    try {
      return resolveRequire(specifier, parent, paths);
    } catch (error) {
      if (!pathSpecifier.test(specifier)) throw error;
      return this.#find(resolve(paths?.[0] ?? dirname(parent), specifier), requireSuffixes, error);
    }
  }

  resolveImport(specifier: string, parentURL: string): string {
    const alias = this.#aliasOf(specifier);
    if (alias !== undefined) {
      const target = alias.specifier.startsWith("/") ? moduleUrl(alias.specifier).href : alias.specifier;
      return resolveImport(target, moduleUrl(alias.parent).href);
    }
    try {
      return resolveImport(specifier, parentURL);
    } catch (error) {
      if (!pathSpecifier.test(specifier)) throw error;
      const { href, search } = new URL(specifier, parentURL);
      return moduleUrl(this.#find(modulePath(href), [""], error)).href + search;
    }
  }

  /** The replacement is one of the project's packages, whichever module asks for it. */
  #aliasOf(specifier: string): { readonly specifier: string; readonly parent: string } | undefined {
    const { aliases } = this.#guest.host.program;
    if (aliases === undefined || !Object.hasOwn(aliases.targets, specifier)) return undefined;
    return { specifier: aliases.targets[specifier] as string, parent: `${aliases.root}/package.json` };
  }

  #find(path: string, suffixes: readonly string[], notFound: unknown): string {
    const found = suffixes.map((suffix) => path + suffix).find((file) => this.#volume.writtenFile(file));
    if (found !== undefined) return found;
    const { cwd, host } = this.#guest;
    if (path.startsWith(`${cwd}/`)) host.timeline.missingRelative(host.name, relative(cwd, path));
    throw notFound;
  }
}
