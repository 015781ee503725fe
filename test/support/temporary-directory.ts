import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";

/** A random path in the system's temporary directory. Nothing is created. */
export function temporaryPath(name: string): string {
  return path.join(os.tmpdir(), `quorumlog-${name}-${randomBytes(4).toString("hex")}`);
}

/** Call this in a `describe`. @returns a directory that is created empty for the suite, or for each test. */
export function temporaryDirectory(name: string, scope: "suite" | "test" = "suite"): string {
  const directory = temporaryPath(name);
  const [setUp, tearDown] = scope === "suite" ? [before, after] : [beforeEach, afterEach];
  setUp(() => fs.mkdirSync(directory, { mode: 0o700 }));
  tearDown(() => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}
