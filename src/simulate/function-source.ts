/** Turns a client or a handler into a module. Test runners rewrite source, so the text in its file is preferred. */
import * as fs from "node:fs";
import { pathToFileURL } from "node:url";
import { Script } from "node:vm";
import { type Located, originalSource } from "./original-source.ts";
import { OptionError } from "./values.ts";

/** What esbuild and Vite call in the code that they generate. Vite's paths start at its root, or with `/@fs`. */
const helpers = (): string => `
function __name(target) { return target; }
function __vite_ssr_dynamic_import__(name) {
  return import(name.replace(/^(\\/@fs)?(?=\\/)/, (prefix) => (prefix ? "" : ${JSON.stringify(pathToFileURL(process.cwd()).pathname)})));
}
`;

const requireHelper = `
const require = (await import("node:module")).createRequire(import.meta.url);
`;

/** @param file the calling file. @returns the module, with the function on the same lines as in its file. */
export async function functionModule(
  option: string,
  target: object,
  file: string,
): Promise<{ entry: string; source: string }> {
  const text = Function.prototype.toString.call(target);
  if (/\{\s*\[native code\]\s*\}$/.test(text))
    throw new OptionError(
      `${option} is a bound or native function, which has no source. Pass values in \`${option.startsWith("hosts") ? "state" : "data"}\`.`,
    );
  const found = verbatim(text, file) ?? (await originalSource(target, text));
  const { line, column, ...located } = found ?? { file, text: withoutCounters(text), line: 0, column: 0 };
  const [open, close] = isExpression(located.text) ? ["(", ")"] : ["Object.values({", "})[0]"];
  const head = `export default ${open}`;
  const padded = line === 0 ? head.padEnd(column) : `${head}${"\n".repeat(line)}${" ".repeat(column)}`;
  return {
    entry: fs.existsSync(located.file) ? fs.realpathSync(located.file) : located.file,
    source: `${padded}${located.text}${close};${found === undefined ? helpers() : ""}${/\brequire\b/.test(located.text) ? requireHelper : ""}`,
  };
}

/** The function's place, if the file has its text exactly once. */
function verbatim(text: string, file: string): Located | undefined {
  const contents = fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "";
  const at = contents.indexOf(text);
  if (at === -1 || at !== contents.lastIndexOf(text)) return undefined;
  const before = contents.slice(0, at).split("\n");
  return { file, text, line: before.length - 1, column: before.at(-1)?.length ?? 0 };
}

/** Istanbul's counters: `cov_1a2b().s[3]++`. */
function withoutCounters(text: string): string {
  return text.replace(/\bcov_\w+\(\)\.[sfb](\[\d+\])+\+\+/g, "0");
}

/** False for a method: `async client(sim) {}`. */
function isExpression(text: string): boolean {
  try {
    return new Script(`(${text.replaceAll("import.meta", "meta")})`) !== undefined;
  } catch {
    return false;
  }
}

/** Explains an error of a client function that used something from outside its body. */
export function closureHint(error: string): string | undefined {
  const name = /\bReferenceError\b.*?([\w$]+) is not defined/.exec(error)?.[1];
  if (name === undefined) return undefined;
  const isImport = /^(__vi_import_\d+__|__vite_ssr_import_\d+__|import_\w+)$/.test(name);
  return `The client runs as a separate simulated process, so it cannot use ${isImport ? "the imports" : "variables or imports"} of the file around it${isImport ? "" : `, such as \`${name}\``}. Import modules inside it with \`await import(...)\`, and pass values in the \`data\` option, which it reads as \`sim.data\`.`;
}
