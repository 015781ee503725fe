import type * as Acorn from "acorn";
import type { FunctionSource } from "../guest.ts";
import { realModule } from "../internals.ts";

/**
 * Compilers write `(0, module.sometimes)(…)` or `module.sometimes.call(void 0, …)`. Other objects, such as
 * validators, have unrelated methods of this name.
 */
const callee = /^((sim|assertions|0,.*)\.)?sometimes$|\.sometimes\.call$/;
const cache = new WeakMap<FunctionSource, readonly string[]>();

/** The literal names in a project module's calls of `sometimes`, so that a call that never runs is known too. */
export function declaredNames(source: FunctionSource): readonly string[] {
  let names = cache.get(source);
  if (names === undefined) {
    const isCandidate =
      !/^node:|[\\/]node_modules[\\/]/.test(source.filename) && source.body.includes("sometimes");
    names = isCandidate ? findNames(`(${source.kind ?? "function"} () {${source.body}\n})`) : [];
    cache.set(source, names);
  }
  return names;
}

function findNames(text: string): string[] {
  const pending: unknown[] = [];
  try {
    pending.push(realModule<typeof Acorn>("acorn").parse(text, { ecmaVersion: "latest" }));
  } catch {
    // The engine reports the syntax error. If it accepts the module, the calls that run are still counted.
  }
  const names: string[] = [];
  for (const value of pending) {
    for (const child of Object.values(Object(value)))
      if (typeof child === "object" && child !== null) pending.push(child);
    const node = value as Acorn.AnyNode;
    if (node.type !== "CallExpression" || node.arguments.length < 2) continue;
    if (!callee.test(text.slice(node.callee.start, node.callee.end))) continue;
    const name = node.arguments.at(-1);
    if (name?.type === "Literal" && typeof name.value === "string") names.push(name.value);
  }
  return names;
}
