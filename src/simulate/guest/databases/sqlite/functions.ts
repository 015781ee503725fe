/** SQL functions that are written in JavaScript. */
import type { Pointer, SqlValue } from "./c-api.ts";
import type { Connection } from "./connection.ts";

export type UserFunction = (...args: unknown[]) => unknown;

export interface Declaration {
  readonly name: string;
  /** -1 accepts any number of arguments. */
  readonly arity: number;
  readonly isDeterministic: boolean;
  readonly isDirectOnly: boolean;
  fromSql(value: SqlValue): unknown;
  toSql(value: unknown): SqlValue;
}

export interface Aggregate {
  /** The first accumulator, or a function that returns it. */
  readonly start: unknown;
  readonly step: UserFunction;
  readonly inverse: UserFunction | undefined;
  readonly result: UserFunction | undefined;
}

const functionFlags = { utf8: 1, deterministic: 0x800, directOnly: 0x8_0000 } as const;

function register(
  connection: Connection,
  kind: "create_function" | "create_window_function",
  declaration: Declaration,
  callbacks: readonly Pointer[],
): void {
  const { engine, pointer } = connection;
  const { name, arity, isDeterministic, isDirectOnly } = declaration;
  const { utf8, deterministic, directOnly } = functionFlags;
  const flags = utf8 | (isDeterministic ? deterministic : 0) | (isDirectOnly ? directOnly : 0);
  engine.withCopy(name, (at) =>
    connection.check(engine.api[kind](pointer, at, arity, flags, 0, ...callbacks)),
  );
}

/** Fails the statement if `call` throws. */
function guarded(connection: Connection, context: Pointer, call: () => unknown): void {
  const { engine } = connection;
  connection.callProgram(call, () =>
    engine.withCopy("", (message) => engine.api.result_error(context, message, 0)),
  );
}

export function defineFunction(connection: Connection, declaration: Declaration, call: UserFunction): void {
  const { engine } = connection;
  const { fromSql, toSql } = declaration;
  const invoke = engine.callback("v(iii)", (context, count, values) =>
    guarded(connection, context, () =>
      engine.pass("result", [context], toSql(call(...engine.values(count, values).map(fromSql)))),
    ),
  );
  register(connection, "create_function", declaration, [invoke, 0, 0]);
}

export function defineAggregate(
  connection: Connection,
  declaration: Declaration,
  aggregate: Aggregate,
): void {
  const { engine } = connection;
  const { start, step, inverse, result = (value) => value } = aggregate;
  /** A group needs no final result if it has failed, or if it is a window, whose results are already known. */
  const groups = new Map<Pointer, { accumulator: unknown; needsResult: boolean }>();
  const groupKey = (context: Pointer): Pointer => engine.api.aggregate_context(context, 1);
  const findGroup = (context: Pointer) => {
    let group = groups.get(groupKey(context));
    if (group !== undefined) return group;
    group = { accumulator: undefined, needsResult: false };
    groups.set(groupKey(context), group);
    return Object.assign(group, {
      accumulator: typeof start === "function" ? start() : start,
      needsResult: true,
    });
  };
  const folding = (fold: UserFunction): Pointer =>
    engine.callback("v(iii)", (context, count, values) =>
      guarded(connection, context, () => {
        const group = findGroup(context);
        const { needsResult } = group;
        group.needsResult = false;
        group.accumulator = fold(group.accumulator, ...engine.values(count, values).map(declaration.fromSql));
        group.needsResult = needsResult;
      }),
    );
  const reporting = (isFinal: boolean): Pointer =>
    engine.callback("v(i)", (context) => {
      guarded(connection, context, () => {
        const group = findGroup(context);
        if (isFinal && !group.needsResult) return;
        group.needsResult = false;
        engine.pass("result", [context], declaration.toSql(result(group.accumulator)));
      });
      if (isFinal) groups.delete(groupKey(context));
    });
  const forWindows = inverse === undefined ? [0, 0] : [reporting(false), folding(inverse)];
  register(connection, "create_window_function", declaration, [
    folding(step),
    reporting(true),
    ...forWindows,
    0,
  ]);
}
