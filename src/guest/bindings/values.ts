/** Bindings that only compute, but whose results or lookups would belong to the outer realm. */
import type { Guest } from "../guest.ts";
import { type Binding, realBinding } from "../internals.ts";
import { copyOf, ignoring, refusal } from "./parts.ts";

export function utilBinding(guest: Guest): Binding {
  /** @param from the module that exports all keys, or for each key the module that is its value. */
  const defineLazyProperties = (
    target: object,
    from: string | Record<string, string>,
    keys: readonly string[],
    enumerable = true,
  ) => {
    for (const key of keys) {
      // The target may be a prototype.
      function set(this: object, value: unknown): unknown {
        Object.defineProperty(this, key, { value, writable: true, configurable: true, enumerable });
        return value;
      }
      const get = (): unknown =>
        set.call(
          target,
          typeof from === "string" ? guest.builtin<Binding>(from)[key] : guest.builtin(`${from[key]}`),
        );
      Object.defineProperty(target, key, { get, set, configurable: true, enumerable });
    }
  };
  return {
    ...copyOf("util"),
    defineLazyProperties,
    sleep: refusal(guest, "a blocking sleep"),
    guessHandleType: refusal(guest, "a socket or terminal from a file descriptor"),
    shouldAbortOnUncaughtToggle: new Uint32Array(1),
  };
}

export function messagingBinding(guest: Guest, DOMException: unknown): Binding {
  const { realm } = guest;
  const real = realBinding<{ structuredClone(...args: unknown[]): unknown }>("messaging");
  return {
    ...ignoring(["setDeserializerCreateObjectFunction"]),
    DOMException,
    JSTransferable: class {},
    MessageChannel: refusal(guest, "MessageChannel"),
    structuredClone: realm.own((...args: unknown[]) => realm.adopt(real.structuredClone(...args))),
    exposeLazyDOMExceptionProperty: () =>
      Object.defineProperty(realm.global, "DOMException", {
        value: DOMException,
        writable: true,
        configurable: true,
      }),
  };
}

interface Serdes {
  readonly Serializer: new () => object;
  readonly Deserializer: new (bytes: unknown) => { readValue(): unknown };
}

/** `node:v8` adds methods to these classes, so each guest needs its own. */
export function serdesBinding({ realm }: Guest): Binding {
  const { Serializer, Deserializer } = realBinding<Serdes>("serdes");
  return {
    Serializer: class extends Serializer {},
    Deserializer: class extends Deserializer {
      override readValue(): unknown {
        return realm.adopt(super.readValue());
      }
    },
  };
}
