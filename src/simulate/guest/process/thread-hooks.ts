/** The engine has only one of each of these hooks per thread. They are routed to the guest that is concerned. */
import { terminated } from "../guest.ts";
import { realBinding, realModule } from "../internals.ts";

type Callback = (...args: unknown[]) => unknown;

/** The callbacks that a guest's copy of Node has registered. */
export interface ThreadCallbacks {
  uncaught?: (error: unknown) => void;
  rejection?: Callback;
  prepareStackTrace?: Callback;
  promiseHooks?: readonly (Callback | undefined)[];
  mapFrame?: (frame: NodeJS.CallSite) => NodeJS.CallSite;
  /** Creates the empty object that a clone or a transfer fills. */
  createCloned?: (className: string) => object;
  importFrom?: (referrer: string, specifier: string, attributes: Record<string, string>) => Promise<unknown>;
  adopt<Value>(value: Value): Value;
  timeZone: string;
  http2?: (index: number, target: unknown, args: unknown[]) => void;
}

/** By the realm's `Object.prototype`. */
const byRealm = new WeakMap<object, ThreadCallbacks>();

export function register(objectPrototype: object, callbacks: ThreadCallbacks): void {
  byRealm.set(objectPrototype, callbacks);
}

/** The guest whose turn it is. */
let current: ThreadCallbacks | undefined;
let timeZone = "UTC";

export function enterThread(callbacks: ThreadCallbacks): void {
  current = callbacks;
  if (callbacks.timeZone === timeZone) return;
  ({ timeZone } = callbacks);
  process.env["TZ"] = timeZone;
}

/** For the results of code that all guests share. */
export function adoptByCurrent<Value>(value: Value): Value {
  return current === undefined ? value : current.adopt(value);
}

function ownerOf(object: unknown): ThreadCallbacks | undefined {
  let root = object as object;
  for (let up = Object.getPrototypeOf(root); up !== null; up = Object.getPrototypeOf(up)) root = up;
  return byRealm.get(root);
}

const asyncWrap = realBinding<{ setPromiseHooks: Callback }>("async_wrap");
let routesPromises = false;
let promiseEvents = 0;

/** Counts while promise hooks are routed. A microtask cannot be queued without such an event. */
export function countPromiseEvents(): number {
  return promiseEvents;
}

/** `node:async_hooks` and `node:vm` need these. They slow down all promises, so they are set on demand. */
export function routePromiseHooks(): void {
  if (routesPromises) return;
  routesPromises = true;
  const route = (index: number) => (promise: unknown, parent: unknown) => {
    promiseEvents += 1;
    ownerOf(promise)?.promiseHooks?.[index]?.(promise, parent);
  };
  asyncWrap.setPromiseHooks(route(0), route(1), route(2), route(3));
}

let routesHttp2 = false;

/** Each callback is called on a native session or stream, whose owner is an object of the guest. */
export function routeHttp2(count: number): void {
  if (routesHttp2) return;
  routesHttp2 = true;
  const { owner_symbol: owner } = realBinding<{ owner_symbol: symbol }>("symbols");
  const route = (_: unknown, index: number) =>
    function (this: Record<symbol, unknown>, ...args: unknown[]) {
      if (this[owner]) ownerOf(this[owner])?.http2?.(index, this, args);
    };
  realBinding<{ setCallbackFunctions: Callback }>("http2").setCallbackFunctions(
    ...Array.from({ length: count }, route),
  );
}

/** Some native callbacks report what they throw to the real process, even if a guest threw it. */
function onUncaught(error: unknown): void {
  if (error === terminated) return;
  const uncaught = Object(error) === error ? ownerOf(error)?.uncaught : undefined;
  if (uncaught === undefined) throw error;
  uncaught(error);
}

/** Routes unhandled errors, clones and `import()` during a run. @returns a function that ends this, and the routing of promise hooks. */
export function routeHooks(): () => void {
  process.on("uncaughtException", onUncaught);
  realBinding<{ setPromiseRejectCallback: Callback }>("task_queue").setPromiseRejectCallback(
    (type: unknown, promise: unknown, reason: unknown) =>
      ownerOf(promise)?.rejection?.(type, promise, reason),
  );
  realBinding<{ setDeserializerCreateObjectFunction: Callback }>(
    "messaging",
  ).setDeserializerCreateObjectFunction((className: string) => current?.createCloned?.(className));
  // Modules are rewritten, so only `eval`, `new Function` and `node:vm` reach this.
  realBinding<{ setImportModuleDynamicallyCallback: Callback }>(
    "module_wrap",
  ).setImportModuleDynamicallyCallback(
    (_: symbol, specifier: string, _phase: number, attributes: Record<string, string>, referrer: unknown) =>
      current?.importFrom?.(String(referrer), specifier, attributes),
  );
  return () => {
    current = undefined;
    realModule<{ initializeESM(): void }>("internal/modules/esm/utils").initializeESM();
    realModule<{ setup(): void }>("internal/worker/js_transferable").setup();
    process.off("uncaughtException", onUncaught);
    realModule<{ listenForRejections(): void }>("internal/process/promises").listenForRejections();
    if (routesPromises) asyncWrap.setPromiseHooks(undefined, undefined, undefined, undefined);
    routesPromises = false;
  };
}

const simulatorFolder = new URL("..", import.meta.url).href;
const { prepareStackTraceCallback } = realModule<{ prepareStackTraceCallback: Callback }>("internal/errors");

function isSimulators(frame: NodeJS.CallSite): boolean {
  const file = frame.getFileName();
  return file === "node:vm" || file?.startsWith(simulatorFolder) === true;
}

/**
 * The simulator's frames count towards the limit, and the async callers come after them. A guest's limit is
 * higher than Node's default by this much.
 */
const simulatorFramesMax = 40;
export const stackTraceLimit: number = 10 + simulatorFramesMax;

/** Programs print their stacks, but what lies below a turn depends on how the run is driven, not on the seed. */
function framesOfGuest(trace: readonly NodeJS.CallSite[], limit: number): NodeJS.CallSite[] {
  const positionOf = (name: string): number =>
    trace.findIndex((frame) => isSimulators(frame) && frame.getFunctionName() === name);
  const turn = positionOf("turn");
  const frames = trace.slice(0, turn < 0 ? undefined : turn).filter((frame) => !isSimulators(frame));
  if (limit < stackTraceLimit) return frames;
  if (positionOf("runMicrotasks") >= 0) frames.push(...trace.filter((frame) => frame.isAsync()));
  return frames.slice(0, limit - simulatorFramesMax);
}

realBinding<{ setPrepareStackTraceCallback: Callback }>("errors").setPrepareStackTraceCallback(
  (global: unknown, error: unknown, frames: unknown) => {
    const trace = frames as NodeJS.CallSite[];
    const prepare = ownerOf(global)?.prepareStackTrace;
    const { Error: RealmError } = global as typeof globalThis;
    const visible = (limit: number): NodeJS.CallSite[] =>
      framesOfGuest(trace, limit).map((frame) => current?.mapFrame?.(frame) ?? frame);
    if (prepare !== undefined) return prepare(global, error, visible(RealmError.stackTraceLimit));
    // Shared code, such as Buffer's, creates its errors in the outer realm. The simulator's own keep their stack.
    const isShared = trace[0]?.getFileName()?.startsWith("file:") !== true;
    return prepareStackTraceCallback(global, error, isShared ? visible(0) : trace);
  },
);
