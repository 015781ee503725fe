import { syncBuiltinESMExports } from "node:module";

/** Call it in a `describe`. What its functions change is restored after each test. */
export function useEmulation() {
  const undo: (() => void)[] = [];
  afterEach(() => {
    for (const restore of undo.splice(0).reverse()) restore();
    syncBuiltinESMExports();
  });
  /** Replaces a member of a built-in module with what `wrap` returns for the present one. */
  const replace = (module, name: string, wrap): void => {
    const original = Object.getOwnPropertyDescriptor(module, name);
    undo.push(() => Object.defineProperty(module, name, original));
    Object.defineProperty(module, name, { value: wrap(module[name]) });
    syncBuiltinESMExports();
  };
  return { replace, platform: (name: NodeJS.Platform) => replace(process, "platform", () => name) };
}

export function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
