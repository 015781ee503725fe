import { Properties } from "properties-file/parser";
import { escapeDrivePaths } from "../../platform/process/platform.ts";
import { readSmallFile } from "../../platform/process/read-file.ts";
import { decodeFileText } from "./file-text.ts";

/** A line of the file that sets a key. */
export interface FileSetting {
  readonly key: string;
  readonly value: string;
  /** The raw value, before unescaping. */
  readonly written: string;
  readonly line: number;
}

export interface ConfigFile {
  readonly settings: readonly FileSetting[];
  /** Lines that set no key. They cause a warning, not an error. */
  readonly stray: readonly { readonly line: number; readonly text: string }[];
}

export const fileBytesMax: number = 64 * 1_024;

/**
 * Reads a Java properties file (`key=value`). A line is stray if it has no `=` or `:` after an unknown word,
 * or if it begins with a bare number, as when copied from a document with line numbers.
 * @throws the file system's error, or Error if it is not a regular text file or is too large.
 */
export function readConfigFile(file: string, isKnown: (key: string) => boolean): ConfigFile {
  return parseConfig(decodeFileText(readSmallFile(file, fileBytesMax)), isKnown);
}

export function parseConfig(text: string, isKnown: (key: string) => boolean): ConfigFile {
  const settings: FileSetting[] = [];
  const stray: { line: number; text: string }[] = [];
  for (const node of new Properties(escapeDrivePaths(text)).nodes) {
    if (node.type !== "property") continue;
    const { key, startingLineNumber: line } = node;
    const sets = (node.separatorChar !== undefined && !/^\d+$/.test(key)) || isKnown(key);
    if (sets) settings.push({ key, value: node.value.trim(), written: node.escapedValue.trim(), line });
    else stray.push({ line, text: node.rawLines.join(" ").trim().slice(0, 120) });
  }
  return { settings, stray };
}

/**
 * Why a path would not be read as intended, if so. `C:\data\n0` would lose a backslash and gain a line break,
 * and a trailing comment would become part of the name.
 */
export function whyMisread(written: string): string | undefined {
  const unpaired = written.replaceAll("\\\\", "");
  if (/\\(?!u[0-9a-f]{4})[a-z0-9]/i.test(unpaired))
    return "a backslash begins an escape in this file; double it, or use / instead";
  return /\s#/.test(written) ? "a comment must be on its own line" : undefined;
}
