import { Properties } from "properties-file/parser";
import { readSmallFile } from "../base/read-file.ts";
import { textOf } from "./file-text.ts";

/** A line of the file that sets a key. */
export interface FileSetting {
  readonly key: string;
  readonly value: string;
  /** The value as it is written, before its escapes are read. */
  readonly written: string;
  readonly line: number;
}

export interface ConfigFile {
  readonly settings: readonly FileSetting[];
  /** Lines that set nothing, by number: they are named, not refused. */
  readonly stray: readonly { readonly line: number; readonly text: string }[];
}

export const fileBytesMax: number = 64 * 1_024;

/**
 * Reads a file of properties (`key=value`, as Java's). A line without `=` or `:` after an unknown word, and a line
 * that begins with a number of its own, as copied out of a document with line numbers, are stray.
 * @throws Error of the file system, or when it is no regular file, no text, or larger than a configuration is.
 */
export function readConfigFile(file: string, isKnown: (key: string) => boolean): ConfigFile {
  return parseConfig(textOf(readSmallFile(file, fileBytesMax)), isKnown);
}

export function parseConfig(text: string, isKnown: (key: string) => boolean): ConfigFile {
  const settings: FileSetting[] = [];
  const stray: { line: number; text: string }[] = [];
  for (const node of new Properties(text).nodes) {
    if (node.type !== "property") continue;
    const { key, startingLineNumber: line } = node;
    const sets = (node.separatorChar !== undefined && !/^\d+$/.test(key)) || isKnown(key);
    if (sets) settings.push({ key, value: node.value.trim(), written: node.escapedValue.trim(), line });
    else stray.push({ line, text: node.rawLines.join(" ").trim().slice(0, 120) });
  }
  return { settings, stray };
}

/**
 * Why a path is not what its author meant; undefined when it is. `C:\data\n0` would lose a backslash and have a line
 * break, and a comment behind a value would be part of a name.
 */
export function whyMisread(written: string): string | undefined {
  const unpaired = written.replaceAll("\\\\", "");
  if (/\\(?!u[0-9a-f]{4})[a-z0-9]/i.test(unpaired))
    return "a backslash begins an escape in this file; write two of them, or / instead";
  return /\s#/.test(written) ? "a comment stands on a line of its own" : undefined;
}
