import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";

/** A random path in the system's temporary directory. Nothing is created. */
export function temporaryPath(name: string): string {
  return path.join(os.tmpdir(), `quorumlog-${name}-${randomBytes(4).toString("hex")}`);
}

/** Like `temporaryPath`, for the data of a server beyond loopback, which refuses a temporary directory. */
export function durablePath(name: string): string {
  return path.join(os.homedir(), `.${path.basename(temporaryPath(name))}`);
}

/** Call this in a `describe`. @returns a directory that is created empty for the suite, or for each test. */
export function temporaryDirectory(name: string, scope: "suite" | "test" = "suite"): string {
  return managed(temporaryPath(name), scope);
}

/** Like `temporaryDirectory`, at a `durablePath`. */
export function durableDirectory(name: string): string {
  return managed(durablePath(name), "suite");
}

function managed(directory: string, scope: "suite" | "test"): string {
  const [setUp, tearDown] = scope === "suite" ? [before, after] : [beforeEach, afterEach];
  setUp(() => fs.mkdirSync(directory, { mode: 0o700 }));
  tearDown(() => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}
