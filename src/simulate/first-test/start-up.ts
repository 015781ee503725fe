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

/** The variables, environment files and preloads of the script that runs the entry, except what a shell would expand. */
export function scriptSettings(
  entry: string,
  root: string,
): { env: Record<string, string>; execArgv: string[] } {
  const { scripts } = readManifest(root);
  const commands = ["start", "serve", "dev"].flatMap((name) => scripts?.[name]?.split(/&&|[;|]/) ?? []);
  for (const command of commands) {
    const joined = command
      .replace(/ -r /g, " --require ")
      .replace(/ (--(?:require|import|env-file[\w-]*)) +/g, " $1=");
    const words = (joined.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [])
      .filter((word) => !/[$`]/.test(word))
      .map((word) => word.replace(/(["'])(.*?)\1/g, "$2"));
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
