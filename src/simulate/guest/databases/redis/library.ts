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
import { createLua } from "./lua.ts";

export interface Library {
  readonly core: Core;
  readonly realm: GuestRealm;
  readonly lua: Lua;
  nowMs(): number;
}

/** By file name. */
const sources = new Map<string, FunctionSource>();

interface HostSources {
  nowMs(): number;
  random(): number;
}

/** By the index of the host. With a new realm for each run, Node.js 26 keeps the finished runs in memory. */
const slots: { readonly realm: GuestRealm; host: HostSources }[] = [];

function unused(): never {
  throw new Error("js-redis-server does not use Atomics");
}

function claimRealm(hostIndex: number, host: HostSources): GuestRealm {
  const slot: (typeof slots)[number] = slots[hostIndex] ?? {
    host,
    realm: new GuestRealm({
      wallMs: () => slot.host.nowMs(),
      random: () => slot.host.random(),
      block: unused,
      refuse: unused,
    }),
  };
  slots[hostIndex] = slot;
  // These belong to the previous run.
  slot.realm.runMicrotasks();
  slot.host = host;
  return slot.realm;
}

/** Evaluates the package again, so none of its state passes from one run to the next. */
export async function loadLibrary(
  directory: string,
  hostIndex: number,
  nowMs: () => number,
  random: () => number,
): Promise<Library> {
  const filename = realpathSync(join(directory, "dist/core.js"));
  const parameters = ["module", "require", "Buffer", "AbortController"];
  const source = sources.getOrInsertComputed(filename, () => ({
    filename,
    parameters,
    body: readFileSync(filename, "utf8"),
  }));
  const realm = claimRealm(hostIndex, { nowMs, random });
  const require = createRequire(filename);
  const module = { exports: {} as Core };
  realm.compile(source)(module, require, Buffer, AbortController);
  const core = module.exports;
  const lua = createLua(core, await require("lua-redis-wasm").load({ profile: "redis-8.0" }), random);
  return { core, realm, nowMs, lua };
}
