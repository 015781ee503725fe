/** Parses declaration files, and resolves their names to declarations. */
import * as path from "node:path";
import { parse } from "@babel/parser";
import type * as t from "@babel/types";

/** The statements that declare one name in a module: several for overloads, or for a type and a value. */
export interface Declaration {
  readonly name: string;
  readonly module: Module;
  readonly statements: Statement[];
}

export interface Statement {
  readonly node: t.Declaration;
  /** The doc comment with its delimiters. */
  readonly comment: string | undefined;
}

/** A name in another module. The name `*` is the whole module. */
export interface Import {
  readonly from: string;
  readonly name: string;
}

export interface Module {
  readonly file: string;
  readonly text: string;
  readonly locals: Map<string, Declaration | Import>;
  /** `from` is undefined for a local name. */
  readonly exports: Map<string, { readonly from?: string; readonly name: string; readonly isType: boolean }>;
}

export function docComment(node: t.Node): string | undefined {
  const comment = node.leadingComments?.at(-1);
  return comment?.type === "CommentBlock" && /^\*[\s*]*[^\s*]/.test(comment.value)
    ? `/*${comment.value}*/`
    : undefined;
}

const nameOf = (node: t.Identifier | t.StringLiteral): string =>
  node.type === "Identifier" ? node.name : node.value;

export class Modules {
  private readonly read: (file: string) => string;
  private readonly parsed = new Map<string, Module>();

  /** @param read returns the text of a file, given its path from the root of the package. */
  constructor(read: (file: string) => string) {
    this.read = read;
  }

  get(file: string): Module {
    return this.parsed.getOrInsertComputed(file, () => parseModule(file, this.read(file)));
  }

  /** @returns undefined for a global name, and an import for a name from another package. */
  local(module: Module, name: string): Declaration | Import | undefined {
    const found = module.locals.get(name);
    return found !== undefined && "from" in found ? this.imported(module, found) : found;
  }

  exported(module: Module, exportName: string): Declaration | Import {
    const { from, name = "" } = module.exports.get(exportName) ?? {};
    const found = from === undefined ? this.local(module, name) : this.imported(module, { from, name });
    if (found === undefined) throw new Error(`${module.file} does not export ${exportName}.`);
    return found;
  }

  imported(module: Module, { from, name }: Import): Declaration | Import {
    if (!from.startsWith(".")) return { from, name };
    const file = path.posix.join(path.posix.dirname(module.file), from.replace(/\.[jt]s$/, ".d.ts"));
    return this.exported(this.get(file), name);
  }
}

function parseModule(file: string, text: string): Module {
  const { program } = parse(text, {
    sourceType: "module",
    plugins: [["typescript", { dts: true }]],
  });
  const module: Module = { file, text, locals: new Map(), exports: new Map() };
  for (const statement of program.body) {
    if (statement.type === "ImportDeclaration") addImports(module, statement);
    else if (statement.type !== "ExportNamedDeclaration") declare(module, statement, docComment(statement));
    else if (statement.declaration) {
      const name = declare(module, statement.declaration, docComment(statement));
      module.exports.set(name, { name, isType: false });
    } else addExports(module, statement);
  }
  return module;
}

function addImports(module: Module, { specifiers, source }: t.ImportDeclaration): void {
  for (const item of specifiers) {
    const whole = item.type === "ImportDefaultSpecifier" ? "default" : "*";
    const name = item.type === "ImportSpecifier" ? nameOf(item.imported) : whole;
    module.locals.set(item.local.name, { from: source.value, name });
  }
}

function addExports(module: Module, { specifiers, source, exportKind }: t.ExportNamedDeclaration): void {
  for (const item of specifiers) {
    if (item.type !== "ExportSpecifier") throw unsupported(module, item);
    const isType = exportKind === "type" || item.exportKind === "type";
    const target = { name: nameOf(item.local), isType, ...(source && { from: source.value }) };
    module.exports.set(nameOf(item.exported), target);
  }
}

function declare(module: Module, node: t.Statement, comment: string | undefined): string {
  const id =
    node.type === "VariableDeclaration" ? node.declarations[0]?.id : "id" in node ? node.id : undefined;
  const isList = node.type === "VariableDeclaration" && node.declarations.length > 1;
  if (id?.type !== "Identifier" || isList) throw unsupported(module, node);
  const known = module.locals.get(id.name);
  const declaration = known && "statements" in known ? known : { name: id.name, module, statements: [] };
  declaration.statements.push({ node: node as t.Declaration, comment });
  module.locals.set(id.name, declaration);
  return id.name;
}

function unsupported({ file }: Module, node: t.Node): Error {
  return new Error(
    `${file}:${node.loc?.start.line}: the API report does not support this ${node.type}. Declare or export each name separately.`,
  );
}
