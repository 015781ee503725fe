import type { FunctionSource, Realm } from "../guest.ts";

const sources = new Map<unknown, FunctionSource>();

/**
 * A copy of a function in a guest's realm, where it can use promises and sees the guest's globals. It must not
 * refer to anything outside its own body.
 */
export function inRealm<Call extends (...args: never[]) => unknown>(realm: Realm, call: Call): Call {
  const source = sources.get(call) ?? {
    filename: import.meta.url,
    parameters: [],
    body: `"use strict"; return ${call}`,
  };
  sources.set(call, source);
  return realm.compile(source)() as Call;
}
