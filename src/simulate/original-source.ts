/** Finds the text of a function as its author wrote it, before a test runner or a loader rewrote it. */
import * as fs from "node:fs";
import type { Debugger, Runtime } from "node:inspector";
import { SourceMap, type SourceMapPayload } from "node:module";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import type { Node } from "acorn";

/** Both numbers count from 0. */
interface Place {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** A function's text, and where it starts. */
export interface Located extends Place {
  readonly text: string;
}

/** @param compiled the function's text as it was loaded. @returns undefined if it cannot be found for certain. */
export async function originalSource(target: object, compiled: string): Promise<Located | undefined> {
  try {
    const place = await placeOf(target);
    const found = place && (await functionAt(place));
    // A tool that rewrites source without a source map leads us to the wrong function. Tools keep property names.
    const names = found?.code.match(/(?<=[\w)\]]\.)[a-z_$][\w$]*/gi) ?? [];
    return names.every((name) => compiled.includes(name)) ? found : undefined;
  } catch {
    // There is no inspector or no such file, or we cannot parse it. The compiled text may still work.
    return undefined;
  }
}

/** Only the inspector knows where a function is defined. In its own thread, it responds synchronously. */
async function placeOf(target: object): Promise<Place | undefined> {
  const { Session } = await import("node:inspector");
  const session = new Session();
  const key = "quorumlog.client";
  let location: Debugger.Location | undefined;
  let script: Debugger.ScriptParsedEventDataType | undefined;
  session.connect();
  // The inspector evaluates in the main context, in which Jest does not run its tests.
  const main: object = runInThisContext("globalThis");
  Reflect.set(main, key, target);
  try {
    session.post("Runtime.evaluate", { expression: `globalThis["${key}"]` }, (_, evaluated) => {
      const objectId = evaluated?.result.objectId ?? "";
      session.post("Runtime.getProperties", { objectId, ownProperties: true }, (_, properties) => {
        const internal: Runtime.InternalPropertyDescriptor[] = properties?.internalProperties ?? [];
        location = internal.find(({ name }) => name === "[[FunctionLocation]]")?.value?.value;
      });
    });
    session.on("Debugger.scriptParsed", ({ params }) => {
      if (params.scriptId === location?.scriptId) script = params;
    });
    session.post("Debugger.enable");
  } finally {
    Reflect.deleteProperty(main, key);
    session.disconnect();
  }
  return location && script && mapped(location, script);
}

/** Applies an inline source map. A separate one belongs to a compiled file, whose own text is the right one. */
function mapped(
  location: Debugger.Location,
  { url, sourceMapURL = "" }: Debugger.ScriptParsedEventDataType,
): Place {
  const file = url.startsWith("file:") ? fileURLToPath(url) : url;
  const { lineNumber: line, columnNumber: column = 0 } = location;
  const inline = /^data:.*?base64,(.*)$/.exec(sourceMapURL)?.[1];
  if (inline === undefined) return { file, line, column };
  const payload: SourceMapPayload = JSON.parse(Buffer.from(inline, "base64").toString());
  const entry = new SourceMap(payload).findEntry(line, column);
  const isOwn = "originalLine" in entry && path.basename(entry.originalSource ?? "") === path.basename(file);
  return isOwn ? { file, line: entry.originalLine, column: entry.originalColumn } : { file, line, column };
}

/** The function whose head is on that line. `code` is its text without comments. */
async function functionAt({ file, line, column }: Place): Promise<(Located & { code: string }) | undefined> {
  const original = fs.readFileSync(file, "utf8");
  let contents = original;
  if (/\.[cm]?ts$/.test(file)) {
    // Sucrase removes types without moving anything to another line.
    const { transform } = await import("sucrase");
    contents = transform(contents, { transforms: ["typescript"], disableESTransforms: true }).code;
  }
  const { parse, tokenizer } = await import("acorn");
  const options = {
    ecmaVersion: "latest",
    allowImportExportEverywhere: true,
    allowAwaitOutsideFunction: true,
  } as const;
  const heads = functionsIn(parse(contents, { ...options, locations: true })).filter(
    ({ from, to }) => from.line <= line + 1 && line + 1 <= to.line,
  );
  // Columns distinguish functions on one line, but removing types shifts them.
  const prefixOf = (text: string): string | undefined => text.split("\n")[line]?.slice(0, column);
  if (heads.length > 1 && prefixOf(contents) !== prefixOf(original)) return undefined;
  const found = heads.findLast(({ from }) => from.line <= line || from.column <= column) ?? heads[0];
  if (found === undefined) return undefined;
  const text = contents.slice(found.node.start, found.node.end);
  const tokens = [...tokenizer(text, options)].map(({ start, end }) => text.slice(start, end));
  const code = tokens.filter((token) => /^([\w$]+|\W+)$/.test(token)).join("");
  return { file, text, code, line: found.from.line - 1, column: found.from.column };
}

interface Head {
  readonly node: Node;
  /** From the start of the function to the start of its body. Lines count from 1. */
  readonly from: { readonly line: number; readonly column: number };
  readonly to: { readonly line: number };
}

/** Outer functions first. A method starts at its name. */
function functionsIn(value: unknown): Head[] {
  if (typeof value !== "object" || value === null) return [];
  const node = value as Node & {
    readonly method?: boolean;
    readonly value?: { body?: Node };
    readonly body?: Node;
  };
  const body = node.method === true ? node.value?.body : /Function/.test(node.type) ? node.body : undefined;
  if (!body?.loc || !node.loc) return Object.values(node).flatMap(functionsIn);
  return [{ node, from: node.loc.start, to: body.loc.start }, ...functionsIn(body)];
}
