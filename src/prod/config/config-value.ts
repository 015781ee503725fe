import { escapeControls } from "../base/escape-controls.ts";
import { parsePeers } from "../base/peer-list.ts";
import type { ConfigRule } from "../log/config-keys.ts";
import { isPem } from "../tls/tls-files.ts";

export type ConfigValue = string | number | boolean;

const pathBytesMax = 4_096;

const pemBytesMax = 1_024 * 1_024;

function isPath(text: string): boolean {
  if (text === "" || text.length > pathBytesMax || escapeControls(text) !== text) return false;
  // Only a shell strips quotes and expands `~`. Here they would become names in the working directory.
  return !/^(["']|~(\/|$))/.test(text);
}

/** Parses a key's text; undefined if its rule does not allow it. */
export function readValue(rule: ConfigRule, text: string): ConfigValue | undefined {
  switch (rule.kind) {
    case "integer":
      return integerOf(rule, text);
    // Ignore case: Java and spreadsheets write `TRUE` and `Warn`.
    case "flag":
      return /^true$/i.test(text) || (/^false$/i.test(text) ? false : undefined);
    case "word":
      return rule.words.find((word) => word === text.toLowerCase());
    case "pattern":
      return rule.pattern.test(text) ? text : undefined;
    case "path":
      return isPath(text) ? text : undefined;
    case "pem":
      return isPath(text) || (isPem(text) && text.length <= pemBytesMax) ? text : undefined;
    case "peers":
      return parsePeers(text) === undefined ? undefined : text;
    default:
      return rule satisfies never;
  }
}

function integerOf(
  { min, max, multipleOf }: Extract<ConfigRule, { readonly kind: "integer" }>,
  text: string,
): number | undefined {
  const value = Number(text);
  const fits = value >= min && value <= max && value % multipleOf === 0;
  return /^\d{1,16}$/.test(text) && Number.isSafeInteger(value) && fits ? value : undefined;
}
