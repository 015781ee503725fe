/** The bindings through which Node's ticks, timers and uncaught errors reach the simulated event loop. */
import { terminated } from "../guest.ts";
import type { Binding } from "../internals.ts";
import type { Queues } from "../process/event-loop.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import type { ThreadCallbacks } from "../process/thread-hooks.ts";
import { ignoring, pick } from "./parts.ts";

export function taskQueueBinding(guest: GuestProcess): Binding {
  const { realm, loop, callbacks } = guest;
  return {
    ...ignoring(["setTickCallback"]),
    runMicrotasks: () => {
      if (guest.alive) realm.runMicrotasks();
      if (!guest.alive) throw terminated;
    },
    enqueueMicrotask: (run: () => void) => realm.microtask(() => void loop.guarded(run)),
    setPromiseRejectCallback: (rejection: ThreadCallbacks["rejection"]) =>
      Object.assign(callbacks, { rejection }),
  };
}

export function timersBinding({ loop }: GuestProcess): Binding {
  return {
    ...ignoring(["toggleTimerRef", "toggleImmediateRef"]),
    immediateInfo: loop.immediateInfo,
    timeoutInfo: loop.timeoutInfo,
    getLibuvNow: () => loop.nowMs(),
    scheduleTimer: (delayMs: number) => loop.scheduleTimers(delayMs),
    setupTimers: (immediates: Queues["immediates"], timers: Queues["timers"]) =>
      Object.assign(loop.queues, { immediates, timers }),
  };
}

export function errorsBinding(guest: GuestProcess): Binding {
  return {
    ...pick("errors", ["noSideEffectsToString", "getErrorSourcePositions"]),
    ...ignoring(["setEnhanceStackForFatalException", "setGetSourceMapErrorSource"]),
    ...ignoring(["setMaybeCacheGeneratedSourceMap", "setSourceMapsEnabled"]),
    setPrepareStackTraceCallback: (prepareStackTrace: ThreadCallbacks["prepareStackTrace"]) =>
      Object.assign(guest.callbacks, { prepareStackTrace }),
    triggerUncaughtException: (error: unknown, fromPromise: boolean) => guest.uncaught(error, fromPromise),
  };
}
