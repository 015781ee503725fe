import { installCommand } from "./guest/launch.ts";

/** What to do about each feature that is not simulated. The first pattern that matches its name applies. */
const remedies: readonly (readonly [feature: RegExp, remedy: string])[] = [
  [/^the real clock in PostgreSQL/, "A result holds the real time. Use now() in the code that produced it."],
  [
    /^synchronous_commit = off/,
    "A real server can lose acknowledged commits here. Leave synchronous_commit on, or, if that loss is acceptable, crash only other hosts.",
  ],
  [
    /^ANALYZE of/,
    "The sample differs in every run. In `settings` of postgres(), set default_statistics_target to at least the number of rows divided by 300, or skip ANALYZE.",
  ],
  [
    /^the unknown extension/,
    "It may use real time or randomness. To run it anyway, add it to `allowExtensions` of postgres(), and verify it with `checkDeterminism`.",
  ],
  [/^the invalid .* in PostgreSQL/, "Use a number of milliseconds, or a duration such as '5s'."],
  [/lock_timeout .* in PostgreSQL/, "Use SET LOCAL and handle the error in the service, or use NOWAIT."],
  [/^ALTER SYSTEM/, "Pass the parameter in the option `settings` of postgres()."],
  [/^COPY with/, "Use COPY FROM STDIN or COPY TO STDOUT."],
  [
    / in PostgreSQL$/,
    "It depends on real time, real randomness or the outside world, so a seed could not repeat it. Skip it in a simulation, for example with a variable in `env`.",
  ],
  [
    /native addon/,
    'Native code cannot run in a simulation. Use the package\'s JavaScript or WebAssembly backend, or replace the package with the option `alias`, such as `alias: { bcrypt: "bcryptjs" }`.',
  ],
  [
    /^node:(child_process|cluster)/,
    "A host runs one process. Give the other program, or each worker of node:cluster, a host of its own, or disable the call with a variable in `env`.",
  ],
  [/^node:worker_threads|^Atomics\./, "A process has one thread. Call the worker's function directly."],
  [
    /^the Redis command/,
    "Avoid this command in a simulation. docs/simulate/limits.md lists what the Redis host lacks.",
  ],
  [/^SQLite without/, `Install it: \`${installCommand("sqlite")}\`.`],
  [
    /^SQLite extensions|^SQLite virtual/,
    "Use ordinary tables, and define functions with `function` or `aggregate`.",
  ],
  [/^SQLite on/, "Open the database by its path."],
  [/^node:wasi/, "Use a build of the WebAssembly module that does not need node:wasi."],
  [/^node:test/, "Keep tests outside the simulation. Hosts and the client can use node:assert."],
  [/^UDP|^node:dgram/, "Use TCP, or disable the component that sends datagrams, such as a StatsD client."],
  [
    /^module\.register|loader$/,
    "Remove the module hook. TypeScript needs none; compile other languages before the simulation.",
  ],
  [/^the option --/, "Remove it from `execArgv` or NODE_OPTIONS."],
  [
    /key generation/,
    "Generate the key before the simulation and pass it in `files` or `env`, or use an RSA, P-256 or Ed25519 key.",
  ],
  [/randomized/, "Use an RSA, P-256 or Ed25519 key. Encrypt a private key as PKCS #8 with AES-CBC."],
  [/^node:(inspector|trace_events|repl)|^(heap_utils|v8)\./, "Disable the profiler or the debugging tool."],
  [/^locks\./, "navigator.locks is not simulated. Use a mutex in JavaScript, or a lock in the database."],
  [/^Web Storage/, "Keep the data in a Map, or in a file."],
  [/file descriptor/, "Use a port or the path of a Unix socket."],
];

/** @param feature the name under which the simulator refuses it, such as `node:child_process`. */
export function remedyFor(feature: string): string {
  const [, remedy] = remedies.find(([pattern]) => pattern.test(feature)) ?? [];
  return remedy ?? "Avoid this call in a simulation, for example with a variable in `env`.";
}
