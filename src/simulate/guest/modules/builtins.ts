/** Node's public modules, as a guest's own code sees them. */
import * as realModuleApi from "node:module";
import type { Guest } from "../guest.ts";
import type { ModuleClass } from "./commonjs.ts";
import { skipHooks } from "./hooks.ts";
import { isPublicBuiltin } from "./resolve.ts";

/** Modules that are useless in a simulation. Others, such as `child_process`, refuse only when they are used. */
const refusedModules = new Set(["repl", "test", "test/reporters", "trace_events", "wasi"]);

const refusedFunctions = ["findPackageJSON", "runMain", "stripTypeScriptTypes"];
const ignoredFunctions = ["_initPaths", "findSourceMap", "flushCompileCache", "getCompileCacheDir"];
const publicModules = realModuleApi.builtinModules.filter(isPublicBuiltin);

/** Adds the rest of `node:module` to the class, as far as the running version of Node has it. */
export function completeModuleApi(guest: Guest, Module: ModuleClass, syncExports: () => void): void {
  const { realm } = guest;
  const compileCacheStatus = { FAILED: 0, ENABLED: 1, ALREADY_ENABLED: 2, DISABLED: 3 };
  const members: Record<string, unknown> = {
    Module,
    builtinModules: realm.Array.from(publicModules),
    globalPaths: new realm.Array(),
    constants: realm.adopt({ compileCacheStatus }),
    isBuiltin: realm.own((name: unknown) => typeof name === "string" && isPublicBuiltin(name)),
    syncBuiltinESMExports: realm.own(syncExports),
    enableCompileCache: realm.own(() => realm.adopt({ status: compileCacheStatus.DISABLED })),
    SourceMap: realModuleApi.SourceMap,
    register: realm.own((specifier: unknown) => skipHooks(guest, "module.register", String(specifier))),
    registerHooks: realm.own(() => {
      skipHooks(guest, "module.registerHooks");
      return realm.adopt({ deregister: realm.own(() => undefined) });
    }),
    setSourceMapsSupport: realm.own((isEnabled: boolean) => guest.process.setSourceMapsEnabled(isEnabled)),
    getSourceMapsSupport: realm.own(() =>
      realm.adopt({ enabled: guest.process.sourceMapsEnabled, nodeModules: false, generatedCode: false }),
    ),
  };
  for (const name of refusedFunctions) members[name] = realm.own(() => guest.refuse(`module.${name}`));
  for (const name of ignoredFunctions) members[name] = realm.own(() => undefined);
  for (const [name, value] of Object.entries(members)) {
    if (name in realModuleApi) Object.assign(Module, { [name]: value });
  }
}

/** @param specifier the name of a public module, with or without `node:`. */
export function loadBuiltin(guest: Guest, Module: ModuleClass, specifier: string): unknown {
  const name = specifier.startsWith("node:") ? specifier.slice("node:".length) : specifier;
  if (refusedModules.has(name)) guest.refuse(`node:${name}`);
  return name === "module" ? Module : guest.builtin(name);
}
