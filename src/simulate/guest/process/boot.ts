import type { Readable, Writable } from "node:stream";
import { bindingsOf } from "../bindings/all.ts";
import { fileBindings } from "../files/binding.ts";
import { systemError } from "../files/errors.ts";
import { type Binding, realBinding } from "../internals.ts";
import { nodeSource } from "./builtins.ts";
import type { GuestProcess } from "./guest-process.ts";
import { enterThread } from "./thread-hooks.ts";

type Functions = Record<string, (...args: unknown[]) => unknown>;

const { privateSymbols } = realBinding<{ privateSymbols: { exit_info_private_symbol: symbol } }>("util");

/** Runs Node's bootstrap scripts in the guest's realm, as the executable does before any user code. */
export function boot(guest: GuestProcess): void {
  const { realm, process } = guest;
  const run = (name: string, args: Record<string, unknown>): void =>
    void realm.compile(nodeSource(`internal/${name}`, Object.keys(args)))(...Object.values(args));

  const primordials = realm.Object.create(null);
  const exports: Binding = {};
  const perIsolateSymbols = realBinding("symbols");
  for (const name of ["primordials", "domexception"])
    run(`per_context/${name}`, { exports, primordials, privateSymbols, perIsolateSymbols });

  describeProcess(guest);
  const files = fileBindings(guest);
  let internalBinding: unknown;
  const getInternalBinding = bindingsOf(guest, {
    files,
    exceptions: exports,
    setLoaders: (binding, require) => {
      internalBinding = binding;
      guest.requireBuiltin = require;
    },
  });
  const getLinkedBinding = (): never => guest.refuse("process._linkedBinding");
  run("bootstrap/realm", { process, getLinkedBinding, getInternalBinding, primordials });
  for (const name of ["node", "web/exposed-wildcard", "web/exposed-window-or-worker"])
    run(`bootstrap/${name}`, { process, require: guest.requireBuiltin, internalBinding, primordials });

  addProcessState(guest, files.chdir);
  addStandardStreams(guest);
  prepareExecution(guest);
}

/** TZ may be a path such as `:/etc/localtime`, which the engine would read from the real disk. */
function zoneName(variable = ""): string {
  return variable.replace(/^:?(\/.*\/zoneinfo\/|[/.].*|localtime$)/, "") || "UTC";
}

/** The properties that native code gives `process`. */
function describeProcess(guest: GuestProcess): void {
  const { realm, host } = guest;
  const { entry, args, env, execArgv = [] } = host.program;
  const { version, versions, release, execPath } = process;
  const variables: Record<string, string> = realm.adopt({
    HOME: guest.cwd,
    HOSTNAME: host.name,
    PATH: "/usr/bin:/bin",
    ...env,
  });
  const applyTimeZone = (): true => {
    guest.callbacks.timeZone = zoneName(variables["TZ"]);
    enterThread(guest.callbacks);
    return true;
  };
  applyTimeZone();
  const properties = realm.adopt({
    version,
    versions: { ...versions },
    release: { ...release },
    execPath,
    arch: "x64",
    platform: "linux",
    title: "node",
    pid: 100 + (guest.draw() % 30_000),
    ppid: 1,
    execArgv: [...execArgv],
    debugPort: 9229,
    argv: [execPath, entry, ...args],
    argv0: "node",
    env: new Proxy(variables, {
      set: (all, name, value) => Reflect.set(all, name, `${value}`) && applyTimeZone(),
      deleteProperty: (all, name) => Reflect.deleteProperty(all, name) && applyTimeZone(),
    }),
  });
  Object.assign(guest.process, properties);
  Reflect.set(guest.process, privateSymbols.exit_info_private_symbol, new Int32Array(3));
}

function addProcessState(guest: GuestProcess, chdir: (path: string) => void): void {
  const { own } = guest.realm;
  let mask = 0o022;
  const umask = (next?: number | string): number => {
    const before = mask;
    if (next !== undefined) mask = typeof next === "string" ? Number.parseInt(next, 8) : next;
    return before;
  };
  const abort = (): void => {
    guest.exit(134);
    guest.crashPoint();
  };
  Object.assign(guest.process, {
    cwd: own(() => guest.cwd),
    chdir: own(chdir),
    umask: own(umask),
    abort: own(abort),
  });
  const report = (): unknown => guest.builtin<Binding>("internal/process/report")["report"];
  Object.defineProperty(guest.process, "report", { get: report, enumerable: true, configurable: true });
  // The process is not privileged.
  for (const syscall of ["setuid", "setgid", "seteuid", "setegid", "setgroups", "initgroups"]) {
    const change = (id: unknown): void => {
      if (id !== guest.process.getuid?.() && id !== "node") throw systemError(guest, "EPERM", { syscall });
    };
    Reflect.set(guest.process, syscall, own(change));
  }
}

/** As under a service manager: the input is empty, and the output is not a terminal. */
function addStandardStreams(guest: GuestProcess): void {
  const streams = (): { Readable: typeof Readable; Writable: typeof Writable } => guest.builtin("stream");
  const output = (name: "stdout" | "stderr"): Writable =>
    new (streams().Writable)({
      write: (chunk, _encoding, done) => {
        guest.print(name, chunk);
        done();
      },
    });
  const input = (): Readable =>
    new (streams().Readable)({
      read() {
        guest.later(0, () => this.push(null));
      },
    });
  const creators = { stdin: input, stdout: () => output("stdout"), stderr: () => output("stderr") };
  for (const [fd, [name, create]] of Object.entries(creators).entries()) {
    let stream: object | undefined;
    const get = (): object => {
      stream ??= Object.assign(create(), { fd, _isStdio: true });
      return stream;
    };
    Object.defineProperty(guest.process, name, { get, configurable: true, enumerable: true });
  }
}

/** The parts of Node's `pre_execution.js` that a program can observe. */
function prepareExecution(guest: GuestProcess): void {
  const { process, realm } = guest;
  const { global } = realm;
  const internal = (name: string): Functions => guest.builtin(`internal/${name}`);
  internal("util/debuglog")["initializeDebugEnv"]?.(process.env["NODE_DEBUG"]);
  internal("console/constructor")["initializeGlobalConsole"]?.(global.console);
  const { onWarning } = internal("process/warning");
  if (onWarning !== undefined && process.env["NODE_NO_WARNINGS"] !== "1") process.on("warning", onWarning);

  // These globals are added after the bootstrap.
  const late = {
    navigator: ["navigator", "Navigator"],
    webstorage: ["Storage", "localStorage", "sessionStorage"],
  };
  for (const [module, names] of Object.entries(late)) {
    const missing = names.filter((name) => name in globalThis && !(name in global));
    internal("util")["defineLazyProperties"]?.(global, `internal/${module}`, missing, false);
  }
  for (const name of ["EventSource", "Worker"])
    if (!(name in globalThis)) Reflect.deleteProperty(global, name);
}
