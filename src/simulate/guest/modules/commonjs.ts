/** `require` and the `Module` class of one guest. */
import { dirname, isAbsolute, join, resolve } from "node:path/posix";
import { type FunctionSource, type Guest, terminated } from "../guest.ts";
import { orUndefined } from "../or-undefined.ts";
import { compileModule } from "./compile.ts";
import type { DiskModules } from "./disk-modules.ts";
import { guestError, translating } from "./errors.ts";
import { type ModuleFile, moduleFile } from "./module-file.ts";
import { isPublicBuiltin, modulePath, nodeModulePaths } from "./resolve.ts";

interface Module {
  id: string;
  path: string;
  exports: unknown;
  filename: string | null;
  loaded: boolean;
  children: Module[];
  paths?: string[];
  readonly parent?: Module | null;
  require(specifier: unknown): unknown;
  _compile(text: string, filename: string): unknown;
}

type Handler = (module: Module, filename: string) => void;
type Parent = Module | null | undefined;
type ResolveOptions = { readonly paths?: readonly string[] } | undefined;

/** Instrumentation libraries replace `_load`, `_resolveFilename` and `require`, so calls go through them. */
export interface ModuleClass {
  new (id: string, parent?: Parent): Module;
  readonly prototype: Module;
  readonly _cache: Record<string, Module | undefined>;
  readonly _extensions: Record<string, Handler | undefined>;
  _load(specifier: string, parent: Parent, isMain: boolean): unknown;
  _resolveFilename(specifier: string, parent: Parent, isMain: boolean, options?: ResolveOptions): string;
}

/** What `require` needs from the rest of the loader. */
export interface CommonJsHost {
  readonly modules: DiskModules;
  builtin(specifier: string): unknown;
  requireModule(file: ModuleFile): unknown;
  importer(parentURL: string): unknown;
}

/** The parts that need `new` or `this`. Node's `parent` is not enumerable either. */
const classSource: FunctionSource = {
  filename: import.meta.url,
  parameters: ["initialize", "load", "compile", "loadFile"],
  body: `"use strict";
    function Module(id = "", parent) { initialize(this, id, parent); }
    Module.prototype.require = function require(id) { return load(id, this); };
    Module.prototype._compile = function _compile(text, filename) { return compile(this, text, filename); };
    Module.prototype.load = function load(filename) { loadFile(this, filename); };
    Module.wrapper = ["(function (exports, require, module, __filename, __dirname) { ", "\\n});"];
    Module.wrap = (text) => Module.wrapper[0] + text + Module.wrapper[1];
    return Module;`,
};

export class CommonJs {
  readonly Module: ModuleClass;
  readonly #guest: Guest;
  readonly #host: CommonJsHost;
  /** The guest may replace these two in order to transform modules. */
  readonly #defaultHandler: Handler;
  readonly #defaultCompile: Module["_compile"];
  #main: Module | undefined;

  constructor(guest: Guest, host: CommonJsHost) {
    this.#guest = guest;
    this.#host = host;
    const { realm } = guest;
    const handler = realm.own((module: Module, filename: string) =>
      this.#handle(module, this.#file(filename)),
    );
    this.#defaultHandler = handler;
    this.Module = realm.compile(classSource)(
      (module: Module, id: string, parent: Parent) => this.#initialize(module, id, parent),
      (specifier: unknown, parent: Module) => this.Module._load(this.#checked(specifier), parent, false),
      (module: Module, text: string, filename: string) => this.#compile(module, text, filename),
      (module: Module, filename: string) => this.#fill(module, this.#file(filename)),
    ) as ModuleClass;
    this.#defaultCompile = this.Module.prototype._compile;
    Object.assign(this.Module, {
      _cache: Object.create(null),
      _extensions: Object.assign(Object.create(null), { ".js": handler, ".json": handler, ".node": handler }),
      _load: realm.own((specifier: string, parent: Parent) => this.#require(specifier, parent)),
      _resolveFilename: realm.own((specifier: string, parent: Parent, _: boolean, options: ResolveOptions) =>
        this.#resolve(specifier, parent, options),
      ),
      _findPath: realm.own((specifier: string, directories: readonly string[] | null) => {
        const candidates = isAbsolute(specifier)
          ? [specifier]
          : (directories ?? []).map((directory) => resolve(guest.cwd, directory, specifier));
        return (
          candidates.map((path) => orUndefined(() => this.#resolve(path, null, undefined))).find(Boolean) ??
          false
        );
      }),
      _nodeModulePaths: realm.own((directory: string) => this.#searchPaths(resolve(guest.cwd, directory))),
      createRequire: realm.own((from: unknown) => this.createRequire(from)),
    });
  }

  /** Runs a CommonJS or JSON module unless it is in the cache. @returns its exports. */
  load(file: ModuleFile, parent: Parent, isMain = false): unknown {
    if (!this.#guest.alive) throw terminated;
    const cache = this.Module._cache;
    const cached = cache[file.path];
    if (cached !== undefined) return cached.exports;
    const module = new this.Module(file.path, parent);
    if (isMain) {
      module.id = ".";
      this.#main = module;
      Object.assign(this.#guest.process, { mainModule: module });
    }
    // A cycle sees the unfinished exports of CommonJS, but never those of an ES module.
    if (file.format !== "module") cache[file.path] = module;
    try {
      this.#fill(module, file);
      if (file.format === "module") cache[file.path] = module;
    } finally {
      if (!module.loaded) {
        delete cache[file.path];
        const index = parent?.children?.indexOf(module) ?? -1;
        if (index >= 0) parent?.children.splice(index, 1);
      }
    }
    return module.exports;
  }

  #file(path: string): ModuleFile {
    return translating(this.#guest.realm, () => this.#host.modules.file(path));
  }

  #fill(module: Module, file: ModuleFile): void {
    module.filename = file.path;
    module.paths = this.#searchPaths(file.directory);
    const handler = this.Module._extensions[file.extension] ?? this.#defaultHandler;
    // TypeScript has already been compiled.
    if (handler === this.#defaultHandler || file.mappings !== undefined) this.#handle(module, file);
    else handler(module, file.path);
    module.loaded = true;
  }

  #handle(module: Module, file: ModuleFile): void {
    if (file.format === "commonjs" && module._compile !== this.#defaultCompile)
      module._compile(file.text, file.path);
    else this.#run(module, file);
  }

  #compile(module: Module, text: string, filename: string): void {
    const { realm, cwd } = this.#guest;
    const path = resolve(cwd, filename || "noop.js");
    this.#run(
      module,
      translating(realm, () => {
        const loaded = module.filename === path ? orUndefined(() => moduleFile(path)) : undefined;
        return loaded?.text === text ? loaded : moduleFile(path, { text, format: "commonjs" });
      }),
    );
  }

  #run(module: Module, file: ModuleFile): void {
    const { realm, process } = this.#guest;
    if (file.format === "addon") process.dlopen(module, file.path);
    else if (file.format === "module") module.exports = this.#host.requireModule(file);
    else if (file.format === "json") {
      try {
        module.exports = realm.JSON.parse(file.text);
      } catch (error) {
        throw guestError(realm, "SyntaxError", `${file.path}: ${(error as Error).message}`);
      }
    } else {
      const source = translating(realm, () => file.asCommonJs());
      const args = [module.exports, this.#requireFor(module), module, file.path, file.directory];
      if (source.parameters.length > args.length) args.push(this.#host.importer(file.url));
      Reflect.apply(compileModule(realm, source), module.exports, args);
    }
  }

  #initialize(module: Module, id: string, parent: Parent): void {
    const { realm } = this.#guest;
    module.id = id;
    module.path = dirname(id);
    module.exports = new realm.Object();
    module.filename = null;
    module.loaded = false;
    module.children = new realm.Array<Module>();
    Object.defineProperty(module, "parent", { value: parent, writable: true, configurable: true });
    parent?.children?.push(module);
  }

  #searchPaths(directory: string): string[] {
    return this.#guest.realm.Array.from(nodeModulePaths(directory));
  }

  #checked(specifier: unknown): string {
    if (typeof specifier === "string" && specifier !== "") return specifier;
    const code = specifier === "" ? "ERR_INVALID_ARG_VALUE" : "ERR_INVALID_ARG_TYPE";
    throw guestError(this.#guest.realm, "TypeError", 'The "id" argument must be a non-empty string', code);
  }

  #resolve(specifier: string, parent: Parent, options: ResolveOptions): string {
    const { realm, cwd } = this.#guest;
    const from = parent?.filename ?? join(cwd, "noop.js");
    const paths = options?.paths?.map((path) => resolve(cwd, path));
    try {
      return translating(realm, () => this.#host.modules.resolveRequire(specifier, from, paths));
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== "MODULE_NOT_FOUND") throw error;
      const requireStack = new realm.Array<string>();
      for (let at = parent; at; at = at.parent) requireStack.push(at.filename ?? at.id);
      const full = message.replace(/(?<=\nRequire stack:\n- ).*/s, () => requireStack.join("\n- "));
      throw Object.assign(guestError(realm, "Error", full, code), { requireStack });
    }
  }

  #require(specifier: string, parent: Parent): unknown {
    if (!this.#guest.alive) throw terminated;
    this.#guest.events.imported?.();
    const path = this.Module._resolveFilename(specifier, parent, false);
    const cached = this.Module._cache[path];
    if (cached !== undefined) {
      if (parent?.children?.includes(cached) === false) parent.children.push(cached);
      return cached.exports;
    }
    if (isPublicBuiltin(path)) return this.#host.builtin(path);
    return this.load(this.#file(path), parent);
  }

  #requireFor(module: Module): (specifier: string) => unknown {
    const { realm } = this.#guest;
    const resolver = realm.own((specifier: unknown, options: ResolveOptions) =>
      this.Module._resolveFilename(this.#checked(specifier), module, false, options),
    );
    const paths = realm.own((specifier: string) => {
      if (isPublicBuiltin(specifier)) return null;
      return realm.Array.from(/^\.\.?(?:\/|$)/.test(specifier) ? [module.path] : (module.paths ?? []));
    });
    return Object.assign(
      realm.own((specifier: unknown) => module.require(specifier)),
      {
        resolve: Object.assign(resolver, { paths }),
        main: this.#main,
        extensions: this.Module._extensions,
        cache: this.Module._cache,
      },
    );
  }

  createRequire(from: unknown): (specifier: string) => unknown {
    const { realm } = this.#guest;
    const text = String(from);
    const path = text.startsWith("file:") ? translating(realm, () => modulePath(text)) : text;
    if (!isAbsolute(path)) {
      const message = `The argument 'filename' must be a file URL object, file URL string, or absolute path string. Received '${text}'`;
      throw guestError(realm, "TypeError", message, "ERR_INVALID_ARG_VALUE");
    }
    const module = new this.Module(path.endsWith("/") ? `${path}noop.js` : path);
    module.filename = module.id;
    module.paths = this.#searchPaths(module.path);
    return this.#requireFor(module);
  }
}
