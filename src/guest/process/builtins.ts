/** Node's own JavaScript modules, as the running executable contains them, and our few changes to them. */
import type { FunctionSource, Guest } from "../guest.ts";
import { realBinding, realModule } from "../internals.ts";
import { forwardingWrapper } from "../net/wrapped-socket.ts";
import { patchTls } from "../tls/binding.ts";
import { bufferModule } from "./shared-buffers.ts";

const { natives } = realBinding<{ natives: Record<string, string> }>("builtins");
const sources = new Map<string, FunctionSource>();

export function nodeSource(id: string, parameters: readonly string[]): FunctionSource {
  let source = sources.get(id);
  if (source === undefined) {
    const body = natives[id];
    if (body === undefined) throw new Error(`Node.js ${process.version} has no module ${id}`);
    source = { filename: `node:${id}`, parameters, body };
    sources.set(id, source);
  }
  return source;
}

interface Module {
  exports: Record<string, unknown>;
}

const parameters = ["exports", "require", "module", "process", "internalBinding", "primordials"];

const replacements: Readonly<Record<string, (guest: Guest) => unknown>> = {
  buffer: bufferModule,
  "internal/buffer": () => realModule("internal/buffer"),
};

/** Applied after a module has run. */
const patches: Readonly<Record<string, (module: Module, guest: Guest) => void>> = {
  // Node asks for a second realm only to run regular expressions without side effects.
  vm: ({ exports }, guest) => {
    exports["runInNewContext"] = (code: string) => (code === "this" ? globalThis : guest.refuse("node:vm"));
  },
  tls: ({ exports }, guest) => patchTls(exports, guest),
  "internal/dns/utils": ({ exports }) => (exports["initializeDns"] as () => void)(),
  "internal/js_stream_socket": (module) => {
    module.exports = forwardingWrapper(module.exports as never) as never;
  },
};

/** @returns the function that Node's loader calls to run one of its modules. */
export function compileBuiltin(guest: Guest, id: string): (...args: unknown[]) => unknown {
  const replacement = replacements[id];
  if (replacement !== undefined)
    return (_exports, _require, module) => Object.assign(module as Module, { exports: replacement(guest) });
  const run = guest.realm.compile(nodeSource(id, parameters));
  const patch = patches[id];
  if (patch === undefined) return run;
  return (...args) => {
    run(...args);
    patch(args[2] as Module, guest);
  };
}
