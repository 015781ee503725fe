import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { fileURLToPath } from "node:url";

/** Set in a host of `quorumlog/simulate`, which has its own loader and refuses hooks. */
const isSimulated = Symbol.for("quorumlog.assertions") in globalThis;

/**
 * Shortens the start of a server, which loads several hundred of this package's modules. They are ES modules that import
 * each other by exact paths, so Node.js need not look for links or for a package.json. Other modules are not affected.
 */
export function loadOwnModulesDirectly(): void {
  if (isSimulated || !import.meta.url.endsWith(".js")) return;
  const dist = new URL("../../", import.meta.url).href;
  const isOwn = (url: string | undefined): boolean => url?.startsWith(dist) === true && url.endsWith(".js");
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier.startsWith(".") && specifier.endsWith(".js") && isOwn(context.parentURL)
        ? { url: new URL(specifier, context.parentURL).href, format: "module", shortCircuit: true }
        : next(specifier, context),
    load: (url, context, next) =>
      isOwn(url)
        ? { format: "module", source: readFileSync(fileURLToPath(url), "utf8"), shortCircuit: true }
        : next(url, context),
  });
}
