/** The instances of ES modules, and how a graph of them is linked. */
import type { Realm } from "../guest.ts";
import { compileModule } from "./compile.ts";
import { guestError, translating } from "./errors.ts";
import type { ModuleFile } from "./module-file.ts";
import { type Cell, ModuleRecord, SnapshotRecord } from "./record.ts";
import type { ImportEntry, Link, ModuleRequest, ModuleShape } from "./rewrite.ts";
import { lineAt } from "./source-text.ts";

/** What an ES module needs from its loader. */
export interface ModuleHost {
  readonly realm: Realm;
  record(request: ModuleRequest, parentURL: string): ModuleRecord;
  /** The function that replaces `import()`. */
  importer(parentURL: string): unknown;
  meta(record: SourceRecord): object;
}

export class SourceRecord extends ModuleRecord {
  readonly file: ModuleFile;
  readonly #host: ModuleHost;
  readonly #shape: ModuleShape;
  readonly #locals: readonly Cell[];
  #imports: readonly Cell[] = [];
  #live: readonly boolean[] = [];
  #bind: ((values: readonly unknown[]) => void) | undefined;
  #bound = false;
  #generator: { next(): unknown } | undefined;

  constructor(host: ModuleHost, url: string, file: ModuleFile) {
    super(url);
    this.file = file;
    this.#host = host;
    this.#shape = translating(host.realm, () => file.shape());
    this.hasAwait = this.#shape.hasAwait;
    this.reexports = this.#shape.reexports;
    this.stars = this.#shape.stars;
    this.#locals = this.#shape.locals.map(({ names, constant }) => {
      const cell: Cell = { read: () => undefined, final: constant ? "evaluated" : "never" };
      for (const name of names) this.cells.set(name, cell);
      return cell;
    });
  }

  /**
   * Loads and instantiates the modules that `root` needs. After an error they all remain new. A module with
   * top-level await can be evaluated only one microtask later, when its generator has come to rest.
   */
  static link(root: ModuleRecord): void {
    const graph = new Set<SourceRecord>();
    const importers = new Map<ModuleRecord, number>();
    const add = (record: ModuleRecord): void => {
      if (record instanceof SourceRecord && record.status === "new") graph.add(record);
    };
    add(root);
    for (const record of graph) {
      record.requested = record.#shape.requests.map((request) => record.#host.record(request, record.url));
      for (const requested of record.requested) {
        importers.set(requested, (importers.get(requested) ?? 0) + 1);
        add(requested);
      }
    }
    // A topological sort stops at cycles. The modules that it does not reach are in or below a cycle, so their
    // hoisted functions can be called before their imports are initialized.
    const ordered = new Set(importers.has(root) ? [] : [root]);
    for (const record of ordered) {
      for (const requested of graph.has(record as SourceRecord) ? record.requested : []) {
        const remaining = (importers.get(requested) ?? 0) - 1;
        importers.set(requested, remaining);
        if (remaining === 0) ordered.add(requested);
      }
    }
    for (const record of [...graph].reverse()) record.#instantiate(ordered.has(record));
    for (const record of graph) record.status = "linked";
    for (const record of graph) if (!ordered.has(record)) record.#bindImports();
  }

  #resolve({ request, name }: ImportEntry): Cell {
    const from = this.requested[request];
    const cell = from?.resolveExport(name);
    if (typeof cell === "object") return cell;
    const { specifier, start = 0 } = this.#shape.requests[request] ?? {};
    const module = `The requested module '${specifier}'`;
    let message = `${module} does not provide an export named '${name}'`;
    if (cell === "ambiguous") message = `${module} contains conflicting star exports for name '${name}'`;
    else if (from instanceof SnapshotRecord && !from.url.endsWith(".json")) {
      message = `Named export '${name}' not found. ${module} is a CommonJS module, which may not support all module.exports as named exports.`;
    }
    const error = guestError(this.#host.realm, "SyntaxError", message);
    error.stack = `SyntaxError: ${message}\n    at ${this.url}:${lineAt(this.file.text, start)}`;
    throw error;
  }

  #instantiate(runsAfterImports: boolean): void {
    const host = this.#host;
    const { imports, reexports, usesMeta } = this.#shape;
    for (const entry of reexports.values()) this.#resolve(entry);
    this.#imports = imports.map((entry) => this.#resolve(entry));
    this.#live = this.#imports.map(
      ({ final }, index) =>
        imports[index]?.assigned === true ||
        final === "never" ||
        (final === "evaluated" && !runsAfterImports),
    );
    const link: Link = (getters, bind) => {
      for (const [index, cell] of this.#locals.entries()) cell.read = getters[index] as Cell["read"];
      this.#bind = bind;
    };
    const start = compileModule(host.realm, this.file.asModule(this.url, this.#live));
    this.#generator = start(link, host.importer(this.url), usesMeta && host.meta(this)) as Generator;
    this.#generator.next();
  }

  #bindImports(): void {
    this.#bound = true;
    this.#bind?.(this.#imports.map(({ read }, index) => (this.#live[index] ? read : read())));
  }

  /** Applies changes to the exports of built-in modules. */
  rebind(): void {
    if (this.#bound) this.#bindImports();
  }

  execute(): unknown {
    if (!this.#bound) this.#bindImports();
    return this.#generator?.next();
  }
}
