import { LogError } from "../../../core/base/errors.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import { queryBytesMax } from "../../../core/commitlog/limits.ts";
import { isProgramName, programNameRule } from "../../../core/commitlog/program-name.ts";
import type { ProgramQuery } from "../../../core/commitlog/protocol.ts";
import { jsonText, NotJson } from "../../../core/program/json-value.ts";
import { shown } from "../common/client-input.ts";

/** @throws LogError bad-configuration, entry-too-large. */
export function checkedQuery(value: unknown, program: string | undefined): ProgramQuery {
  if (program !== undefined && !isProgramName(program))
    throw new LogError("bad-configuration", `program must be ${programNameRule}`);
  const input = new TextEncoder().encode(queryText(value));
  if (input.length <= queryBytesMax) return { program: program ?? "", input };
  throw new LogError("entry-too-large", `the query has ${input.length} bytes; allowed: ${queryBytesMax}`);
}

/** @throws LogError bad-configuration. */
export function checkedWait(waitMs: number): Micros {
  if (typeof waitMs === "number" && waitMs >= 0) return Math.ceil(waitMs * millisecond);
  throw new LogError("bad-configuration", `waitMs is ${shown(waitMs)}; it must be 0 or more`);
}

function queryText(value: unknown): string {
  const rule = "a query must be a JSON value";
  // The `toJSON` of a Buffer would hide the mistake of passing encoded JSON.
  if (value instanceof Uint8Array) throw new LogError("bad-configuration", rule);
  try {
    return jsonText(value);
  } catch (cause) {
    const why = cause instanceof NotJson ? cause.describe("query") : String(cause);
    throw new LogError("bad-configuration", `${rule}: ${why}`, { cause });
  }
}
