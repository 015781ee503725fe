/** How a project starts its service. */
import * as fs from "node:fs";
import * as path from "node:path";
import { parseEnv } from "node:util";
import type { HostOptions } from "../options.ts";
import { findPackage, readManifest } from "./packages.ts";

const isFile = (file: string): boolean => fs.existsSync(file) && fs.statSync(file).isFile();

/** @param name of a file, or of an installed package that has a command. */
export function findEntry(name: string): string | undefined {
  if (isFile(name)) return fs.realpathSync(name);
  const directory = findPackage(name, process.cwd());
  if (directory === undefined) return undefined;
  const { bin = {} } = readManifest(directory);
  const command = typeof bin === "string" ? bin : (bin[path.basename(name)] ?? Object.values(bin)[0]);
  const file = path.join(directory, command ?? "");
  return isFile(file) ? fs.realpathSync(file) : undefined;
}

/** The words of each command in the scripts with these names, except what a shell would expand. */
function scriptCommands(root: string, names: readonly string[]): string[][] {
  const { scripts } = readManifest(root);
  return names
    .flatMap((name) => scripts?.[name]?.split(/&&|[;|]/) ?? [])
    .map((command) =>
      splitWords(
        command.replace(/ -r /g, " --require ").replace(/ (--(?:require|import|env-file[\w-]*)) +/g, " $1="),
      ).filter((word) => !/[$`]/.test(word)),
    );
}

/** Splits at spaces outside quotes, and removes the quotes. */
export function splitWords(command: string): string[] {
  const words = command.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
  return words.map((word) => word.replace(/(["'])(.*?)\1/g, "$2"));
}

/** The names of the scripts that seem to start a background worker. Those for development come last. */
export function workerScripts(root: string): string[] {
  const names = Object.keys(readManifest(root).scripts ?? {}).filter(
    (name) => /(^|[:_-])(worker|consumer|job|queue)s?($|[:_-])/.test(name) && !/build|test|lint/.test(name),
  );
  return names.sort((a, b) => Number(a.includes("dev")) - Number(b.includes("dev")));
}

/** The module that a script runs, followed by its arguments. */
export function scriptProgram(root: string, name: string): string[] | undefined {
  for (const words of scriptCommands(root, [name])) {
    const position = words.findIndex(
      (word) => /\.[cm]?[jt]s$/.test(word) && isFile(path.resolve(root, word)),
    );
    if (position !== -1) return words.slice(position);
  }
  return undefined;
}

/** The variables, environment files and preloads of the first of these scripts that runs the entry. */
export function scriptSettings(
  entry: string,
  root: string,
  names: readonly string[] = ["start", "serve", "dev"],
): { env: Record<string, string>; execArgv: string[] } {
  for (const words of scriptCommands(root, names)) {
    const position = words.findIndex((word) =>
      [entry, entry.replace(/\.js$/, "")].includes(path.resolve(root, word)),
    );
    if (position === -1) continue;
    const leading = words.slice(0, position);
    return {
      env: Object.fromEntries(
        leading.filter((word) => /^\w+=/.test(word)).map((word) => word.split(/=(.*)/)),
      ),
      execArgv: leading.filter((word) => /^--(require|import|env-file[\w-]*)=/.test(word)),
    };
  }
  return { env: {}, execArgv: [] };
}

/** The service's variables, including those of its environment files. */
export function configuredVariables(
  { env = {}, execArgv = [] }: HostOptions,
  root: string,
): Record<string, unknown> {
  const named = execArgv.flatMap((option) => /^--env-file[\w-]*=(.*)/.exec(option)?.[1] ?? []);
  const files = [".env", ...named].map((name) => path.resolve(root, name)).filter(isFile);
  return Object.assign({}, ...files.map((file) => parseEnv(fs.readFileSync(file, "utf8"))), env);
}

/** The hosts of the URLs in the service's variables and arguments. */
export function configuredHosts(service: HostOptions, root: string): string[] {
  return [...Object.values(configuredVariables(service, root)), ...(service.args ?? [])].flatMap(
    (value) => /\bhttps?:\/\/([\w.-]+)(?:[/?]|$)/.exec(String(value))?.[1] ?? [],
  );
}
