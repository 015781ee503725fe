/**
 * The whole boundary of a simulated process. A native binding is either shared, because it only computes, or
 * closed: each of its functions is refused by name unless it is simulated here.
 */

import { constants, signals } from "../constants.ts";
import type { GuestFiles } from "../files/binding.ts";
import type { Binding } from "../internals.ts";
import { dnsBinding } from "../net/dns.ts";
import { socketBindings } from "../net/handles.ts";
import { compileBuiltin } from "../process/builtins.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { tlsBinding } from "../tls/binding.ts";
import { cryptoBinding } from "./crypto.ts";
import { httpParserBinding } from "./http-parser.ts";
import { http2Binding } from "./http2.ts";
import { copyOf, ignoring, pick, refusal } from "./parts.ts";
import { errorsBinding, taskQueueBinding, timersBinding } from "./queues.ts";
import { credentialsBinding, osBinding, performanceBinding, processBinding } from "./system.ts";
import { messagingBinding, serdesBinding, utilBinding } from "./values.ts";
import { zlibBinding } from "./zlib.ts";

const shared: ReadonlySet<string> = new Set([
  ...["async_context_frame", "blob", "config", "encoding_binding", "icu", "js_stream"],
  ...["mksnapshot", "options", "permission", "stream_wrap", "string_decoder", "symbols", "types", "url"],
  ...["url_pattern", "uv"],
]);

/** The names by which users know the features of closed bindings. */
const features: Readonly<Record<string, string>> = {
  process_wrap: "node:child_process",
  spawn_sync: "node:child_process",
  udp_wrap: "UDP (node:dgram)",
  fs_event_wrap: "fs.watch",
  worker: "node:worker_threads",
  contextify: "node:vm",
  inspector: "node:inspector",
  webstorage: "Web Storage",
};

export interface BootState {
  readonly files: GuestFiles;
  readonly DOMException: unknown;
  setLoaders(internalBinding: unknown, require: (name: string) => unknown): void;
}

/** @returns the guest's `internalBinding`. Node calls it once for each name. */
export function bindingsOf(guest: GuestProcess, state: BootState): (name: string) => Binding {
  const sockets = socketBindings(guest, state.files.socketFiles);
  const simulated: Readonly<Record<string, () => Binding>> = {
    async_wrap: () => guest.async.binding(guest.callbacks, (run) => guest.loop.guarded(run)),
    block_list: () => pick("block_list", ["BlockList", "SocketAddress"]),
    buffer: () => ({ ...copyOf("buffer"), ...ignoring(["setBufferPrototype"]) }),
    builtins: () => ({
      compileFunction: (id: string) => compileBuiltin(guest, id),
      hasCachedBuiltins: () => true,
      setInternalLoaders: state.setLoaders,
    }),
    cares_wrap: () => dnsBinding(guest),
    constants: () => ({
      fs: constants,
      os: Object.assign(Object.create(null), copyOf("constants")["os"], { signals }),
    }),
    credentials: () => credentialsBinding(guest),
    crypto: () => cryptoBinding(guest),
    diagnostics_channel: () =>
      ignoring([
        "linkNativeChannel",
        "getOrCreateChannelIndex",
        "notifyChannelActive",
        "notifyChannelInactive",
      ]),
    errors: () => errorsBinding(guest),
    fs: () => state.files.fs,
    fs_dir: () => state.files.fs_dir,
    http2: () => http2Binding(guest),
    http_parser: () => httpParserBinding(guest),
    inspector: () => ({
      console: {},
      ...ignoring(["consoleCall", "isEnabled", "setConsoleExtensionInstaller", "registerAsyncHook", "url"]),
    }),
    messaging: () => messagingBinding(guest, state.DOMException),
    module_wrap: () =>
      ignoring(["setImportModuleDynamicallyCallback", "setInitializeImportMetaObjectCallback"]),
    os: () => osBinding(guest),
    performance: () => performanceBinding(guest),
    pipe_wrap: () => sockets.pipe_wrap,
    process_methods: () => processBinding(guest),
    serdes: () => serdesBinding(guest),
    task_queue: () => taskQueueBinding(guest),
    tcp_wrap: () => sockets.tcp_wrap,
    timers: () => timersBinding(guest),
    tls_wrap: () => tlsBinding(guest),
    trace_events: () => ({
      ...ignoring(["trace", "setTraceCategoryStateUpdateHandler", "isTraceCategoryEnabled", "hasAgent"]),
      getCategoryEnabledBuffer: () => new Uint8Array(1),
    }),
    tty_wrap: () => ({ isTTY: () => false }),
    util: () => utilBinding(guest),
    v8: () =>
      ignoring([
        "setFlagsFromString",
        "updateHeapStatisticsBuffer",
        "updateHeapSpaceStatisticsBuffer",
        "updateHeapCodeStatisticsBuffer",
      ]),
    wasm_web_api: () => ignoring(["setImplementation"]),
    worker: () => ({
      isMainThread: true,
      ownsProcessState: true,
      threadId: 0,
      ...ignoring(["getEnvMessagePort"]),
    }),
    zlib: () => zlibBinding(guest),
  };
  return (name) =>
    shared.has(name) ? copyOf(name) : Object.assign(closed(guest, name), simulated[name]?.());
}

/** A binding with the real one's constants, its own copy of each array, and functions that refuse. */
function closed(guest: GuestProcess, name: string): Binding {
  // Node loads this one from a snapshot only.
  if (name === "internal_only_v8") return { queryObjects: () => guest.refuse("v8.queryObjects") };
  const binding: Binding = {};
  for (const [key, value] of Object.entries(copyOf(name))) {
    if (typeof value === "function") binding[key] = refusal(guest, features[name] ?? `${name}.${key}`);
    else if (!ArrayBuffer.isView(value)) binding[key] = value;
    else binding[key] = Reflect.construct(value.constructor, [(value as Uint8Array).length]);
  }
  return binding;
}
