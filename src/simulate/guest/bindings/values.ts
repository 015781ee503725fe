/** Bindings that only compute, but whose results or lookups would belong to the outer realm. */
import type { Guest } from "../guest.ts";
import { type Binding, realBinding } from "../internals.ts";
import { adopting, copyOf, pick, refusal } from "./parts.ts";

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
    ...adopting(guest, "util", ["parseEnv"]),
    defineLazyProperties,
    getCallSites: (count: number) => callSites(guest, count),
    sleep: refusal(guest, "a blocking sleep"),
    guessHandleType: refusal(guest, "a socket or terminal from a file descriptor"),
    shouldAbortOnUncaughtToggle: new Uint32Array(1),
  };
}

/** The native function would include the simulator's frames. */
function callSites({ realm }: Guest, count: number): unknown {
  const { prepareStackTrace } = realm.Error;
  realm.Error.prepareStackTrace = (_, frames) => frames;
  const frames = new realm.Error().stack as unknown as NodeJS.CallSite[];
  realm.Error.prepareStackTrace = prepareStackTrace;
  return realm.Array.from(frames.slice(1, count + 1), (frame) =>
    realm.adopt({
      functionName: frame.getFunctionName() ?? "",
      scriptId: "0",
      scriptName: frame.getFileName() ?? "",
      lineNumber: frame.getLineNumber(),
      columnNumber: frame.getColumnNumber(),
      column: frame.getColumnNumber(),
    }),
  );
}

/** The real binding reads real files, and has one table of object URLs for all guests. */
export function blobBinding(guest: Guest): Binding {
  const { createBlob } = realBinding<{ createBlob(parts: Uint8Array[], length: number): object }>("blob");
  const objects = new Map<string, unknown[]>();
  return {
    ...pick("blob", ["createBlob", "concat"]),
    storeDataObject: (id: string, ...blob: unknown[]) => objects.set(id, blob),
    getDataObject: (id: string) => objects.get(id),
    revokeObjectURL: (url: string) => void objects.delete(url.replace("blob:nodedata:", "")),
    createBlobFromFilePath(path: string): unknown {
      const bytes = new Uint8Array(guest.builtin<typeof import("node:fs")>("fs").readFileSync(path));
      // `createBlob` detaches the buffer.
      const { length } = bytes;
      return [createBlob([bytes], length), length];
    },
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
