/**
 * Rewrites modules as functions, which can be compiled once and instantiated in many realms.
 *
 * An ES module becomes a generator. Its first step hoists the declarations and hands out accessors; its second
 * step evaluates the module. Each import becomes a variable. Usually that holds the imported value, and the
 * code that uses it is unchanged. If the import is *live*, because the value can change or may be read before
 * it is initialized, the variable holds a getter, and each use `x` becomes `x()`.
 */
import type { AnyNode, ExportDefaultDeclaration, Identifier, ImportAttribute, Literal, Program } from "acorn";
import type { FunctionSource } from "../guest.ts";
import { type Findings, type Reference, scan, walkPattern } from "./scan.ts";
import { applyEdits, type Edit, parse, unusedPrefix } from "./source-text.ts";

export interface ModuleRequest {
  readonly specifier: string;
  readonly attributes: Readonly<Record<string, string>>;
}

export interface ImportEntry {
  /** An index into `requests`. */
  readonly request: number;
  /** Undefined for the namespace. */
  readonly name: string | undefined;
}

export interface LocalExport {
  readonly local: string;
  readonly names: readonly string[];
  /** Whether its value is final once the module has been evaluated. */
  readonly constant: boolean;
}

/** The imports and exports of an ES module. */
export interface ModuleShape {
  /** `start`: the offset of the specifier. */
  readonly requests: readonly (ModuleRequest & { readonly start: number })[];
  /** `assigned`: the module assigns to it, which must throw, so it has to be live. */
  readonly imports: readonly (ImportEntry & { readonly assigned: boolean })[];
  readonly locals: readonly LocalExport[];
  readonly reexports: ReadonlyMap<string, ImportEntry>;
  /** The requests of `export *`. */
  readonly stars: readonly number[];
  readonly hasAwait: boolean;
  readonly usesMeta: boolean;
  /**
   * @param live for each of `imports`, whether its variable holds a getter.
   * @returns a generator function of `(link: Link, import, import.meta)`.
   */
  rewrite(url: string, live: readonly boolean[]): FunctionSource;
}

/** Receives a getter for each of `locals`, and a function that sets the variables of `imports`. */
export type Link = (getters: readonly (() => unknown)[], bind: (values: readonly unknown[]) => void) => void;

const gap = String.raw`(?:\s|//.*|/\*[^]*?\*/)*`;
const exportDefault = new RegExp(`export${gap}default`, "y");
const functionKeyword = new RegExp(`(?:async${gap})?function(?:${gap}\\*)?`, "y");

function endOf(pattern: RegExp, source: string, start: number): number {
  pattern.lastIndex = start;
  pattern.test(source);
  return pattern.lastIndex;
}

function nameOf(node: Identifier | Literal): string {
  return node.type === "Identifier" ? node.name : String(node.value);
}

function importCallEdits({ dynamicImports }: Findings, prefix: string): Edit[] {
  return dynamicImports.map(({ start }) => ({ start, end: start + "import".length, text: `${prefix}Load` }));
}

function liveEdit({ name, start, end, shorthand, use }: Reference, prefix: string): Edit {
  const value = { read: `${name}()`, construct: `(${name}())`, write: `${prefix}Const(${name}).value` }[use];
  return { start, end, text: shorthand ? `${name}:${value}` : value };
}

/** Collects the import and export statements, and the edits that remove them. */
class Declarations {
  readonly requests: ModuleShape["requests"][number][] = [];
  readonly imports = new Map<string, ImportEntry>();
  /** Local names by exported name. */
  readonly exports = new Map<string, string>();
  readonly reexports = new Map<string, ImportEntry>();
  readonly stars: number[] = [];
  readonly edits: Edit[] = [];
  prologue = "";
  readonly #source: string;
  readonly #prefix: string;

  constructor(program: Program, source: string, prefix: string) {
    this.#source = source;
    this.#prefix = prefix;
    for (const statement of program.body) this.#add(statement);
  }

  #request(from: Literal, attributes: readonly ImportAttribute[]): number {
    const entries = attributes.map(({ key, value }) => [nameOf(key), nameOf(value)]);
    const request = { specifier: nameOf(from), attributes: Object.fromEntries(entries), start: from.start };
    return this.requests.push(request) - 1;
  }

  /** The semicolon keeps the neighbouring statements apart. */
  #remove(start: number, end: number): void {
    this.edits.push({ start, end, text: ";" });
  }

  #add(node: AnyNode): void {
    if (node.type === "ExportDefaultDeclaration") this.#addDefault(node);
    else if (node.type === "ImportDeclaration") {
      const request = this.#request(node.source, node.attributes);
      for (const item of node.specifiers) {
        const unnamed = item.type === "ImportDefaultSpecifier" ? "default" : undefined;
        const name = item.type === "ImportSpecifier" ? nameOf(item.imported) : unnamed;
        this.imports.set(item.local.name, { request, name });
      }
      this.#remove(node.start, node.end);
    } else if (node.type === "ExportAllDeclaration") {
      const request = this.#request(node.source, node.attributes);
      if (node.exported) this.reexports.set(nameOf(node.exported), { request, name: undefined });
      else this.stars.push(request);
      this.#remove(node.start, node.end);
    } else if (node.type === "ExportNamedDeclaration") {
      const { declaration } = node;
      const request = node.source ? this.#request(node.source, node.attributes) : undefined;
      for (const { local, exported } of node.specifiers) {
        if (request === undefined) this.exports.set(nameOf(exported), nameOf(local));
        else this.reexports.set(nameOf(exported), { request, name: nameOf(local) });
      }
      if (declaration) {
        const declared =
          declaration.type === "VariableDeclaration" ? declaration.declarations : [declaration];
        for (const { id } of declared) walkPattern(id, ({ name }) => this.exports.set(name, name));
      }
      this.#remove(node.start, declaration?.start ?? node.end);
    }
  }

  #addDefault({ start, end, declaration }: ExportDefaultDeclaration): void {
    const source = this.#source;
    const isDeclaration =
      declaration.type === "FunctionDeclaration" || declaration.type === "ClassDeclaration";
    const ownName = isDeclaration ? declaration.id?.name : undefined;
    const local = ownName ?? this.#prefix;
    this.exports.set("default", local);
    if (ownName !== undefined) this.#remove(start, declaration.start);
    else if (declaration.type === "FunctionDeclaration") {
      // It must remain a declaration in order to be hoisted.
      const at = endOf(functionKeyword, source, declaration.start);
      this.#remove(start, declaration.start);
      this.edits.push({ start: at, end: at, text: ` ${local}` });
      this.prologue = `({}).constructor.defineProperty(${local},"name",{value:"default"});`;
    } else {
      // An anonymous function or class takes the name of the property that it initializes.
      const needsName = /Function|Class/.test(declaration.type);
      const text = `let ${local}=${needsName ? "{default:" : ""}`;
      this.edits.push({ start, end: endOf(exportDefault, source, start), text });
      const at = source[end - 1] === ";" ? end - 1 : end;
      if (needsName) this.edits.push({ start: at, end, text: "}.default;" });
    }
  }
}

/** @throws SyntaxError */
export function analyzeModule(source: string, filename: string): ModuleShape {
  const program = parse(source, filename, "module");
  const prefix = unusedPrefix(source);
  const { requests, imports, exports, reexports, stars, edits, prologue } = new Declarations(
    program,
    source,
    prefix,
  );
  const variables = [...imports.keys()];
  const findings = scan(program, new Set(variables));
  const { references, hasAwait } = findings;
  edits.push(...importCallEdits(findings, prefix));
  for (const { start, end } of findings.importMetas) edits.push({ start, end, text: `${prefix}Meta` });

  const locals = new Map<string, LocalExport>();
  for (const [name, local] of exports) {
    const imported = imports.get(local);
    const constant = !findings.hasEval && !findings.reassigned.has(local);
    if (imported !== undefined) reexports.set(name, imported);
    else locals.set(local, { local, constant, names: [...(locals.get(local)?.names ?? []), name] });
  }
  const assigned = new Set(references.filter(({ use }) => use === "write").map(({ name }) => name));
  const header = [
    '"use strict";',
    variables.length > 0 ? `let ${variables};` : "",
    assigned.size > 0
      ? `const ${prefix}Const=(get)=>({get value(){return get()},set value(v){const c=0;c=v}});`
      : "",
    prologue,
    `${prefix}Link([${[...locals.keys()].map((local) => `()=>${local}`)}],`,
    `(${prefix})=>{${variables.map((name, index) => `${name}=${prefix}[${index}]`)}});yield;`,
  ].join("");

  return {
    requests,
    imports: [...imports].map(([local, entry]) => ({ ...entry, assigned: assigned.has(local) })),
    locals: [...locals.values()],
    reexports,
    stars,
    hasAwait,
    usesMeta: findings.importMetas.length > 0,
    rewrite(url, live) {
      const names = new Set(variables.filter((_, index) => live[index]));
      const uses = references.filter(({ name }) => names.has(name)).map((use) => liveEdit(use, prefix));
      return {
        filename: url,
        kind: hasAwait ? "async function*" : "function*",
        parameters: [`${prefix}Link`, `${prefix}Load`, `${prefix}Meta`],
        prologue: header,
        body: applyEdits(source, [...edits, ...uses]),
      };
    },
  };
}

/** Avoids the parser for most files: `import(` is either absent or a type in a documentation comment. */
function mayCallImport(source: string): boolean {
  for (const { index } of source.matchAll(/\bimport\s*(?:\(|\/[*/])/g)) {
    const before = source.slice(source.lastIndexOf("\n", index) + 1, index);
    if (!/^\s*(?:\*|\/[*/])/.test(before) || before.includes("*/")) return true;
  }
  return false;
}

/** @returns a function of Node's five parameters and, only if the module calls it, `import`. */
export function rewriteCommonJs(source: string, filename: string): FunctionSource {
  const parameters = ["exports", "require", "module", "__filename", "__dirname"];
  if (!mayCallImport(source)) return { filename, parameters, body: source };
  const prefix = unusedPrefix(source);
  const edits = importCallEdits(scan(parse(source, filename, "commonjs"), new Set()), prefix);
  return { filename, parameters: [...parameters, `${prefix}Load`], body: applyEdits(source, edits) };
}
