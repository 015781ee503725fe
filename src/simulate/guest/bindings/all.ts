/**
 * The whole boundary of a simulated process. A native binding is either shared, because it only computes, or
 * closed: each of its functions is refused by name unless it is simulated here.
 */

import { constants, signals } from "../constants.ts";
import type { GuestFiles } from "../files/binding.ts";
import type { Binding } from "../internals.ts";
import { Memo } from "../modules/memo.ts";
import { dnsBinding } from "../net/dns.ts";
import { socketBindings } from "../net/handles.ts";
import { compileBuiltin } from "../process/builtins.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { tlsBinding } from "../tls/binding.ts";
import { processWrapBinding, spawnSyncBinding } from "./child-process.ts";
import { cryptoBinding } from "./crypto.ts";
import { httpParserBinding } from "./http-parser.ts";
import { http2Binding } from "./http2.ts";
import { v8Binding } from "./memory.ts";
import { messagingBinding } from "./messaging.ts";
import { adopting, copyOf, ignoring, pick, refusal } from "./parts.ts";
import { errorsBinding, taskQueueBinding, timersBinding } from "./queues.ts";
import { reportBinding } from "./report.ts";
import { credentialsBinding, osBinding, performanceBinding, processBinding } from "./system.ts";
import { blobBinding, serdesBinding, utilBinding } from "./values.ts";
import { contextifyBinding } from "./vm.ts";
import { zlibBinding } from "./zlib.ts";

const shared: ReadonlySet<string> = new Set([
  ...["async_context_frame", "config", "encoding_binding", "icu", "js_stream"],
  ...["mksnapshot", "options", "stream_wrap", "string_decoder", "symbols", "types", "url"],
  ...["url_pattern"],
]);

/** The names by which users know the features of closed bindings. */
const features: Readonly<Record<string, string>> = {
  udp_wrap: "UDP (node:dgram)",
  worker: "node:worker_threads",
  inspector: "node:inspector",
  webstorage: "Web Storage",
};

const realMembers = new Memo<[key: string, value: unknown][]>(200);

export interface BootState {
  readonly files: GuestFiles;
  /** `DOMException` and its subclasses. */
  readonly exceptions: Binding;
  setLoaders(internalBinding: unknown, require: (name: string) => unknown): void;
}

/** @returns the guest's `internalBinding`. Node calls it once for each name. */
export function bindingsOf(guest: GuestProcess, state: BootState): (name: string) => Binding {
  const sockets = socketBindings(guest, state.files.socketFiles);
  const simulated: Readonly<Record<string, () => Binding>> = {
    async_wrap: () => guest.async.binding(guest.callbacks, (run) => guest.loop.guarded(run)),
    blob: () => blobBinding(guest),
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
    contextify: () => contextifyBinding(guest),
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
    fs_event_wrap: state.files.fsEvents,
    http2: () => http2Binding(guest),
    http_parser: () => httpParserBinding(guest),
    inspector: () => ({
      console: {},
      ...ignoring(["consoleCall", "isEnabled", "setConsoleExtensionInstaller", "registerAsyncHook", "url"]),
    }),
    messaging: () => messagingBinding(guest, state.exceptions),
    module_wrap: () =>
      ignoring(["setImportModuleDynamicallyCallback", "setInitializeImportMetaObjectCallback"]),
    os: () => osBinding(guest),
    performance: () => performanceBinding(guest),
    permission: () => pick("permission", ["has"]),
    pipe_wrap: () => sockets.pipe_wrap,
    process_methods: () => processBinding(guest),
    process_wrap: () => processWrapBinding(guest),
    report: () => reportBinding(guest),
    sea: () => ({ isSea: () => false }),
    serdes: () => serdesBinding(guest),
    spawn_sync: () => spawnSyncBinding(guest),
    task_queue: () => taskQueueBinding(guest),
    tcp_wrap: () => sockets.tcp_wrap,
    timers: () => timersBinding(guest),
    tls_wrap: () => tlsBinding(guest),
    trace_events: () => ({
      ...ignoring(["trace", "setTraceCategoryStateUpdateHandler", "isTraceCategoryEnabled", "hasAgent"]),
      getCategoryEnabledBuffer: () => new Uint8Array(1),
    }),
    tty_wrap: () => ({ isTTY: () => false }),
    udp_wrap: () => ({ UDP: unusedSocketClass(guest) }),
    util: () => utilBinding(guest),
    uv: () => ({ ...copyOf("uv"), ...adopting(guest, "uv", ["getErrorMap"]) }),
    v8: () => v8Binding(guest),
    wasm_web_api: () => ignoring(["setImplementation"]),
    worker: () => ({
      isMainThread: true,
      ownsProcessState: true,
      threadId: 0,
      ...ignoring(["getEnvMessagePort"]),
    }),
    zlib: () => zlibBinding(guest),
  };
  return (name) => (shared.has(name) ? copyOf(name) : closed(guest, name, simulated[name]?.()));
}

/** Metrics clients create a UDP socket even if they have nothing to send, so only its use is refused. */
function unusedSocketClass(guest: GuestProcess): unknown {
  class UDP {}
  const { prototype } = copyOf("udp_wrap")["UDP"] as typeof UDP;
  for (const name of Object.keys(prototype))
    Reflect.set(UDP.prototype, name, refusal(guest, `${features["udp_wrap"]}`));
  Object.assign(UDP.prototype, ignoring(["ref", "unref", "close"]), { getAsyncId: () => 0 });
  return UDP;
}

/** Completes a binding with the real one's constants, its own copy of each array, and functions that refuse. */
function closed(guest: GuestProcess, name: string, simulated: Binding = {}): Binding {
  // Node loads this one from a snapshot only.
  if (name === "internal_only_v8") return { queryObjects: () => guest.refuse("v8.queryObjects") };
  const binding: Binding = Object.assign(Object.create(null), simulated);
  for (const [key, value] of realMembers.get(name, () => Object.entries(copyOf(name)))) {
    if (key in binding) continue;
    if (typeof value === "function") binding[key] = refusal(guest, features[name] ?? `${name}.${key}`);
    else if (!ArrayBuffer.isView(value)) binding[key] = value;
    else binding[key] = Reflect.construct(value.constructor, [(value as Uint8Array).length]);
  }
  return binding;
}
