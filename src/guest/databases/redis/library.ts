/**
 * Loads js-redis-server, which implements the commands. It gets a realm of its own, whose clock and randomness are
 * the host's, and whose promises settle on demand. So the data outlives the host's processes, and each command
 * completes within one synchronous call.
 */
import { readFileSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { FunctionSource } from "../../guest.ts";
import { GuestRealm } from "../../process/realm.ts";
import type { Core, Lua } from "./library-types.ts";
import { correctScript } from "./lua-prologue.ts";

export interface Library {
  readonly core: Core;
  readonly realm: GuestRealm;
  readonly lua: Lua;
  nowMs(): number;
}

/** By file name. */
const sources = new Map<string, FunctionSource>();

export async function loadLibrary(
  directory: string,
  nowMs: () => number,
  random: () => number,
): Promise<Library> {
  const filename = realpathSync(join(directory, "dist/core.js"));
  const parameters = ["module", "require", "Buffer", "AbortController"];
  const source = sources.get(filename) ?? { filename, parameters, body: readFileSync(filename, "utf8") };
  sources.set(filename, source);
  const unused = (): never => {
    throw new Error("js-redis-server does not use Atomics");
  };
  const realm = new GuestRealm({ wallMs: nowMs, random, block: unused, refuse: unused });
  const require = createRequire(filename);
  const module = { exports: {} as Core };
  realm.compile(source)(module, require, Buffer, AbortController);
  const core = module.exports;
  const lua = new core.RedisLuaRuntime(await require("lua-redis-wasm").load({ profile: "redis-8.0" }));
  return { core, realm, nowMs, lua: { eval: (script, ...rest) => lua.eval(correctScript(script), ...rest) } };
}
