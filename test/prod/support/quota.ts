import * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import * as os from "node:os";
import { getSystemErrorName } from "node:util";

/** The error that Node.js creates for EDQUOT, for which it has no name. */
export function quotaExceeded(syscall: string): NodeJS.ErrnoException {
  // Windows has no EDQUOT.
  if (process.platform === "win32")
    return Object.assign(new Error("quota exceeded"), { code: "ENOSPC", syscall });
  const errno = -os.constants.errno.EDQUOT;
  const code = getSystemErrorName(errno);
  return Object.assign(new Error(`${code}: ${code}, ${syscall}`), { code, errno, syscall });
}

/** Runs `use` with the user's quota exhausted: creating and writing files fails. */
export async function withoutQuota<T>(use: () => T | Promise<T>): Promise<T> {
  const host = createRequire(import.meta.url)("node:fs") as Record<string, unknown>;
  const { open, writev, writeFileSync } = fs;
  const refuse =
    (syscall: string) =>
    (...args: unknown[]): void =>
      void setImmediate(args.at(-1) as (error: Error) => void, quotaExceeded(syscall));
  host["writev"] = refuse("write");
  host["open"] = (...args: Parameters<typeof fs.open>) =>
    /^[wa]/.test(String(args[1])) ? refuse("open")(...args) : open(...args);
  host["writeFileSync"] = () => {
    throw quotaExceeded("write");
  };
  syncBuiltinESMExports();
  try {
    return await use();
  } finally {
    Object.assign(host, { open, writev, writeFileSync });
    syncBuiltinESMExports();
  }
}
