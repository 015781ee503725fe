import type { Guest } from "../guest.ts";
import { errno, realBinding } from "../internals.ts";

/** A system call failed. Not an `Error`: programs provoke these often, and a stack trace is costly. */
export class Errno {
  readonly code: string;

  constructor(code: string) {
    this.code = code;
  }
}

/** @param code such as `ENOENT`. */
export function fail(code: string): never {
  throw new Errno(code);
}

/** Returns what `call` returns, or the way in which it failed. */
export function attempt<Value>(call: () => Value): Value | Errno {
  try {
    return call();
  } catch (error) {
    if (error instanceof Errno) return error;
    throw error;
  }
}

/** What an error message says about the call that failed. */
export interface CallName {
  readonly syscall: string;
  readonly path?: string;
  readonly dest?: string;
}

const descriptions = realBinding<{ getErrorMap(): Map<number, [string, string]> }>("uv").getErrorMap();

/** The error that Node's native code creates, in the guest's realm. */
export function systemError(guest: Guest, code: string, { syscall, path, dest }: CallName): Error {
  const number = errno(code);
  let message = `${code}: ${descriptions.get(number)?.[1]}, ${syscall}`;
  if (path !== undefined) message += ` '${path}'`;
  if (dest !== undefined) message += ` -> '${dest}'`;
  return Object.assign(
    new guest.realm.Error(message),
    { errno: number, code, syscall },
    path === undefined ? {} : { path },
    dest === undefined ? {} : { dest },
  );
}
