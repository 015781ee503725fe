import { LogError } from "../../core/base/errors.ts";
import { queryBytesMax } from "../../core/commitlog/limits.ts";
import { isProgramName, programNameRule } from "../../core/commitlog/program-name.ts";
import type { ProgramQuery } from "../../core/commitlog/protocol.ts";

/** @throws LogError bad-configuration, entry-too-large. */
export function checkedQuery(value: unknown, program: string | undefined): ProgramQuery {
  if (program !== undefined && !isProgramName(program))
    throw new LogError("bad-configuration", `program must be ${programNameRule}`);
  let json: string | undefined;
  try {
    if (!(value instanceof Uint8Array)) json = JSON.stringify(value);
  } catch {
    // Reported below.
  }
  if (json === undefined) throw new LogError("bad-configuration", "a query must be a JSON value");
  const input = new TextEncoder().encode(json);
  if (input.length <= queryBytesMax) return { program: program ?? "", input };
  throw new LogError("entry-too-large", `the query has ${input.length} bytes; allowed: ${queryBytesMax}`);
}
