import { type Binding, realBinding } from "../internals.ts";
import { routePromiseHooks, type ThreadCallbacks } from "../process/thread-hooks.ts";
import { ignoring } from "./parts.ts";

type Field = "kAsyncIdCounter" | "kDefaultTriggerAsyncId" | "kStackLength" | "kTotals";

const real = realBinding<{
  constants: Record<Field | "kExecutionAsyncId" | "kTriggerAsyncId", number>;
  async_id_fields: Float64Array;
  async_hook_fields: Uint32Array;
}>("async_wrap");
const { constants } = real;

/** The engine holds the context of `AsyncLocalStorage`, for all realms together. */
const frames = realBinding<{
  getContinuationPreservedEmbedderData(): unknown;
  setContinuationPreservedEmbedderData(frame: unknown): void;
}>("async_context_frame");

/** Twice the deepest nesting of async resources. */
const stackLength = 1_024;

/** The native state behind one guest's `node:async_hooks`. */
export class AsyncState {
  private readonly ids = new Float64Array(real.async_id_fields.length);
  private readonly hooks = new Uint32Array(real.async_hook_fields.length);

  /** Whether a callback could lose its async context. */
  get isTracking(): boolean {
    return this.hooks[constants.kTotals] !== 0 || frames.getContinuationPreservedEmbedderData() !== undefined;
  }

  /** Keeps the context of one turn out of the next, which may be another guest's. */
  clearFrame(): void {
    frames.setContinuationPreservedEmbedderData(undefined);
  }

  /** @param guarded reports what a hook throws to the guest. The engine would report it to the real process. */
  binding(callbacks: ThreadCallbacks, guarded: (run: () => void) => void): Binding {
    const { ids, hooks } = this;
    const resources: unknown[] = [];
    ids[constants.kAsyncIdCounter] = 1;
    ids[constants.kDefaultTriggerAsyncId] = -1;
    return {
      async_id_fields: ids,
      async_hook_fields: hooks,
      async_ids_stack: new Float64Array(stackLength),
      execution_async_resources: resources,
      ...ignoring(["setupHooks", "setCallbackTrampoline", "queueDestroyAsyncId", "registerDestroyHook"]),
      ...ignoring(["executionAsyncResource"]),
      clearAsyncIdStack: () => {
        resources.length = 0;
        hooks[constants.kStackLength] = 0;
        ids[constants.kExecutionAsyncId] = 0;
        ids[constants.kTriggerAsyncId] = 0;
      },
      setPromiseHooks: (...all: NonNullable<ThreadCallbacks["promiseHooks"]>) => {
        callbacks.promiseHooks = all.map((hook) => hook && ((...args) => guarded(() => hook(...args))));
        routePromiseHooks();
      },
    };
  }
}
