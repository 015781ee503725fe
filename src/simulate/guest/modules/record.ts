/** The instances of modules in one guest, as `import` sees them (ECMA-262, "Module Semantics"). */
import type { ImportEntry } from "./rewrite.ts";

/** One exported variable. */
export interface Cell {
  read: () => unknown;
  /** From when its value is final. */
  readonly final: "linked" | "evaluated" | "never";
}

export abstract class ModuleRecord {
  readonly url: string;
  status: "new" | "linked" | "evaluating" | "evaluating-async" | "evaluated" = "new";
  /** The module of each request. Set by linking. */
  requested: readonly ModuleRecord[] = [];
  hasAwait = false;
  protected readonly cells: Map<string, Cell> = new Map();
  protected reexports: ReadonlyMap<string, ImportEntry> = new Map();
  protected stars: readonly number[] = [];
  readonly #namespaceCell: Cell = { read: () => this.namespace(), final: "linked" };
  #namespace: Namespace | undefined;

  constructor(url: string) {
    this.url = url;
  }

  /** Runs the module's code. @returns a promise of the guest if `hasAwait`. */
  abstract execute(): unknown;

  /** ECMA-262, ResolveExport. The namespace if `name` is undefined. */
  resolveExport(
    name: string | undefined,
    visited?: Map<ModuleRecord, Set<string>>,
  ): Cell | "ambiguous" | undefined {
    if (name === undefined) return this.#namespaceCell;
    const own = this.cells.get(name);
    if (own !== undefined) return own;
    visited ??= new Map();
    const names = visited.get(this) ?? new Set();
    if (names.has(name)) return undefined;
    visited.set(this, names.add(name));
    const entry = this.reexports.get(name);
    if (entry !== undefined) return this.requested[entry.request]?.resolveExport(entry.name, visited);
    if (name === "default") return undefined;
    let found: Cell | undefined;
    for (const request of this.stars) {
      const cell = this.requested[request]?.resolveExport(name, visited);
      if (cell === "ambiguous" || (cell && found && cell !== found)) return "ambiguous";
      found ??= cell;
    }
    return found;
  }

  /** The names that can be imported, with their variables. */
  exported(): Map<string, Cell> {
    const exported = new Map<string, Cell>();
    const sources = new Set<ModuleRecord>([this]);
    for (const source of sources) {
      for (const request of source.stars) sources.add(source.requested[request] ?? source);
      for (const name of [...source.cells.keys(), ...source.reexports.keys()]) {
        const cell = this.resolveExport(name);
        if (typeof cell === "object") exported.set(name, cell);
      }
    }
    return exported;
  }

  namespace(): object {
    if (this.#namespace === undefined) {
      this.#namespace = createNamespace(this.exported());
      if (this.status === "evaluated") this.#namespace.refresh();
    }
    return this.#namespace.object;
  }

  /** Called when the module's code has run to its end. */
  completed(): void {
    this.#namespace?.refresh();
  }
}

interface Namespace {
  readonly object: object;
  /** Copies the current values to the proxy's target, which is what `util.inspect` and debuggers show. */
  refresh(): void;
}

/** ECMA-262, "Module Namespace Exotic Objects". */
export function createNamespace(cells: ReadonlyMap<string, Cell>): Namespace {
  const target: Record<string | symbol, unknown> = Object.create(null);
  for (const name of [...cells.keys()].sort()) target[name] = undefined;
  Object.seal(Object.defineProperty(target, Symbol.toStringTag, { value: "Module" }));
  const get = (_: unknown, key: string | symbol): unknown => {
    const cell = cells.get(key as string);
    if (cell !== undefined) target[key] = cell.read();
    return target[key];
  };
  const object = new Proxy(target, {
    get,
    set: () => false,
    getOwnPropertyDescriptor(_, key) {
      get(_, key);
      return Reflect.getOwnPropertyDescriptor(target, key);
    },
    defineProperty: (_, key, descriptor) =>
      descriptor.writable !== false &&
      (!("value" in descriptor) || Object.is(descriptor.value, get(_, key))) &&
      Reflect.defineProperty(target, key, descriptor),
  });
  const refresh = (): void => {
    for (const [name, cell] of cells) {
      try {
        // Reading an export of a built-in module can load further modules.
        if (cell.final !== "linked") target[name] = cell.read();
      } catch {
        // It belongs to a module of the same cycle and is not initialized yet.
      }
    }
  };
  return { object, refresh };
}

/** A CommonJS or JSON module. Its exports are copied once, when it has been loaded. */
export class SnapshotRecord extends ModuleRecord {
  readonly #values = new Map<string, unknown>();
  readonly #wholeNames: readonly string[];
  readonly #load: () => unknown;
  readonly #whole: (loaded: unknown) => unknown;

  /** @param wholeNames the names under which the loaded value is exported, as `whole` converts it. */
  constructor(
    url: string,
    names: Iterable<string>,
    wholeNames: readonly string[],
    load: () => unknown,
    whole = (loaded: unknown): unknown => loaded,
  ) {
    super(url);
    this.#wholeNames = wholeNames;
    this.#load = load;
    this.#whole = whole;
    for (const name of [...names, ...wholeNames]) {
      this.cells.set(name, { read: () => this.#values.get(name), final: "evaluated" });
    }
  }

  execute(): void {
    const exports = this.#load();
    for (const name of this.cells.keys()) {
      try {
        if (this.#wholeNames.includes(name)) this.#values.set(name, this.#whole(exports));
        else if (Object.hasOwn(exports as object, name))
          this.#values.set(name, Reflect.get(exports as object, name));
      } catch {
        // Node ignores getters that throw, too.
      }
    }
  }
}

export class BuiltinRecord extends ModuleRecord {
  readonly #exports: Record<string, unknown>;
  readonly #values = new Map<string, unknown>();

  constructor(url: string, exports: Record<string, unknown>) {
    super(url);
    this.#exports = exports;
    this.status = "evaluated";
    for (const name of Object.keys(exports)) {
      const read = (): unknown => {
        if (!this.#values.has(name)) this.#values.set(name, exports[name]);
        return this.#values.get(name);
      };
      this.cells.set(name, { read, final: "linked" });
    }
    this.cells.set("default", { read: () => exports, final: "linked" });
    this.execute();
  }

  /** Copies the exports. Getters run only on demand, because many of them load large modules. */
  execute(): void {
    this.#values.clear();
    for (const name of this.cells.keys()) {
      const descriptor = Object.getOwnPropertyDescriptor(this.#exports, name);
      if (descriptor !== undefined && "value" in descriptor) this.#values.set(name, descriptor.value);
    }
  }
}
