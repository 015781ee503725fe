import { isUtf8 } from "node:buffer";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { root } from "../prod/platform/process/invocation.ts";

/** The folders of the simulator and of `simulate`. With source maps, frames name `src`. */
const ownFolders = ["dist", "src"].flatMap((tree) =>
  ["sim/", "cli/sim/", "cli/races/", "explain/", "simulate/"].map((folder) => path.join(root, tree, folder)),
);
/** A frame has a path or a URL, which differ on Windows and if there is a space. Vitest has forward slashes. */
const ownPrefixes = ownFolders.flatMap((folder) => [
  folder,
  pathToFileURL(folder).href,
  folder.replaceAll(path.sep, "/"),
]);
const runners = /node_modules[\\/](mocha|chai|vitest|@vitest|jest-[\w-]+|expect)[\\/]/;

/** Makes a user's text safe for a terminal: no escape sequences, control characters or changes of direction. */
export function printable(text: string): string {
  return stripVTControlCharacters(text)
    .replace(/\r?\n/g, "\n")
    .replaceAll("\t", "  ")
    .replace(/(?!\n)[\p{Cc}\p{Bidi_Control}]/gu, "\ufffd");
}

/** A file's text: UTF-8, or UTF-16 with a byte order mark, which PowerShell writes. Undefined for anything else. */
export function fileText(bytes: Uint8Array): string | undefined {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.subarray(0, 2).toHex()];
  const isText = encoding !== undefined || (isUtf8(bytes) && !bytes.includes(0));
  return isText ? new TextDecoder(encoding).decode(bytes) : undefined;
}

export function truncated(text: string, charsMax: number): string {
  return text.length > charsMax ? `${text.slice(0, charsMax - 1)}…` : text;
}

export function isFrame(line: string): boolean {
  return /^\s+at /.test(line);
}

/** Whether a stack frame is in a file, and that file is not Node's, the test runner's or ours. */
export function isUserFrame(line: string): boolean {
  const isOwn = ownPrefixes.some((prefix) => line.includes(prefix));
  return isFrame(line) && /:\d+:\d+/.test(line) && !/[( ]node:/.test(line) && !runners.test(line) && !isOwn;
}

export function userFrames(stack: string): string[] {
  return stack.split("\n").filter(isUserFrame);
}

/** A path as short as it can be typed in the working directory. */
export function shortPath(file: string): string {
  const relative = path.relative(process.cwd(), file);
  return relative.startsWith("..") ? file : relative;
}
