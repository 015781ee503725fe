/** The sizes of the buffers that `run` allocates with `new Uint8Array(length)`. */
export function allocationsOf(run: () => void): number[] {
  const original = Uint8Array;
  const sizes: number[] = [];
  globalThis.Uint8Array = new Proxy(original, {
    construct(target, args) {
      if (typeof args[0] === "number") sizes.push(args[0]);
      return new target(...args);
    },
  });
  try {
    run();
  } finally {
    globalThis.Uint8Array = original;
  }
  return sizes;
}
