/**
 * Compares a released type with the current one. Assignability alone would miss a removed optional member and a
 * narrowed parameter of a method, and would reject a new error code.
 */
import type { ModifiersBase, ParameterDeclaration } from "typescript/ast";
import {
  type Checker,
  ModifierFlags,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
  type Symbol as TypeSymbol,
} from "typescript/sync";

/** Programs supply an input, so it may only widen. They receive an output, so it may only narrow. */
export type Direction = "input" | "output";

interface Pair<T = Type> {
  readonly old: T;
  readonly now: T;
}

const opposite = { input: "output", output: "input" } as const;
/** `NoTruncation | InTypeAlias` of the compiler's `TypeFormatFlags`, which it does not export. */
const expandedFormat = 1 | (1 << 23);

export class Comparison {
  /** Such as `LogClient.trim: removed`. */
  readonly breaks: Set<string> = new Set();
  private readonly checker: Checker;
  private readonly isReport: (file: string) => boolean;
  private readonly visited = new Set<string>();

  /** @param isReport distinguishes the two reports from the declarations of Node.js and other packages. */
  constructor(checker: Checker, isReport: (file: string) => boolean) {
    this.checker = checker;
    this.isReport = isReport;
  }

  /**
   * @param direction undefined for an exported type. It then counts as an output, unless an earlier comparison has
   * found how it is used.
   */
  types({ old, now }: Pair, at: string, direction?: Direction): void {
    if (old.id === now.id) return;
    if (old.isTypeParameter() || now.isTypeParameter()) {
      const bounds = { old: this.bound(old), now: this.bound(now) };
      return this.types(bounds, at, old.isTypeParameter() && now.isTypeParameter() ? "input" : direction);
    }
    const isInput = direction === "input";
    if (isInput ? now.flags & TypeFlags.AnyOrUnknown : old.flags & (TypeFlags.AnyOrUnknown | TypeFlags.Void))
      return;
    const [olds, nows] = [variants(old), variants(now)];
    const matched = new Set<Type>();
    for (const variant of olds) {
      const match = isObject(variant) ? this.counterpart(variant, olds, nows) : undefined;
      if (match !== undefined) {
        matched.add(match);
        this.objects({ old: variant, now: match }, at, direction);
      } else if ((isInput || variant.isLiteralType() || isObject(variant)) && !this.fits(variant, nows))
        this.breaks.add(`${at}: no longer ${isInput ? "accepts" : "includes"} ${this.text(variant)}`);
    }
    if (isInput) return;
    // An enumeration, such as the error codes or the kinds of event, may gain a case.
    const isNewCase = (type: Type): boolean =>
      type.isStringLiteralType()
        ? olds.some((variant) => variant.isStringLiteralType())
        : isObject(type) && olds.filter(isObject).length > 1;
    for (const variant of nows)
      if (!matched.has(variant) && !isNewCase(variant) && !this.fits(variant, olds))
        this.breaks.add(`${at}: may now be ${this.text(variant)}`);
  }

  private objects(pair: Pair, at: string, given: Direction | undefined): void {
    const { old, now } = pair;
    if (old.id === now.id) return;
    if (this.isForeign(old) || this.isForeign(now)) return this.foreign(pair, at, given ?? "output");
    // Even an instance that a program passes in was created by our constructor.
    const isClass = ((old.getSymbol()?.flags ?? 0) & SymbolFlags.Class) !== 0;
    const direction = isClass ? "output" : (given ?? "output");
    const named = typeName(old);
    // The names stand for every instantiation of a generic type.
    const names = this.isOurs(named) ? `names ${named?.id} ${typeName(now)?.id}` : `${old.id} ${now.id}`;
    const key = `${old.id} ${now.id} ${direction}`;
    if (this.visited.has(given === undefined ? names : key)) return;
    this.visited.add(key).add(names);

    const owner = this.isOurs(named) ? (named?.name ?? at) : at;
    this.members(pair, owner, direction);
    for (const kind of [SignatureKind.Call, SignatureKind.Construct])
      this.overloads(pair, kind, owner, direction);
    const indexes = this.checker.getIndexInfosOfType(now);
    for (const { keyType, valueType } of this.checker.getIndexInfosOfType(old)) {
      const index = indexes.find((info) => this.fits(keyType, [info.keyType]));
      if (index === undefined) this.breaks.add(`${owner}[key]: removed`);
      else this.types({ old: valueType, now: index.valueType }, `${owner}[key]`, direction);
    }
  }

  private members(pair: Pair, owner: string, direction: Direction): void {
    const [olds, nows] = [this.properties(pair.old), this.properties(pair.now)];
    const isInput = direction === "input";
    for (const [name, old] of olds) {
      const [now, at] = [nows.get(name), `${owner}.${name}`];
      if (now === undefined) {
        this.breaks.add(`${at}: removed`);
        continue;
      }
      if (isOptional(old) !== isOptional(now) && isOptional(old) === isInput) {
        this.breaks.add(`${at}: now ${isInput ? "required" : "optional"}`);
        continue;
      }
      const [before, after] = [this.modifiers(old), this.modifiers(now)];
      for (const modifier of ["Abstract", "Protected"] as const)
        if (after & ~before & ModifierFlags[modifier])
          this.breaks.add(`${at}: now ${modifier.toLowerCase()}`);
      const types = { old: this.typeOf(old), now: this.typeOf(now) };
      this.types(types, at, before & ModifierFlags.Abstract ? "input" : direction);
    }
    for (const [name, now] of nows)
      if (!olds.has(name) && !isOptional(now) && (isInput || this.modifiers(now) & ModifierFlags.Abstract))
        this.breaks.add(`${owner}.${name}: new and required`);
  }

  /** Overloads are paired in order, so a new one must follow those that were released. */
  private overloads({ old, now }: Pair, kind: SignatureKind, at: string, direction: Direction): void {
    const nows = this.checker.getSignaturesOfType(now, kind);
    for (const [index, signature] of this.checker.getSignaturesOfType(old, kind).entries()) {
      const current = nows[index];
      if (current === undefined) this.breaks.add(`${at}: signature ${index + 1} removed`);
      else this.signatures({ old: signature, now: current }, at, direction);
    }
  }

  private signatures({ old, now }: Pair<Signature>, at: string, direction: Direction): void {
    const [olds, nows] = [old.getParameters(), now.getParameters()];
    if (direction === "output" && requiredCount(nows) > requiredCount(olds))
      this.breaks.add(`${at}(): requires more arguments`);
    for (const [index, parameter] of olds.entries()) {
      const [current, where] = [nows[index], `${at}(${parameter.name})`];
      if (current === undefined) this.breaks.add(`${where}: removed`);
      else this.types({ old: this.typeOf(parameter), now: this.typeOf(current) }, where, opposite[direction]);
    }
    const result = (signature: Signature): Type => this.checker.getReturnTypeOfSignature(signature) as Type;
    this.types({ old: result(old), now: result(now) }, `${at}()`, direction);
  }

  /** Of a container such as an array or a promise, it compares the contents. */
  private foreign({ old, now }: Pair, at: string, direction: Direction): void {
    const [from, to] = direction === "input" ? [old, now] : [now, old];
    const [source, target] = [from.getSymbol()?.name, to.getSymbol()?.name];
    if (
      old.isTypeReference() &&
      now.isTypeReference() &&
      (source === target || `Readonly${source}` === target)
    ) {
      const [olds, nows] = [this.checker.getTypeArguments(old), this.checker.getTypeArguments(now)];
      if (olds.length === nows.length) {
        for (const [index, type] of olds.entries())
          this.types({ old: type, now: nows[index] as Type }, at, direction);
        return;
      }
    }
    if (!this.checker.isTypeAssignableTo(from, to))
      this.breaks.add(`${at}: changed from ${this.text(old)} to ${this.text(now)}`);
  }

  /** The current variant of a union that has the same tags as an old one, and the most members in common. */
  private counterpart(old: Type, olds: readonly Type[], nows: readonly Type[]): Type | undefined {
    const candidates = nows.filter(isObject);
    if (candidates.length === 1 && olds.filter(isObject).length === 1) return candidates[0];
    const properties = this.properties(old);
    const similarity = (now: Type): number => {
      const others = this.properties(now);
      let shared = now.getSymbol()?.name === old.getSymbol()?.name ? 1 : 0;
      for (const [name, property] of properties) {
        const other = others.get(name);
        if (other === undefined) continue;
        const [tag, otherTag] = [this.typeOf(property), this.typeOf(other)];
        if (tag.isLiteralType() && otherTag.isLiteralType() && tag.value !== otherTag.value) return 0;
        shared += 1;
      }
      return shared / (1 + properties.size + others.size);
    };
    const scores = candidates.map(similarity);
    const best = Math.max(0, ...scores);
    return best > 0 ? candidates[scores.indexOf(best)] : undefined;
  }

  /** Each report declares its own brands and type parameters, so those are equal if their text is. */
  private fits(type: Type, targets: readonly Type[]): boolean {
    return (
      targets.some(({ id }) => id === type.id) ||
      targets.some(
        (target) =>
          this.checker.isTypeAssignableTo(type, target) ||
          (!isObject(type) && target.flags === type.flags && this.text(target) === this.text(type)),
      )
    );
  }

  private isForeign(type: Type): boolean {
    const isNamed = type.isTypeReference() || type.isClassOrInterface();
    return isNamed && !this.isOurs(type.getSymbol());
  }

  private isOurs(symbol: TypeSymbol | undefined): boolean {
    return symbol?.declarations.some(({ path }) => this.isReport(path)) ?? false;
  }

  /** The compiler names a member `__@asyncDispose@12` if its key is a symbol. */
  private readonly properties = memoized(
    (type: Type) =>
      new Map(
        this.checker
          .getPropertiesOfType(type)
          .filter(({ flags }) => !(flags & SymbolFlags.Prototype))
          .map((symbol) => [symbol.name.replace(/^__@(.*)@\d+$/, "[$1]"), symbol]),
      ),
  );
  private readonly typeOf = memoized((symbol: TypeSymbol) => this.checker.getTypeOfSymbol(symbol) as Type);

  private modifiers(symbol: TypeSymbol): ModifierFlags {
    const node = this.isOurs(symbol) ? symbol.declarations[0]?.resolve() : undefined;
    return (node as ModifiersBase | undefined)?.modifierFlags ?? ModifierFlags.None;
  }

  private bound(type: Type): Type {
    if (!type.isTypeParameter()) return type;
    return this.checker.getConstraintOfTypeParameter(type) ?? this.checker.getUnknownType();
  }

  private text(type: Type): string {
    return this.checker.typeToString(type, undefined, expandedFormat);
  }
}

const variants = (type: Type): readonly Type[] => (type.isUnionType() ? type.getTypes() : [type]);
const isOptional = ({ flags }: TypeSymbol): boolean => (flags & SymbolFlags.Optional) !== 0;

function typeName(type: Type): TypeSymbol | undefined {
  return type.isTypeReference() || type.isClassOrInterface() ? type.getSymbol() : type.getAliasSymbol();
}

/** False for a branded number or string. */
function isObject(type: Type): boolean {
  return type.isIntersectionType() ? type.getTypes().every(isObject) : type.isObjectType();
}

function requiredCount(parameters: readonly TypeSymbol[]): number {
  const nodes = parameters.map(
    ({ valueDeclaration }) => valueDeclaration?.resolve() as ParameterDeclaration | undefined,
  );
  return nodes.filter((node) => !node?.questionToken && !node?.dotDotDotToken).length;
}

/** Every question to the checker is a round trip to the compiler's process. */
function memoized<Key extends { readonly id: number }, Value>(
  compute: (key: Key) => Value,
): (key: Key) => Value {
  const values = new Map<number, Value>();
  return (key) => {
    const value = values.get(key.id) ?? compute(key);
    values.set(key.id, value);
    return value;
  };
}
