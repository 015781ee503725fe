import { dirname, join } from "node:path/posix";
import { posixPath } from "../../../prod/platform/process/platform.ts";
import { isWithin } from "../files/mounts.ts";
import { type Guest, type Realm, terminated } from "../guest.ts";
import { orUndefined } from "../or-undefined.ts";
import type { Preloads } from "../process/node-options.ts";
import { completeModuleApi, loadBuiltin } from "./builtins.ts";
import { CommonJs } from "./commonjs.ts";
import { DiskModules } from "./disk-modules.ts";
import { guestError, translating } from "./errors.ts";
import { Evaluator } from "./evaluate.ts";
import { Memo } from "./memo.ts";
import { type ModuleFile, moduleFile } from "./module-file.ts";
import { BuiltinRecord, createNamespace, type ModuleRecord, SnapshotRecord } from "./record.ts";
import { isPublicBuiltin, isTypeScript, modulePath, moduleUrl, resolveImport } from "./resolve.ts";
import type { ModuleRequest } from "./rewrite.ts";
import { type ModuleHost, SourceRecord } from "./source-record.ts";
import { findSubstitute } from "./substitutions.ts";

/** The names under which `import` offers `module.exports`. */
const commonJsNames = ["default", "module.exports"];
const importableExtension = /^(?:\.[cm]?[jt]s|\.tsx|\.json|\.node|)$/;
const paths = new Memo<string>(50_000);

/** A linked module and all that it imports. */
function moduleGraph(root: ModuleRecord): ModuleRecord[] {
  const graph = new Set([root]);
  for (const member of graph) for (const requested of member.requested) graph.add(requested);
  return [...graph];
}

export class Loader {
  readonly #guest: Guest;
  readonly #realm: Realm;
  readonly #commonJs: CommonJs;
  readonly #modules: DiskModules;
  readonly #evaluator: Evaluator;
  readonly #host: ModuleHost;
  /** By URL. */
  readonly #records = new Map<string, ModuleRecord>();
  #main: ModuleRecord | undefined;

  constructor(guest: Guest) {
    this.#guest = guest;
    this.#realm = guest.realm;
    this.#modules = new DiskModules(guest);
    this.#evaluator = new Evaluator(guest);
    const importer = (parentURL: string) => (specifier: unknown, options: unknown) =>
      this.#import(() => this.#request(specifier, options), parentURL);
    this.#host = {
      realm: guest.realm,
      record: (request, parentURL) => this.#resolve(request, parentURL),
      importer,
      meta: (record) => this.#meta(record),
    };
    this.#commonJs = new CommonJs(guest, {
      modules: this.#modules,
      builtin: (specifier) => this.#builtin(specifier),
      requireModule: (file) => this.#requireModule(file),
      importer,
    });
    completeModuleApi(guest, this.#commonJs.Module, () => this.#syncBuiltins());
    const getBuiltinModule = (name: unknown): unknown => {
      if (typeof name === "string" && name.startsWith("node:") && findSubstitute(name, ""))
        return this.#commonJs.createRequire("/")(name);
      if (typeof name === "string") return isPublicBuiltin(name) ? this.#builtin(name) : undefined;
      const message = 'The "id" argument must be of type string';
      throw guestError(this.#realm, "TypeError", message, "ERR_INVALID_ARG_TYPE");
    };
    Object.assign(guest.process, { getBuiltinModule: guest.realm.own(getBuiltinModule) });
  }

  /**
   * Loads the main module. Call it inside a turn.
   * @param source an ES module that replaces the contents of `entry`.
   * @returns the module's namespace, or a promise of the guest for it.
   */
  runMain(entry: string, { required, imported }: Preloads, source?: string): unknown {
    for (const specifier of required.map(posixPath)) {
      const parent = this.#preloadParent(entry, (from) => this.#modules.resolveRequire(specifier, from));
      this.#commonJs.createRequire(parent)(specifier);
    }
    const [specifier, ...rest] = imported;
    if (specifier === undefined) return this.#runEntry(entry, source);
    const parent = this.#preloadParent(entry, (from) =>
      this.#modules.resolveImport(specifier, moduleUrl(from).href),
    );
    const next = this.#realm.own(() => this.runMain(entry, { required: [], imported: rest }, source));
    return this.importFrom(parent, specifier, {}).then(next);
  }

  /** `import()` in code that is not a module of its own. @param referrer a path or a URL, if it is known. */
  importFrom(referrer: string, specifier: string, attributes: ModuleRequest["attributes"]): Promise<unknown> {
    const path = referrer.startsWith("/") ? referrer : this.#guest.host.program.entry;
    return this.#import(
      () => ({ specifier, attributes }),
      referrer.startsWith("file:") ? referrer : moduleUrl(path).href,
    );
  }

  /** The working directory is empty by default, so the directories above the main module are searched too. */
  #preloadParent(entry: string, resolveFrom: (parent: string) => string): string {
    const { cwd, host } = this.#guest;
    const directories = [cwd];
    for (
      let at = dirname(entry);
      at !== "/" && host.mounts.some((mount) => isWithin(at, mount));
      at = dirname(at)
    )
      directories.push(at);
    const parents = directories.map((directory) => join(directory, "noop.js"));
    return parents.find((parent) => orUndefined(() => resolveFrom(parent))) ?? join(cwd, "noop.js");
  }

  #runEntry(entry: string, source: string | undefined): unknown {
    const file = translating(this.#realm, () =>
      moduleFile(entry, source === undefined ? undefined : { text: source, format: "module" }),
    );
    if (file.format !== "module") {
      const exports = file.defaultExport(this.#commonJs.load(file, null, true));
      return createNamespace(new Map([["default", { read: () => exports, final: "evaluated" }]])).object;
    }
    const main = new SourceRecord(this.#host, file.url, file);
    this.#main = main;
    // A replacement is not registered, so importing `entry` loads the real file.
    if (source === undefined) this.#records.set(file.url, main);
    return new this.#realm.Promise((resolve, reject) => this.#run(main, resolve, reject));
  }

  /** Links a module now and evaluates it in a microtask. Node, too, evaluates ES modules in a microtask. */
  #run(
    record: ModuleRecord,
    resolve: (namespace: unknown) => void,
    rejected: (error: unknown) => void,
  ): void {
    SourceRecord.link(record);
    const fulfilled = (): void => resolve(record.namespace());
    const evaluate = (): void => this.#evaluator.evaluate(record, { fulfilled, rejected });
    // Node.js evaluates the main module at once, so its ticks precede its microtasks.
    if (
      record === this.#main &&
      record.status === "linked" &&
      !moduleGraph(record).some(({ hasAwait }) => hasAwait)
    )
      evaluate();
    else this.#realm.when(undefined, evaluate, rejected);
  }

  #import(request: () => ModuleRequest, parentURL: string): Promise<unknown> {
    return new this.#realm.Promise((resolve, reject) => {
      if (this.#guest.alive) this.#run(this.#resolve(request(), parentURL), resolve, reject);
    });
  }

  /** Checks the arguments of `import()`. */
  #request(specifier: unknown, options: unknown = {}): ModuleRequest {
    const attributes = Object(options) === options ? ((options as { with?: unknown }).with ?? {}) : undefined;
    if (Object(attributes) !== attributes) {
      throw guestError(this.#realm, "TypeError", "The options of import() and their 'with' must be objects");
    }
    return { specifier: String(specifier), attributes: attributes as ModuleRequest["attributes"] };
  }

  #resolve({ specifier, attributes }: ModuleRequest, parentURL: string): ModuleRecord {
    this.#guest.events.imported?.();
    if (!this.#guest.alive) throw terminated;
    const url = translating(this.#realm, () => this.#modules.resolveImport(specifier, parentURL));
    // TypeScript's `resolveJsonModule` needs no attribute.
    if (!(url.endsWith(".json") && isTypeScript(parentURL))) this.#checkAttributes(url, attributes);
    return this.#record(url);
  }

  #checkAttributes(url: string, attributes: ModuleRequest["attributes"]): void {
    const fail = (code: string, message: string): never => {
      throw guestError(this.#realm, "TypeError", message, `ERR_IMPORT_ATTRIBUTE_${code}`);
    };
    for (const [key, value] of Object.entries(attributes)) {
      if (key === "type" && value === "json") continue;
      fail("UNSUPPORTED", `Import attribute "${key}" with value "${value}" is not supported`);
    }
    const isJson = url.includes(".json") && new URL(url).pathname.endsWith(".json");
    if (isJson === (attributes["type"] === "json")) return;
    if (isJson) fail("MISSING", `Module "${url}" needs an import attribute of "type: json"`);
    fail("TYPE_INCOMPATIBLE", `Module "${url}" is not of type "json"`);
  }

  #record(url: string): ModuleRecord {
    return this.#records.getOrInsertComputed(url, () => this.#createRecord(url));
  }

  #createRecord(url: string): ModuleRecord {
    const realm = this.#realm;
    if (url.startsWith("node:")) return new BuiltinRecord(url, this.#builtin(url) as Record<string, unknown>);
    if (url.startsWith("data:")) this.#guest.refuse("importing a data: URL");
    if (!url.startsWith("file:")) {
      const message = `Only file: and node: URLs can be imported. Received ${url}`;
      throw guestError(realm, "Error", message, "ERR_UNSUPPORTED_ESM_URL_SCHEME");
    }
    const file = translating(realm, () => this.#modules.file(paths.get(url, () => modulePath(url))));
    if (!importableExtension.test(file.extension)) {
      const message = `Unknown file extension "${file.extension}" for ${file.path}`;
      throw guestError(realm, "TypeError", message, "ERR_UNKNOWN_FILE_EXTENSION");
    }
    if (file.format === "module") return new SourceRecord(this.#host, url, file);
    const load = (): unknown => this.#commonJs.load(file, undefined);
    if (file.format === "json") return new SnapshotRecord(url, [], ["default"], load);
    return new SnapshotRecord(url, file.exportNames(), commonJsNames, load, (exports) =>
      file.defaultExport(exports),
    );
  }

  #builtin(specifier: string): unknown {
    if (!this.#guest.alive) throw terminated;
    return loadBuiltin(this.#guest, this.#commonJs.Module, specifier);
  }

  #syncBuiltins(): void {
    for (const record of this.#records.values()) if (record instanceof BuiltinRecord) record.execute();
    for (const record of [this.#main, ...this.#records.values()]) {
      if (record instanceof SourceRecord) record.rebind();
    }
  }

  /** `require` of an ES module. */
  #requireModule(file: ModuleFile): unknown {
    const record = this.#record(file.url);
    SourceRecord.link(record);
    for (const member of moduleGraph(record)) {
      if (member.hasAwait) {
        const message = `require() cannot be used on an ESM graph with top-level await. Use import() instead. The await is in ${member.url}`;
        throw guestError(this.#realm, "Error", message, "ERR_REQUIRE_ASYNC_MODULE");
      }
      if (member.status === "evaluating") {
        const message = `Cannot require() ES Module ${file.path} in a cycle with ${member.url}`;
        throw guestError(this.#realm, "Error", message, "ERR_REQUIRE_CYCLE_MODULE");
      }
    }
    this.#evaluator.evaluate(record, {
      fulfilled() {},
      rejected(error) {
        throw error;
      },
    });
    const cells = record.exported();
    const replacement = cells.get("module.exports");
    if (replacement !== undefined) return replacement.read();
    if (!cells.has("default") || cells.has("__esModule")) return record.namespace();
    // Compiled code uses this flag to find the default export.
    const flagged = createNamespace(cells.set("__esModule", { read: () => true, final: "evaluated" }));
    flagged.refresh();
    return flagged.object;
  }

  #meta(record: SourceRecord): object {
    const { url, file } = record;
    const resolve = (specifier: unknown): string =>
      translating(this.#realm, () => {
        try {
          return resolveImport(String(specifier), url);
        } catch (error) {
          // The file does not have to exist.
          const missing = (error as { url?: string }).url;
          if (missing === undefined) throw error;
          return String(missing);
        }
      });
    return Object.assign(Object.create(null), {
      dirname: file.directory,
      filename: file.path,
      main: record === this.#main,
      resolve: this.#realm.own(resolve),
      url,
    });
  }
}
