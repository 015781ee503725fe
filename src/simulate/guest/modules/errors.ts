import type { Realm } from "../guest.ts";

/** An error of the guest's realm, with Node's `code` if one is given. */
export function guestError(realm: Realm, type: string, message: string, code?: string): Error {
  const isSpecific = type === "SyntaxError" || type === "TypeError" || type === "RangeError";
  const error = new (isSpecific ? realm.global[type] : realm.Error)(message);
  return code === undefined ? error : Object.assign(error, { code });
}

/** Runs code that knows no guest, such as a resolver or a parser, and throws its errors as the guest's. */
export function translating<Result>(realm: Realm, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    const { name, message, code, url } = error as Error & { code?: string; url?: string };
    throw Object.assign(guestError(realm, name, message, code), url === undefined ? {} : { url });
  }
}
