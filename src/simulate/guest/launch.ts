/** How to start a process that loads the rest of `src/simulate/guest`. This file itself uses nothing private. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import * as path from "node:path";

export const nodeFlags: readonly string[] = [
  "--expose-internals",
  // Uninitialized memory would differ between two runs of a seed.
  "--zero-fill-buffers",
  "--no-warnings",
  // Every start of a host runs the same code again, so it is worth keeping compiled.
  "--no-flush-bytecode",
  // Compiling and collecting on other threads costs more CPU time, which other seeds could use.
  "--single-threaded",
  // Unused hidden classes would keep the realms of finished runs for two more full collections.
  "--retain-maps-for-n-gc=0",
  ...generationFlags(Number.POSITIVE_INFINITY),
];

/** Overrides `nodeFlags` for a limited heap. */
export function heapFlags(heapMiB: number): readonly string[] {
  return [`--max-old-space-size=${heapMiB}`, ...generationFlags(heapMiB)];
}

/** The sizes stay well below the limit, or the engine could reach it before it has collected the garbage. */
function generationFlags(heapMiB: number): readonly string[] {
  const youngMiB = Math.min(64, Math.floor(heapMiB / 16));
  return [
    // The young generation would soon grow to this size, after many small collections.
    `--min-semi-space-size=${Math.min(16, youngMiB)}`,
    // A process that soon restarts is then collected before it has been copied to the old generation.
    `--max-semi-space-size=${youngMiB}`,
    `--initial-old-space-size=${4 * youngMiB}`,
  ];
}

/** The engine reads the locale once per process, so guests cannot have their own. */
export const nodeEnvironment: Readonly<Record<string, string>> = { TZ: "UTC", LC_ALL: "en_US.UTF-8" };

const outputPrefix = (pid: number | undefined): string => `quorumlog-tsc-${pid}-`;

export function createCompilerOutput(): string {
  return fs.mkdtempSync(path.join(tmpdir(), outputPrefix(process.pid)));
}

/** A process that is killed while it compiles cannot remove its own directory. */
export function removeCompilerOutput(pid: number | undefined): void {
  try {
    for (const name of fs.readdirSync(tmpdir()))
      if (name.startsWith(outputPrefix(pid)))
        fs.rmSync(path.join(tmpdir(), name), { recursive: true, force: true });
  } catch {
    // A leftover temporary directory must not hide why the process ended.
  }
}

/** The packages that a project installs in order to simulate a database, and their tested versions. */
export const databasePackages = {
  redis: { name: "js-redis-server", version: "0.3.0" },
  sqlite: { name: "@sqlite.org/sqlite-wasm", version: "3.54.1-build1" },
} as const;

export function installCommand(database: keyof typeof databasePackages): string {
  const { name, version } = databasePackages[database];
  return `npm install --save-dev --save-exact ${name}@${version}`;
}
