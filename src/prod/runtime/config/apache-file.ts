import { escapeControls } from "../../platform/process/escape-controls.ts";
import { readSmallFile } from "../../platform/process/read-file.ts";
import { type ConfigFile, type FileSetting, fileBytesMax, parseConfig } from "./config-file.ts";
import { decodeFileText } from "./file-text.ts";

/**
 * Reads the configuration file of an Apache server: Java properties, or a JSON object where `allowJson` is set.
 * @throws Error that says why the file cannot be used.
 */
export function readApacheFile(
  file: string,
  isKnown: (key: string) => boolean,
  allowJson: boolean,
): ConfigFile {
  const text = decodeFileText(readSmallFile(file, fileBytesMax));
  // Detect JSON even after a comment, which JSON does not allow. Read as properties, its keys would keep
  // their quotes.
  if (/^[ \t]*\{/m.test(text) && !/^[ \t]*[\w.-]+[ \t]*=/m.test(text)) {
    if (!allowJson) throw new Error("it is JSON, but this server expects lines of the form key=value");
    return { settings: jsonSettings(text), stray: [] };
  }
  const parsed = parseConfig(text, isKnown);
  const settings = [...parsed.settings];
  const stray = parsed.stray.filter(({ line, text: whole }) => {
    // DistributedLog's cluster guide has settings that start with a stray line number.
    const [, key = "", value = ""] = /^\d+\s+([\w.-]+)\s*=\s*(.*)$/.exec(whole) ?? [];
    if (!isKnown(key)) return true;
    settings.push({ key, value, written: value, line });
    return false;
  });
  return { settings: settings.sort((a, b) => a.line - b.line), stray };
}

function jsonSettings(text: string): FileSetting[] {
  let parsed: object;
  try {
    parsed = JSON.parse(text) as object;
  } catch (cause) {
    throw new Error(`it is not valid JSON: ${escapeControls((cause as Error).message)}`, { cause });
  }
  return Object.entries(parsed).map(([key, given]: [string, unknown]) => {
    const value = typeof given === "string" ? given.trim() : given === null ? "" : JSON.stringify(given);
    const line = text.slice(0, Math.max(0, text.indexOf(JSON.stringify(key)))).split("\n").length;
    return { key, value, written: value.replaceAll("\\", "\\\\"), line };
  });
}
