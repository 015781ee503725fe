import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const framesMax = 40;
const framePattern =
  /^\s+at (?:(?:new )?(\S+) (?:\[as \S+\] )?\()?(.+[\\/]core[\\/](.+)\.[jt]s):(\d+):\d+\)?$/;
/** Plumbing that decides nothing. */
const ignoredFiles = /^(base|wire|io)\/|^node\/peers\/|\/(sockets|open-files|bookie-link)$/;
const declaredName = /^\s*(?:(?:export|const|function|static|get)\b|[\s*])*(\w+)/;

/** The call stack at some moment. It is parsed only if a report shows it. */
export class CodePath {
  private readonly captured: { stack?: string } = {};

  constructor() {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = framesMax;
    Error.captureStackTrace(this.captured);
    Error.stackTraceLimit = stackTraceLimit;
  }

  /** The innermost functions of `src/core` on it, outermost first: `election.ts: campaign, becomeLeader > log.ts: append`. */
  describe(functionsMax: number): string {
    let text = "";
    let previousFile: string | undefined;
    for (const [file, name] of this.functions.slice(-functionsMax).map((both) => both.split(":"))) {
      text += file === previousFile ? `, ${name}` : `${text && " > "}${file}: ${name}`;
      previousFile = file;
    }
    return text;
  }

  private get functions(): readonly string[] {
    const names = (this.captured.stack ?? "").split("\n").flatMap((line) => {
      const [, called, url, file = "", lineNumber] = framePattern.exec(line) ?? [];
      const path = file.replaceAll("\\", "/");
      if (url === undefined || ignoredFiles.test(path)) return [];
      const name = enclosingFunction(url, Number(lineNumber)) ?? called?.split(".").at(-1) ?? "";
      return `${path.split("/").at(-1)}.ts:${name}`;
    });
    return [...new Set(names)].reverse();
  }
}

/** A task reaches a port from an anonymous callback, after the generator has left the stack. */
function enclosingFunction(url: string, lineNumber: number): string | undefined {
  if (!url.startsWith("file:") || !url.endsWith(".js")) return undefined;
  const lines = readFileSync(fileURLToPath(url), "utf8").split("\n", lineNumber);
  const top = lines.findLastIndex((line) => /^\w/.test(line));
  if (!/\bclass /.test(lines[top] ?? "")) return declaredName.exec(lines[top] ?? "")?.[1];
  const inClass = lines.slice(top + 1).filter((line) => /^\s+\*?\w/.test(line));
  const indent = (line: string): number => line.search(/\S/);
  // A removed modifier may leave a space.
  const memberIndent = Math.min(...inClass.map(indent)) | 1;
  return declaredName.exec(inClass.findLast((line) => indent(line) <= memberIndent) ?? "")?.[1];
}
