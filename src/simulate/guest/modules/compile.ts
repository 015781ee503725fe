import type { FunctionSource, Realm } from "../guest.ts";
import { guestError } from "./errors.ts";

/** Like `realm.compile`, but the message of a syntax error names the file and the line. */
export function compileModule(realm: Realm, source: FunctionSource): (...args: unknown[]) => unknown {
  try {
    return realm.compile(source);
  } catch (error) {
    const { name, message, stack = "" } = error as Error;
    if (name !== "SyntaxError") throw error;
    // Node puts the location in the first line of the stack.
    const location = stack.startsWith(source.filename) ? stack.split("\n", 1)[0] : source.filename;
    throw guestError(realm, name, `${message} (${location})`);
  }
}
