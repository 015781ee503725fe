/** The listeners of one signal, behind a single event listener. */
interface Subscription {
  readonly listeners: Set<() => void>;
  readonly notify: () => void;
}

const subscriptions = new WeakMap<AbortSignal, Subscription>();

/**
 * Like `addEventListener("abort", listener, { once: true })`, in constant time. An `EventTarget` searches its list of
 * listeners, so calls that share a signal would take quadratic time.
 */
export function addAbortListener(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal === undefined) return;
  (subscriptions.get(signal) ?? subscribe(signal)).listeners.add(listener);
}

export function removeAbortListener(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal === undefined) return;
  const subscription = subscriptions.get(signal);
  if (subscription?.listeners.delete(listener) !== true || subscription.listeners.size > 0) return;
  subscriptions.delete(signal);
  signal.removeEventListener("abort", subscription.notify);
}

function subscribe(signal: AbortSignal): Subscription {
  const listeners = new Set<() => void>();
  const notify = (): void => {
    for (const listener of listeners) {
      removeAbortListener(signal, listener);
      listener();
    }
  };
  const subscription = { listeners, notify };
  subscriptions.set(signal, subscription);
  signal.addEventListener("abort", notify, { once: true });
  return subscription;
}
