/** Node's own JavaScript modules, as the running executable contains them, and our few changes to them. */

import type { KeyObject } from "node:crypto";
import { exportEncrypted, type KeyEncryption } from "../crypto/encrypted-key.ts";
import type { FunctionSource, Guest } from "../guest.ts";
import { nodeSources, realModule } from "../internals.ts";
import { forwardingWrapper } from "../net/wrapped-socket.ts";
import { patchTls } from "../tls/binding.ts";
import { bufferModule } from "./shared-buffers.ts";

/** A process uses few of Node's hundreds of error classes, so each is created on first use. */
const lazyErrorClasses = `"use strict";
  const defineError = E;
  E = (code, message, ...bases) => {
    messages.set(code, message);
    const get = () => (delete codes[code], defineError(code, message, ...bases), codes[code]);
    primordials.ObjectDefineProperty(codes, code, { __proto__: null, get, configurable: true, enumerable: true });
  };`.replaceAll("\n", "");
const definesErrors = /^function E\(sym, val,.*?messages\.set\(sym, val\).*?codes\[sym\] =/ms;

const sources = new Map<string, FunctionSource>();

export function nodeSource(id: string, parameters: readonly string[]): FunctionSource {
  let source = sources.get(id);
  if (source === undefined) {
    const body = nodeSources[id];
    if (body === undefined) throw new Error(`Node.js ${process.version} has no module ${id}`);
    const prologue = id === "internal/errors" && definesErrors.test(body) ? lazyErrorClasses : "";
    source = { filename: `node:${id}`, parameters, prologue, body };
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

/** The parser creates the list in the outer realm. It is copied by guest code, which the engine can inline. */
const copyRawHeaders: FunctionSource = {
  filename: import.meta.url,
  parameters: ["IncomingMessage"],
  body: `"use strict";
    const { prototype } = IncomingMessage;
    const add = prototype._addHeaderLines;
    prototype._addHeaderLines = function (headers, count) {
      const copy = new Array(headers?.length ?? 0);
      for (let at = 0; at < copy.length; at++) copy[at] = headers[at];
      add.call(this, copy, count);
    };`,
};

/** Applied after a module has run. */
const patches: Readonly<Record<string, (module: Module, guest: Guest) => void>> = {
  // Node asks for a second realm only to run regular expressions without side effects.
  vm: ({ exports }, guest) => {
    const run = exports["runInNewContext"] as (...args: unknown[]) => unknown;
    exports["runInNewContext"] = guest.realm.own(
      (code: unknown, sandbox: unknown, options?: { contextName?: string }) =>
        code === "this" && options?.contextName === "internal" ? globalThis : run(code, sandbox, options),
    );
  },
  "internal/crypto/keys": ({ exports }, guest) => {
    const { prototype } = exports["PrivateKeyObject"] as () => void;
    const { export: exportKey } = prototype;
    prototype.export = function (this: KeyObject, options: KeyEncryption) {
      // This also checks the options.
      const exported = exportKey.call(this, options);
      return options.cipher && options.format !== "jwk" ? exportEncrypted(guest, this, options) : exported;
    };
  },
  "internal/options": ({ exports }, guest) => {
    const realValue = exports["getOptionValue"] as (name: string) => unknown;
    exports["getOptionValue"] = (name: string) => guest.options.get(name) ?? realValue(name);
  },
  "internal/timers": ({ exports }, guest) => {
    const { interceptor, name: host } = guest.host;
    const insert = exports["insert"] as (...args: unknown[]) => void;
    if (interceptor === undefined) return;
    exports["insert"] = (timer: { readonly _destroyed: boolean }, delayMs: number, start: unknown) => {
      interceptor.timerStarted({ host, delayMs, isPending: () => guest.alive && !timer._destroyed });
      insert(timer, delayMs, start);
    };
  },
  _http_incoming: ({ exports }, { realm }) => void realm.compile(copyRawHeaders)(exports["IncomingMessage"]),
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
