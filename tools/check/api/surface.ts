/** Collects the public API of a built package: its exports, and every declaration that they refer to. */
import * as path from "node:path";
import type * as t from "@babel/types";
import { type Declaration, type Module, Modules } from "./modules.ts";

export interface Surface {
  readonly entryPoints: readonly EntryPoint[];
  /** Sorted by name. */
  readonly items: readonly Item[];
}

export interface EntryPoint {
  /** As a program imports it, such as `quorumlog/server`. */
  readonly specifier: string;
  /** Sorted by name. */
  readonly exports: readonly { readonly name: string; readonly item: Item; readonly isType: boolean }[];
}

export interface Item {
  /** Unique in the surface. A second declaration of the same name gets a suffix. */
  readonly name: string;
  /** As in the source. */
  readonly declaredName: string;
  readonly file: string;
  readonly comment: string | undefined;
  /** The declaration without its private members. */
  readonly code: string;
  /** The unique names of the other items that it refers to. */
  readonly references: readonly string[];
  /** One of `internalClasses`. Its members are omitted. */
  readonly isInternal: boolean;
}

interface Edit {
  readonly start: number;
  readonly end: number;
  /** A declaration stands for its name. */
  readonly text: string | Declaration;
  /** The text is the name of a type parameter. */
  readonly isParameter?: boolean;
}

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, string | { readonly types?: string; readonly default: string }>>;
}

/** Exported classes expose these parts of the implementation, as in `QuorumServer.node` and `SimRun.world`. */
const internalClasses = ["Cluster", "DiskWorld", "Metrics", "Node", "SimProcess", "Turns", "World"];

const byName = (a: { name: string }, b: { name: string }): number => (a.name < b.name ? -1 : 1);
const replace = (node: t.Node, text: Edit["text"]): Edit => ({
  start: node.start ?? 0,
  end: node.end ?? 0,
  text,
});

const parameterAt = (start: number, name: string): Edit => ({
  start,
  end: start + name.length,
  text: name,
  isParameter: true,
});

/** @param read returns the text of a file, given its path from the root of the package. */
export function readSurface(read: (file: string) => string): Surface {
  const modules = new Modules(read);
  const entryPoints = entryFiles(JSON.parse(read("package.json"))).map(({ specifier, file }) => {
    const module = modules.get(file);
    const exports = [...module.exports].map(([name, { isType }]) => {
      const declaration = modules.exported(module, name);
      if ("from" in declaration) throw new Error(`${file} exports ${name} from another package. Wrap it.`);
      return { name, declaration, isType };
    });
    return { specifier, exports: exports.sort(byName) };
  });
  const collector = new Collector(
    modules,
    entryPoints.flatMap(({ exports }) => exports),
  );
  const items = collector.items();
  return {
    entryPoints: entryPoints.map(({ specifier, exports }) => ({
      specifier,
      exports: exports.map(({ name, declaration, isType }) => ({
        name,
        item: items.get(declaration) as Item,
        isType: isType || declaration.statements.every(({ node }) => /Interface|TypeAlias/.test(node.type)),
      })),
    })),
    items: [...items.values()].sort(byName),
  };
}

function entryFiles({ name, exports }: Manifest): { specifier: string; file: string }[] {
  return Object.entries(exports).flatMap(([subpath, target]) => {
    const file = typeof target === "string" ? target : (target.types ?? target.default);
    if (!/\.[jt]s$/.test(file)) return [];
    return {
      specifier: path.posix.join(name, subpath),
      file: path.posix.join(file.replace(/\.js$/, ".d.ts")),
    };
  });
}

class Collector {
  private readonly modules: Modules;
  private readonly names = new Map<Declaration, string>();
  private readonly edits = new Map<Declaration, Edit[]>();
  /** The declarations that are exported as values or extended. Of other classes, the constructor is not public. */
  private readonly constructible = new Set<Declaration>();

  constructor(modules: Modules, exports: readonly { declaration: Declaration; isType: boolean }[]) {
    this.modules = modules;
    // Exports are named first, so that suffixes go to the other declarations.
    for (const { declaration, isType } of exports) {
      this.name(declaration);
      if (!isType) this.constructible.add(declaration);
    }
    for (const { declaration } of exports) this.add(declaration);
  }

  items(): Map<Declaration, Item> {
    return new Map([...this.names].map(([declaration, name]) => [declaration, this.item(declaration, name)]));
  }

  private name(declaration: Declaration): void {
    if (this.names.has(declaration)) return;
    const taken = new Set(this.names.values());
    let name = declaration.name;
    for (let count = 2; taken.has(name); count++) name = `${declaration.name}_${count}`;
    this.names.set(declaration, name);
  }

  private add(declaration: Declaration): void {
    if (this.edits.has(declaration)) return;
    const edits: Edit[] = [];
    this.edits.set(declaration, edits);
    for (const { node } of declaration.statements) {
      const parameters = new Set<string>();
      walk(node, (child) => {
        if (child.type !== "TSTypeParameter") return true;
        parameters.add(child.name.name);
        edits.push(parameterAt(child.name.start ?? 0, child.name.name));
        return true;
      });
      walk(node, (child) => {
        if (this.isHidden(child, declaration)) {
          const start = child.leadingComments?.[0]?.start ?? child.start ?? 0;
          edits.push({ ...replace(child, ""), start });
          return false;
        }
        const id = referenceIn(child);
        if (id && parameters.has(id.name)) edits.push(parameterAt(id.start ?? 0, id.name));
        else if (id) edits.push(...this.refer(declaration.module, id, child));
        if (child.type === "TSImportType") edits.push(...this.referInline(declaration.module, child));
        if (child.type === "ClassDeclaration" && child.id) edits.push(replace(child.id, declaration));
        return true;
      });
    }
  }

  private isHidden(node: t.Node, owner: Declaration): boolean {
    if (node.type === "ClassPrivateProperty") return true;
    const isConstructor = node.type === "TSDeclareMethod" && node.kind === "constructor";
    if (isConstructor && !this.constructible.has(owner)) return true;
    return "accessibility" in node && node.accessibility === "private" && !isConstructor;
  }

  private refer(module: Module, id: t.Identifier, parent: t.Node): Edit[] {
    const target = this.modules.local(module, id.name);
    if (target === undefined || "from" in target) return [];
    if (parent.type === "ClassDeclaration") this.constructible.add(target);
    this.reach(target);
    // The span of a variable's identifier includes its type annotation.
    return [{ start: id.start ?? 0, end: (id.start ?? 0) + id.name.length, text: target }];
  }

  /** For `import("./file.ts").Name`. */
  private referInline(module: Module, node: t.TSImportType): Edit[] {
    if (node.qualifier?.type !== "Identifier") return [];
    const target = this.modules.imported(module, { from: node.source.value, name: node.qualifier.name });
    if ("from" in target) return [];
    this.reach(target);
    return [{ start: node.start ?? 0, end: node.qualifier.end ?? 0, text: target }];
  }

  private reach(target: Declaration): void {
    this.name(target);
    const isClass = target.statements.some(({ node }) => node.type === "ClassDeclaration");
    if (!isClass || !internalClasses.includes(target.name)) this.add(target);
  }

  private item(declaration: Declaration, name: string): Item {
    const { module, statements } = declaration;
    const about = {
      name,
      declaredName: declaration.name,
      file: module.file,
      comment: statements[0]?.comment,
    };
    const edits = this.edits.get(declaration);
    if (edits === undefined) {
      const { typeParameters } = (statements[0] as { node: t.ClassDeclaration }).node;
      const list = (typeParameters as t.TSTypeParameterDeclaration | undefined)?.params ?? [];
      const parameters = list.map((parameter) => `${parameter.name.name} = unknown`).join(", ");
      const code = `declare class ${name}${parameters && `<${parameters}>`} {}`;
      return { ...about, code, references: [], isInternal: true };
    }
    const targets = new Set(edits.flatMap(({ text }) => (typeof text === "string" ? [] : text)));
    targets.delete(declaration);
    return {
      ...about,
      code: statements.map(({ node }) => print(module.text, node, edits)).join("\n"),
      references: [...targets].map((target) => this.names.get(target) as string).sort(),
      isInternal: false,
    };
  }
}

function print(source: string, node: t.Node, edits: readonly Edit[]): string {
  // A type that was imported under another name may now have that of a type parameter.
  const used = new Set(edits.flatMap(({ text }) => (typeof text === "string" ? [] : text.name)));
  let position = node.start ?? 0;
  let code = "";
  for (const { start, end, text, isParameter } of edits.toSorted((a, b) => a.start - b.start)) {
    if (start < position || end > (node.end ?? 0)) continue;
    const name = typeof text === "string" ? text : text.name;
    code += source.slice(position, start) + (isParameter && used.has(name) ? `T${name}` : name);
    position = end;
  }
  return (code + source.slice(position, node.end ?? 0))
    .replace(/\s*\n/g, "\n")
    .replace(/^( {4})+/gm, (indent) => indent.slice(indent.length / 2));
}

/** The identifier with which a node declares, or refers to, a name in the scope of its module. */
function referenceIn(node: t.Node): t.Identifier | undefined {
  let name: t.Node | null | undefined;
  if (node.type === "TSTypeReference") name = node.typeName;
  else if (node.type === "TSInterfaceHeritage" || node.type === "TSClassImplements") name = node.expression;
  else if (node.type === "TSTypeQuery") name = node.exprName;
  else if (node.type === "ClassDeclaration") name = node.superClass;
  else if ("id" in node) name = node.id;
  else if ("key" in node && "computed" in node && node.computed) name = node.key;
  while (name?.type === "TSQualifiedName") name = name.left;
  return name?.type === "Identifier" ? name : undefined;
}

/** Visits the children of a node only if `visit` returns true. */
function walk(node: t.Node, visit: (node: t.Node) => boolean): void {
  if (!visit(node)) return;
  for (const child of Object.values(node).flat()) if (typeof child?.type === "string") walk(child, visit);
}
