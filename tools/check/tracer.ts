import * as fs from "node:fs";
import * as path from "node:path";

/**
 * What a process did with a path of the project, or which program it started.
 * `inspect` is a read by test code, which may look at comments; `read` is any other, such as an import.
 */
export type Access = "read" | "inspect" | "commands" | "exists" | "names" | "copy" | "spawn";
export type Observation = readonly [access: Access, target: string];

/** Observes a Node.js process, its threads, and all Node.js processes that it starts, even through a shell. */
export class Tracer {
  /** NODE_OPTIONS of the first process. */
  readonly nodeOptions: string;
  private readonly directory: string;

  constructor(root: string, directory: string) {
    this.directory = directory;
    const preload = path.join(directory, "tracer.cjs");
    const option = `--require ${JSON.stringify(preload)}`;
    this.nodeOptions = `${process.env["NODE_OPTIONS"] ?? ""} ${option}`;
    fs.writeFileSync(preload, `(${trace})(...${JSON.stringify([root, directory, option])});\n`);
  }

  /** The observations since the last call. */
  take(): Observation[] {
    const lines = new Set<string>();
    for (const name of fs.readdirSync(this.directory).filter((file) => file.endsWith(".trace"))) {
      const file = path.join(this.directory, name);
      for (const line of fs.readFileSync(file, "utf8").split("\n").slice(0, -1)) lines.add(line);
      fs.rmSync(file);
    }
    return [...lines].map((line) => JSON.parse(line));
  }
}

/** Runs first in every traced thread. Only its text gets there, so it uses nothing else of this module. */
function trace(root: string, directory: string, nodeOption: string): void {
  const files = process.getBuiltinModule("node:fs");
  const paths = process.getBuiltinModule("node:path");
  const processes = process.getBuiltinModule("node:child_process");
  const { fileURLToPath, pathToFileURL } = process.getBuiltinModule("node:url");
  const { appendFileSync, realpathSync } = files;
  const log = paths.join(directory, `${process.pid}-${process.hrtime.bigint()}.trace`);
  let unwritten = "";
  let depth = 0;

  /** Writes at once, because tests kill their servers. */
  function note(access: Access, target: string): void {
    unwritten += `${JSON.stringify([access, target])}\n`;
    try {
      appendFileSync(log, unwritten);
      unwritten = "";
    } catch {
      // A test has used up the file descriptors. The next call writes this line too.
    }
  }

  function projectPath(target: unknown, followsLinks: boolean): string | undefined {
    if (typeof target !== "string" && !(target instanceof URL) && !Buffer.isBuffer(target)) return undefined;
    let full = "";
    try {
      full = paths.resolve(target instanceof URL ? fileURLToPath(target) : target.toString());
      if (full.startsWith(paths.join(root, "node_modules"))) return undefined;
      if (followsLinks) full = realpathSync.native(full);
    } catch {
      // A missing file is an input too, and the traced function reports an invalid name.
    }
    if (!`${full}${paths.sep}`.startsWith(`${root}${paths.sep}`)) return undefined;
    const relative = full.slice(root.length + 1).replaceAll(paths.sep, "/");
    return /(^|\/)(node_modules|\.cache|\.git)(\/|$)/.test(relative) ? undefined : relative;
  }

  /** The top-level folder of the code that called the traced function. */
  function callerFolder(): string | undefined {
    const { prepareStackTrace, stackTraceLimit } = Error;
    Object.assign(Error, { prepareStackTrace: (_: Error, sites: unknown) => sites, stackTraceLimit: 10 });
    const sites = new Error().stack as unknown as NodeJS.CallSite[];
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
    const caller = sites
      .map((site) => site.getFileName())
      .find((file) => file && !file.endsWith("tracer.cjs"));
    const prefix = [root, pathToFileURL(root).href].find((start) => caller?.startsWith(start));
    return prefix && caller?.slice(prefix.length + 1).split(/[\\/]/)[0];
  }

  function before(owner: object, name: string, observe: (args: unknown[]) => void): void {
    const original = Reflect.get(owner, name);
    if (typeof original !== "function") return;
    const apply = (_: unknown, self: unknown, args: unknown[]): unknown => {
      depth += 1;
      try {
        // These functions call each other, and only the outermost call shows the purpose.
        if (depth === 1) observe(args);
        return Reflect.apply(original, self, args);
      } finally {
        depth -= 1;
      }
    };
    Reflect.set(owner, name, new Proxy(original, { apply }));
  }

  function onFile(access: Access, [target, options]: unknown[]): void {
    const file = projectPath(target, access === "read" || access === "copy");
    if (file === undefined) return;
    const caller = callerFolder();
    // The build looks at every source, and module loaders probe for files that they then read.
    if (caller === "scripts" && access !== "read") return;
    if (access === "exists" && (caller === undefined || caller === "node_modules")) return;
    if ((options as { view?: string } | undefined)?.view === "commands") note("commands", file);
    else note(access === "read" && caller === "test" ? "inspect" : access, file);
  }

  const functions = {
    read: ["readFile", "open", "createReadStream", "openAsBlob"],
    exists: ["exists", "access", "stat", "lstat"],
    names: ["readdir", "opendir"],
    copy: ["cp", "copyFile"],
  };
  for (const [access, names] of Object.entries(functions))
    for (const name of names.flatMap((stem) => [stem, `${stem}Sync`]))
      for (const owner of [files, files.promises])
        before(owner, name, (args) => onFile(access as Access, args));

  const withTracer = (options = ""): string =>
    options.includes(nodeOption) ? options : `${options} ${nodeOption}`;
  before(processes.ChildProcess.prototype, "spawn", ([options]) => {
    const { file, envPairs } = options as { file: string; envPairs: string[] };
    note("spawn", file);
    const at = envPairs.findIndex((pair) => pair.startsWith("NODE_OPTIONS="));
    envPairs[at < 0 ? envPairs.length : at] = withTracer(envPairs[at] ?? "NODE_OPTIONS=");
  });
  for (const name of ["spawnSync", "execFileSync", "execSync"])
    before(processes, name, (args) => {
      note("spawn", name === "execSync" ? "sh" : String(args[0]));
      for (const [at, options] of (args as ({ env?: NodeJS.ProcessEnv } | undefined)[]).entries())
        if (options?.env !== undefined)
          args[at] = {
            ...options,
            env: { ...options.env, NODE_OPTIONS: withTracer(options.env["NODE_OPTIONS"]) },
          };
    });
  // The compiler's launcher may replace its process with the native program.
  if (paths.basename(process.argv[1] ?? "") === "tsc") note("spawn", "tsc");
  process.getBuiltinModule("node:module").syncBuiltinESMExports();
}
