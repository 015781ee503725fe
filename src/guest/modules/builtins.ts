/** Node's public modules, as a guest's own code sees them. */
import * as realModuleApi from "node:module";
import type { Guest } from "../guest.ts";
import type { ModuleClass } from "./commonjs.ts";
import { isPublicBuiltin } from "./resolve.ts";
import { findSubstitute } from "./substitutions.ts";

/** Modules that are useless in a simulation. Others, such as `child_process`, refuse only when they are used. */
const refusedModules = new Set(["repl", "sqlite", "test", "test/reporters", "trace_events", "wasi"]);

const refusedFunctions = ["findPackageJSON", "registerHooks", "runMain", "stripTypeScriptTypes"];
const ignoredFunctions = ["_initPaths", "findSourceMap", "flushCompileCache", "getCompileCacheDir"];
const publicModules = realModuleApi.builtinModules.filter(isPublicBuiltin);

/** Hooks run in another thread. Those for TypeScript are not needed, and a program runs without those for tracing. */
function registerHooks(guest: Guest, specifier: string): void {
  if (findSubstitute(specifier, "") !== undefined) return;
  if (!/import-in-the-middle|@opentelemetry\/instrumentation/.test(specifier))
    guest.refuse("module.register");
  guest.host.timeline.note(guest.host.name, "ignores the module hook that would trace ES modules");
}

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
    register: realm.own((specifier: unknown) => registerHooks(guest, String(specifier))),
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
