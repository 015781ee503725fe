/** One pass over a syntax tree that finds everything the rewrite needs below the top-level statements. */
import type { AnyNode, Function as FunctionNode, Identifier, Pattern, Program } from "acorn";

/** A use of an imported name. */
export interface Reference {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  readonly shorthand: boolean;
  /** `construct`: it begins the operand of `new`. */
  readonly use: "read" | "write" | "construct";
}

export interface Findings {
  readonly references: readonly Reference[];
  /** Names that a function assigns to, in any scope. Only these can change after the module's evaluation. */
  readonly reassigned: ReadonlySet<string>;
  readonly dynamicImports: readonly AnyNode[];
  readonly importMetas: readonly AnyNode[];
  readonly hasAwait: boolean;
  readonly hasEval: boolean;
}

interface Scope {
  readonly parent: Scope | undefined;
  readonly holdsVars: boolean;
  readonly inFunction: boolean;
  /** The imported names that this scope declares again. */
  shadows?: Set<string>;
}

function block(parent: Scope): Scope {
  return { parent, holdsVars: false, inFunction: parent.inFunction };
}

function functionScope(parent: Scope): Scope {
  return { parent, holdsVars: true, inFunction: true };
}

function isShadowed(name: string, scope: Scope | undefined): boolean {
  return scope !== undefined && (scope.shadows?.has(name) === true || isShadowed(name, scope.parent));
}

/** Calls `target` for each name that a pattern binds or assigns to, and `other` for each expression in it. */
export function walkPattern(
  node: Pattern | null,
  target: (id: Identifier, shorthand: boolean) => void,
  other: (expression: AnyNode) => void = () => {},
  shorthand = false,
): void {
  if (node === null) return;
  if (node.type === "Identifier") target(node, shorthand);
  else if (node.type === "RestElement") walkPattern(node.argument, target, other);
  else if (node.type === "ArrayPattern") for (const item of node.elements) walkPattern(item, target, other);
  else if (node.type === "AssignmentPattern") {
    walkPattern(node.left, target, other, shorthand);
    other(node.right);
  } else if (node.type === "ObjectPattern") {
    for (const item of node.properties) {
      if (item.type === "RestElement") walkPattern(item, target, other);
      else {
        if (item.computed) other(item.key);
        walkPattern(item.value, target, other, item.shorthand);
      }
    }
  } else other(node);
}

class SourceScanner {
  readonly candidates: { readonly reference: Reference; readonly scope: Scope }[] = [];
  readonly reassigned = new Set<string>();
  readonly dynamicImports: AnyNode[] = [];
  readonly importMetas: AnyNode[] = [];
  hasAwait = false;
  hasEval = false;
  readonly #imported: ReadonlySet<string>;
  readonly #constructed = new Set<AnyNode>();

  constructor(imported: ReadonlySet<string>) {
    this.#imported = imported;
  }

  #refer({ name, start, end }: Identifier, scope: Scope, use: Reference["use"], shorthand = false): void {
    if (!this.#imported.has(name)) return;
    this.candidates.push({ reference: { name, start, end, use, shorthand }, scope });
  }

  #declare(pattern: Pattern | null | undefined, scope: Scope, owner = scope): void {
    walkPattern(
      pattern ?? null,
      ({ name }) => {
        if (this.#imported.has(name)) owner.shadows = (owner.shadows ?? new Set<string>()).add(name);
      },
      (expression) => this.visit(expression, scope),
    );
  }

  #assign(pattern: Pattern, scope: Scope): void {
    walkPattern(
      pattern,
      (id, shorthand) => {
        if (scope.inFunction) this.reassigned.add(id.name);
        this.#refer(id, scope, "write", shorthand);
      },
      (expression) => this.visit(expression, scope),
    );
  }

  #function(node: FunctionNode, outer: Scope): void {
    // Default values of parameters do not see the body's variables.
    const parameters = functionScope(outer);
    this.#declare(node.id, parameters);
    for (const parameter of node.params) this.#declare(parameter, parameters);
    this.visit(node.body, functionScope(parameters));
  }

  #children(node: AnyNode, scope: Scope): void {
    for (const child of Object.values(node) as unknown[]) {
      if (typeof child !== "object") continue;
      if (Array.isArray(child)) for (const item of child) this.visit(item, scope);
      else this.visit(child as AnyNode | null, scope);
    }
  }

  visit(node: AnyNode | null | undefined, scope: Scope): void {
    if (node === null || node === undefined) return;
    switch (node.type) {
      case "Identifier":
        if (node.name === "eval") this.hasEval = true;
        return this.#refer(node, scope, this.#constructed.has(node) ? "construct" : "read");
      case "Literal":
      case "TemplateElement":
      case "BreakStatement":
      case "ContinueStatement":
      case "ImportDeclaration":
      case "ExportAllDeclaration":
        return;
      case "MemberExpression":
        if (node.computed) this.visit(node.property, scope);
        return this.visit(node.object, scope);
      case "Property":
        if (node.computed) this.visit(node.key, scope);
        if (node.shorthand) return this.#refer(node.value as Identifier, scope, "read", true);
        return this.visit(node.value, scope);
      case "MethodDefinition":
      case "PropertyDefinition":
        if (node.computed) this.visit(node.key, scope);
        return this.visit(node.value, functionScope(scope));
      case "ExportNamedDeclaration":
        return this.visit(node.declaration, scope);
      case "LabeledStatement":
        return this.visit(node.body, scope);
      case "VariableDeclaration": {
        if (node.kind === "await using" && !scope.inFunction) this.hasAwait = true;
        let owner = scope;
        while (node.kind === "var" && !owner.holdsVars && owner.parent !== undefined) owner = owner.parent;
        for (const { id, init } of node.declarations) {
          this.#declare(id, scope, owner);
          this.visit(init, scope);
        }
        return;
      }
      case "FunctionDeclaration":
        this.#declare(node.id, scope);
        return this.#function(node, scope);
      case "FunctionExpression":
      case "ArrowFunctionExpression":
        return this.#function(node, scope);
      case "ClassDeclaration":
      case "ClassExpression": {
        const inner = block(scope);
        this.#declare(node.id, node.type === "ClassDeclaration" ? scope : inner);
        this.visit(node.superClass, inner);
        return this.visit(node.body, inner);
      }
      case "StaticBlock":
        return this.#children(node, functionScope(scope));
      case "BlockStatement":
      case "ForStatement":
        return this.#children(node, block(scope));
      case "ForInStatement":
      case "ForOfStatement": {
        if (node.type === "ForOfStatement" && node.await && !scope.inFunction) this.hasAwait = true;
        const inner = block(scope);
        if (node.left.type === "VariableDeclaration") this.visit(node.left, inner);
        else this.#assign(node.left, inner);
        this.visit(node.right, inner);
        return this.visit(node.body, inner);
      }
      case "SwitchStatement": {
        this.visit(node.discriminant, scope);
        const inner = block(scope);
        for (const branch of node.cases) this.visit(branch, inner);
        return;
      }
      case "CatchClause": {
        const inner = block(scope);
        this.#declare(node.param, inner);
        return this.visit(node.body, inner);
      }
      case "AssignmentExpression":
        this.#assign(node.left, scope);
        return this.visit(node.right, scope);
      case "UpdateExpression":
        return this.#assign(node.argument as Pattern, scope);
      case "NewExpression": {
        let head: AnyNode = node.callee;
        while (head.type === "MemberExpression" || head.type === "TaggedTemplateExpression") {
          head = head.type === "MemberExpression" ? head.object : head.tag;
        }
        this.#constructed.add(head);
        break;
      }
      case "AwaitExpression":
        if (!scope.inFunction) this.hasAwait = true;
        break;
      case "ImportExpression":
        this.dynamicImports.push(node);
        break;
      case "MetaProperty":
        if (node.meta.name === "import") this.importMetas.push(node);
        return;
      default:
    }
    this.#children(node, scope);
  }
}

/** @param imported the local names of the module's imports. */
export function scan(program: Program, imported: ReadonlySet<string>): Findings {
  const scanner = new SourceScanner(imported);
  scanner.visit(program, { parent: undefined, holdsVars: true, inFunction: false });
  const { candidates, reassigned, dynamicImports, importMetas, hasAwait, hasEval } = scanner;
  // Declarations are hoisted, so a reference can be resolved only after the whole pass.
  const references = candidates
    .filter(({ reference, scope }) => !isShadowed(reference.name, scope))
    .map(({ reference }) => reference);
  return { references, reassigned, dynamicImports, importMetas, hasAwait, hasEval };
}
