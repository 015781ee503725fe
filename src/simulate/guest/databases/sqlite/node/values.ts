/** How `node:sqlite` converts values and binds parameters. */
import { fitsInt64, type SqlValue, viewBytes } from "../c-api.ts";
import type { Statement } from "../statement.ts";
import { invalidType, invalidValue, nodeError, option, requireState } from "./checks.ts";

export type Settings = Record<
  "readBigInts" | "returnArrays" | "allowBareNamedParameters" | "allowUnknownNamedParameters",
  boolean
>;

const defaultSettings: Settings = {
  readBigInts: false,
  returnArrays: false,
  allowBareNamedParameters: true,
  allowUnknownNamedParameters: false,
};

export function parseSettings(options: unknown, defaults: Settings = defaultSettings): Settings {
  return Object.fromEntries(
    Object.entries(defaults).map(([name, value]) => [name, option(options, name, "boolean") ?? value]),
  ) as Settings;
}

export function withoutPrototype<Fields extends object>(fields: Fields): Fields {
  return Object.setPrototypeOf(fields, null);
}

export function fromSql(value: SqlValue, usesBigInts: boolean): unknown {
  if (typeof value !== "bigint" || usesBigInts) return value;
  if (Number.isSafeInteger(Number(value))) return Number(value);
  throw nodeError(
    "OUT_OF_RANGE",
    `Value is too large to be represented as a JavaScript number: ${value}`,
    RangeError,
  );
}

function toSql(value: unknown): SqlValue | undefined {
  if (value === null || typeof value === "number" || typeof value === "string") return value;
  if (typeof value === "bigint") return fitsInt64(value) ? value : undefined;
  return ArrayBuffer.isView(value) ? viewBytes(value) : undefined;
}

export function resultToSql(value: unknown): SqlValue {
  const converted = typeof value === "boolean" ? undefined : toSql(widen(value));
  if (converted !== undefined) return converted;
  let message = "Returned JavaScript value cannot be converted to a SQLite value";
  if (typeof value === "bigint") message = "BigInt value is too large for SQLite";
  if (value instanceof Promise) message = "Asynchronous user-defined functions are not supported";
  throw Object.assign(nodeError("SQLITE_ERROR", message), { errcode: 1, errstr: "SQL logic error" });
}

/** Converts a boolean, an `ArrayBuffer` or `undefined` to a type that SQLite stores. */
function widen(value: unknown): unknown {
  if (typeof value === "boolean") return BigInt(value);
  return value instanceof ArrayBuffer ? new Uint8Array(value) : (value ?? null);
}

function bindValue(statement: Statement, index: number, value: unknown): void {
  const converted = toSql(widen(value));
  if (ArrayBuffer.isView(converted) && converted.length === 0)
    statement.connection.check(statement.bindEmptyBlob(index));
  else if (converted !== undefined) statement.connection.check(statement.bind(index, converted));
  else if (typeof value === "bigint") throw invalidValue("BigInt value is too large to bind.");
  else throw invalidType(`Provided value cannot be bound to SQLite parameter ${index + 1}.`);
}

const bareNames = new WeakMap<Statement, Map<string, string>>();

/** Like Node.js, this reports a conflict only the first time. */
function indexBareNames(statement: Statement): Map<string, string> {
  const fullNames = new Map<string, string>();
  bareNames.set(statement, fullNames);
  for (const name of statement.parameterNames) {
    if (name === null) continue;
    const bare = name.slice(1);
    requireState(
      !fullNames.has(bare),
      `Cannot create bare named parameter '${bare}' because of conflicting names '${fullNames.get(bare)}' and '${name}'.`,
    );
    fullNames.set(bare, name);
  }
  return fullNames;
}

type Bind = (index: number, value: unknown) => void;

function bindNamed(statement: Statement, values: object, settings: Settings, bind: Bind): void {
  const fullNames = settings.allowBareNamedParameters
    ? (bareNames.get(statement) ?? indexBareNames(statement))
    : undefined;
  for (const [key, value] of Object.entries(values)) {
    const index = statement.parameterNames.indexOf(fullNames?.get(key) ?? key);
    if (index >= 0) bind(index, value);
    else requireState(settings.allowUnknownNamedParameters, `Unknown named parameter '${key}'`);
  }
}

/** As in Node.js, a call that fails leaves the previous values of the parameters that it has not reached. */
export function bindArguments(statement: Statement, args: readonly unknown[], settings: Settings): void {
  const first = widen(args[0]);
  const hasNamed = Object(first) === first && !ArrayBuffer.isView(first);
  const unbound = new Set(statement.parameterNames.keys());
  const bind: Bind = (index, value) => {
    bindValue(statement, index, value);
    unbound.delete(index);
  };
  if (hasNamed) bindNamed(statement, first as object, settings, bind);
  let index = 0;
  for (const value of args.slice(Number(hasNamed))) {
    while (statement.parameterNames[index]?.startsWith("?") === false) index += 1;
    bind(index++, value);
  }
  for (const omitted of unbound) bindValue(statement, omitted, null);
}
