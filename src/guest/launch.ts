/** How to start a process that loads the rest of `src/guest`. This file itself uses nothing private. */

export const nodeFlags: readonly string[] = [
  "--expose-internals",
  // Uninitialized memory would differ between two runs of a seed.
  "--zero-fill-buffers",
  "--no-warnings",
  // Every start of a host runs the same code again, so it is worth keeping compiled.
  "--no-flush-bytecode",
  // Compiling and collecting on other threads costs more CPU time, which other seeds could use.
  "--single-threaded",
  // The young generation would soon grow to this size, after many small collections.
  "--min-semi-space-size=16",
];

/** The engine reads the locale once per process, so guests cannot have their own. */
export const nodeEnvironment: Readonly<Record<string, string>> = { TZ: "UTC", LC_ALL: "en_US.UTF-8" };
