/** The options of the `node` command, from `execArgv` and NODE_OPTIONS. */
import type * as NodeFs from "node:fs";
import { parseEnv } from "node:util";
import { posixPath } from "../../../prod/platform/process/platform.ts";
import type { Guest } from "../guest.ts";
import { skipHooks } from "../modules/hooks.ts";
import { stackTraceLimit } from "./thread-hooks.ts";

export interface Preloads {
  readonly required: readonly string[];
  readonly imported: readonly string[];
}

type Option = readonly [name: string, value: string | boolean];

const aliases: Readonly<Record<string, string>> = {
  "-r": "--require",
  "-C": "--conditions",
  "--experimental-loader": "--loader",
};
/** Ignoring these would run other code than a real process does. */
const refused = /^--(conditions|(experimental-)?permission|preserve-symlinks(-main)?|frozen-intrinsics)$/;
/** Node's own JavaScript or the simulated bindings read these. */
const forwarded =
  /^--(unhandled-rejections|dns-result-order|disable-warning|max-old-space-size|max-http-header-size|insecure-http-parser)$/;
/** Each sets the property of `process` with the same name. */
const properties = /^--((no|throw|trace)-deprecation|title)$/;
const handledElsewhere = /^--(require|import|env-file(-if-exists)?|experimental-(strip|transform)-types)$/;

function splitWords(text: string): string[] {
  const unquote = (_: string, inside: string): string => inside.replace(/\\(.)/g, "$1");
  return (text.match(/(?:[^\s"]|"(?:\\.|[^"\\])*")+/g) ?? []).map((word) =>
    word.replace(/"((?:\\.|[^"\\])*)"/g, unquote),
  );
}

function parseOptions(words: readonly string[]): Option[] {
  return words.flatMap((word, index): Option[] => {
    const [, name, value] = /^(-[^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined) return [];
    const next = words[index + 1];
    return [
      [aliases[name] ?? name.replaceAll("_", "-"), value ?? (next?.startsWith("-") === false ? next : true)],
    ];
  });
}

/** Later files override earlier ones, and the environment overrides all. */
function loadEnvFiles(guest: Guest, options: readonly Option[]): void {
  const variables: Record<string, string> = {};
  for (const [name, value] of options) {
    if (!name.startsWith("--env-file")) continue;
    const fs = guest.builtin<typeof NodeFs>("fs");
    const file = posixPath(`${value}`);
    if (name === "--env-file" || fs.existsSync(file))
      Object.assign(variables, parseEnv(fs.readFileSync(file, "utf8")));
  }
  for (const [name, value] of Object.entries(variables)) guest.process.env[name] ??= value;
}

function applyOption(guest: Guest, [name, value]: Option): void {
  const { process, realm, host, options } = guest;
  if (handledElsewhere.test(name)) return;
  if (name === "--loader") return skipHooks(guest, "the option --loader", `${value}`);
  if (refused.test(name)) guest.refuse(`the option ${name}`);
  if (name === "--disable-warning") options.set(name, [options.get(name) ?? [], value].flat());
  else if (forwarded.test(name)) options.set(name, name.endsWith("-size") ? Number(value) : value);
  else if (properties.test(name)) Reflect.set(process, name.slice(2).replace("-d", "D"), value);
  else if (name === "--trace-warnings") Reflect.set(process, "traceProcessWarnings", true);
  else if (name === "--no-warnings") process.removeAllListeners("warning");
  else if (name === "--enable-source-maps") process.setSourceMapsEnabled(true);
  else if (name === "--stack-trace-limit")
    realm.Error.stackTraceLimit = stackTraceLimit + Math.max(0, Number(value) - 10);
  else if (name === "--expose-gc")
    Reflect.set(
      realm.global,
      "gc",
      realm.own(() => undefined),
    );
  else host.timeline.note(host.name, `ignores the option ${name}, which is not simulated`);
}

/** Call it in the guest's first turn. @returns the modules that run before the main module. */
export function applyNodeOptions(guest: Guest): Preloads {
  const read = (): Option[] =>
    [splitWords(guest.process.env["NODE_OPTIONS"] ?? ""), guest.host.program.execArgv ?? []].flatMap(
      parseOptions,
    );
  loadEnvFiles(guest, read());
  // One of the files may have set NODE_OPTIONS.
  const options = read();
  for (const option of options) applyOption(guest, option);
  const values = (wanted: string): string[] =>
    options.filter(([name]) => name === wanted).map(([, value]) => `${value}`);
  return { required: values("--require"), imported: values("--import") };
}
