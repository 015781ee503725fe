/**
 * Reads a service's own modules. A run stops at the first refusal and misses code that no request reaches, so
 * only the text can show them all. It matches patterns, which work for every dialect of TypeScript.
 */
import * as fs from "node:fs";
import { isBuiltin } from "node:module";
import * as path from "node:path";
import { remedyFor } from "../remedies.ts";
import { shortPath } from "../text.ts";
import { findPackage, javaScriptTwins, nativePackages, serverNeededBy } from "./packages.ts";

export interface Obstacle {
  readonly feature: string;
  /** `file:line`, or when it occurred. */
  readonly place: string;
  readonly remedy: string;
}

export interface Scan {
  readonly obstacles: Obstacle[];
  /** Of the URLs in the code. */
  readonly hostNames: Set<string>;
  /** Of the GET routes without parameters. */
  readonly paths: Set<string>;
  /** The environment variables that the code reads. */
  readonly variables: Set<string>;
  /** Those whose client is imported and installed. */
  readonly servers: Set<string>;
  /** The native addons whose twin in JavaScript is installed. */
  readonly alias: Record<string, string>;
}

/** For each built-in module, the feature that is refused, and the use that it takes, if an import is not enough. */
const refusals: readonly (readonly [module: string, feature: string, use?: RegExp])[] = [
  ...["child_process", "repl", "test", "trace_events", "wasi"].map((name) => [name, `node:${name}`] as const),
  ["dgram", "UDP (node:dgram)"],
  ["cluster", "node:cluster", /\bfork\(/],
  ["worker_threads", "node:worker_threads", /\bnew [\w.]*Worker\(/],
  ["inspector", "node:inspector", /\b(Session|open)\(/],
  ["module", "module.register", /(?<!\.)\b([mM]odule\.)?register(Hooks)?\(/],
  ["v8", "v8.writeHeapSnapshot", /HeapSnapshot\(/],
];

const stringOrIgnored =
  /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`|\\.)|\/\/[^\n]*|\/\*.*?\*\/|\bimport type\b[^;]*?\bfrom\b/gs;
const imported =
  /(?:(?<!\.)\bfrom\s*|\bimport\s*\(?\s*|\b(?:require|getBuiltinModule)\s*\(\s*)["']([^"'\s]+)["']/g;
const url = /["'`]https?:\/\/(?!www\.w3\.org|json-schema\.org)((?:[a-z\d]+(?:-+[a-z\d]+)*\.)+[a-z]+)[/?"'`]/g;
const route = /\.(?:get|use|route)\(\s*["'`](\/[\w/.-]*)["'`]|\b(?:url|pathname) ===? ["'](\/[\w/.-]*)["']/g;
const variable = /\benv(?:\.|\[["'])(\w+)/g;
const controller = /@(?:Controller|Get)\(\s*["']\/?([\w/.-]+)["']/g;

/** @param others the main modules of further programs, such as workers. */
export function scanSources(entry: string, root: string, others: readonly string[] = []): Scan {
  const scan: Scan = {
    obstacles: [],
    hostNames: new Set(),
    paths: new Set(),
    variables: new Set(),
    servers: new Set(),
    alias: {},
  };
  const files = new Set([entry, ...others]);
  const packages = new Set<string>();
  for (const file of files) {
    const code = fs
      .readFileSync(file, "utf8")
      .replace(stringOrIgnored, (text, kept) => kept ?? text.replace(/[^\n]/g, " "));
    const add = (feature: string, offset: number, remedy = remedyFor(feature)): void => {
      const place = `${shortPath(file)}:${code.slice(0, offset).split("\n").length}`;
      if (offset >= 0) scan.obstacles.push({ feature, place, remedy });
    };
    for (const [, name = ""] of code.matchAll(url)) scan.hostNames.add(name);
    for (const [, name = ""] of code.matchAll(variable)) scan.variables.add(name);
    for (const [, routed, compared = ""] of code.matchAll(route)) scan.paths.add(routed ?? compared);
    for (const [, name] of code.matchAll(controller)) scan.paths.add(`/${name}`);
    for (const { 1: specifier = "", index } of code.matchAll(imported)) {
      const name = /^(?:node:)?((?:@[^/]*\/)?[^/]*)/.exec(specifier)?.[1] ?? "";
      if (specifier.startsWith("node:") || isBuiltin(specifier)) {
        for (const [module, feature, use] of refusals)
          if (module === name) add(feature, use ? code.search(use) : index);
      } else if (specifier.endsWith(".node")) add(`the native addon ${specifier}`, index);
      else if (specifier.startsWith("."))
        files.add(findModule([path.resolve(file, "..", specifier)]) ?? file);
      else if (!packages.has(name) || serverNeededBy(specifier) !== serverNeededBy(name)) {
        const [server, directory] = [
          serverNeededBy(name) ?? serverNeededBy(specifier),
          findPackage(name, path.dirname(file)),
        ];
        if (server !== undefined)
          add(`a ${server} server, for ${name}`, index, builtInRemedies[server] ?? serverRemedy);
        if (server !== undefined && directory !== undefined) scan.servers.add(server);
        if (directory === undefined)
          files.add(findModule(aliasTargets(specifier, [path.dirname(entry), root])) ?? file);
        else
          for (const native of nativePackages(name, directory)) {
            const twin = javaScriptTwins.get(native);
            if (twin !== undefined && findPackage(twin, root) !== undefined) scan.alias[native] = twin;
            else add(`the native addon in ${native}`, index, twin && twinRemedy(native, twin));
          }
        if ((server ?? directory) !== undefined) packages.add(name);
      }
    }
  }
  return scan;
}

const postgresRemedy =
  '`db: postgres({ schema: "./schema.sql" })` to `hosts`, with `postgres` from quorumlog/simulate, and give the service the URL postgres://app@db/app in `env`.';
const builtInRemedies: Readonly<Record<string, string>> = {
  PostgreSQL: `Add ${postgresRemedy}`,
  Redis:
    "Add `cache: redis()` to `hosts`, with `redis` from quorumlog/simulate, and give the service the URL redis://cache in `env`.",
  database: `SQLite needs none. If it is PostgreSQL, add ${postgresRemedy}`,
};
const twinRemedy = (addon: string, twin: string): string =>
  `Run \`npm install --save-dev ${twin}\`, and this command again. The test then has \`alias: { ${addon}: "${twin}" }\`, and the service stays unchanged.`;
const serverRemedy =
  "Only Node.js programs run. Add a host with a server written in JavaScript, or configure the service to use files or memory.";

/** Where an alias such as `@app/users/service` conventionally points. */
function aliasTargets(specifier: string, bases: readonly string[]): string[] {
  const tails = [specifier.replace(/^[@#~]/, ""), specifier.replace(/^[^/]*\//, "")];
  return bases.flatMap((base) => tails.map((tail) => path.join(base, tail)));
}

function findModule(stems: readonly string[]): string | undefined {
  return stems
    .flatMap((stem) => [
      stem.replace(/js$/, "ts"),
      ...["", ".ts", ".js", "/index.ts", "/index.js"].map((end) => stem + end),
    ])
    .map((file) => path.normalize(file))
    .find((file) => /\.[cm]?[jt]sx?$/.test(file) && fs.existsSync(file) && fs.statSync(file).isFile());
}
