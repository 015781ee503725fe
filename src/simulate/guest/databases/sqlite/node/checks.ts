/** The errors of `node:sqlite`, and its checks of arguments. */
import { fileURLToPath } from "node:url";
import type { Engine } from "../engine.ts";

interface Types {
  boolean: boolean;
  string: string;
  integer: number;
  object: Readonly<Record<string, unknown>>;
  function: (...args: unknown[]) => unknown;
  Uint8Array: Uint8Array;
}

export function nodeError(
  code: string,
  message: string,
  Class: new (message: string) => Error = Error,
): Error {
  return Object.assign(new Class(message), { code: `ERR_${code}` });
}

export function invalidType(message: string): Error {
  return nodeError("INVALID_ARG_TYPE", message, TypeError);
}

export function invalidValue(message: string): Error {
  return nodeError("INVALID_ARG_VALUE", message, TypeError);
}

export function requireState(condition: unknown, message: string): asserts condition {
  if (!condition) throw nodeError("INVALID_STATE", message);
}

export function sqliteError(message: string, errcode: number, engine: Engine): Error {
  return Object.assign(nodeError("SQLITE_ERROR", message), {
    errcode,
    errstr: engine.text(engine.api.errstr(errcode)),
  });
}

function hasType(value: unknown, type: keyof Types): boolean {
  if (type === "integer") return typeof value === "number" && value === (value | 0);
  if (type === "Uint8Array") return value instanceof Uint8Array;
  return type === "object" ? Object(value) === value : typeof value === type;
}

export function argument<Type extends keyof Types>(name: string, value: unknown, type: Type): Types[Type] {
  if (hasType(value, type)) return value as Types[Type];
  throw invalidType(`The "${name}" argument must be ${/^[io]/.test(type) ? "an" : "a"} ${type}.`);
}

export function option<Type extends keyof Types>(
  options: unknown,
  name: string,
  type: Type,
): Types[Type] | undefined {
  const value = argument("options", options, "object")[name];
  return value === undefined ? undefined : argument(`options.${name}`, value, type);
}

export function pathArgument(name: string, value: unknown): string {
  if (value instanceof URL) {
    if (value.protocol !== "file:")
      throw nodeError("INVALID_URL_SCHEME", "The URL must be of scheme file:", TypeError);
    return value.search === "" ? fileURLToPath(value) : value.href;
  }
  const path = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  if (typeof path === "string" && !path.includes("\0")) return path;
  throw invalidType(`The "${name}" argument must be a string, Uint8Array, or URL without null bytes.`);
}

/** Adds `Symbol.dispose`, which closes an object unless it is closed already. */
export function makeDisposable(prototype: { close(): void }): void {
  function dispose(this: typeof prototype): void {
    try {
      this.close();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ERR_INVALID_STATE") throw error;
    }
  }
  Reflect.set(prototype, Symbol.dispose, dispose);
}
