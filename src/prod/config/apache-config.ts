import * as fs from "node:fs";
import { LogError } from "../../core/base/errors.ts";
import { escapeControls } from "../base/escape-controls.ts";
import { whyUnreadable } from "../base/read-file.ts";
import { readApacheFile } from "./apache-file.ts";
import type { Rule } from "./apache-rules.ts";
import type { ConfigFile, FileSetting } from "./config-file.ts";
import { whyMisread } from "./config-file.ts";
import type { Environment } from "./environment.ts";
import type { KeyTable, Restriction } from "./key-table.ts";
import { accepts, familyOf, KeyClassifier, words } from "./key-table.ts";

const strayLinesMax = 10;
const unknownKeysMax = 50;
const shown = (text: string): string => escapeControls(text.slice(0, 96));

/**
 * A configuration file that was written for an Apache server. Each key is honoured (it has a rule), harmless (named in
 * one warning) or refused. A near miss of an honoured or refused key is refused too; other unknown keys get a warning.
 */
export class ApacheConfig<Key extends string> {
  readonly warnings: string[] = [];
  readonly problems: string[] = [];
  readonly file: string;
  /** The file sets no key at all. */
  readonly isEmpty: boolean;
  private readonly rules: { readonly [key in Key]: Rule };
  private readonly classifier: KeyClassifier;
  private readonly locations: string[] = [];
  private readonly given = new Map<string, FileSetting>();

  /**
   * @param file undefined if the server has no file. The environment is still checked.
   * @throws LogError bad-configuration if the file cannot be read. No values are validated in that case.
   */
  constructor(
    file: string | undefined,
    rules: { readonly [key in Key]: Rule },
    table: KeyTable,
    environment: Environment,
  ) {
    this.file = file ?? "a configuration file";
    this.rules = rules;
    this.classifier = new KeyClassifier(Object.keys(rules), table);
    let contents: ConfigFile = { settings: [], stray: [] };
    try {
      const isKnown = (key: string): boolean => this.classifier.classOf(key).kind !== "unknown";
      if (file !== undefined) contents = readApacheFile(file, isKnown, table.isJson === true);
    } catch (error) {
      const why = whyUnreadable(error as NodeJS.ErrnoException);
      throw new LogError("bad-configuration", `cannot read ${file}: ${why}`);
    }
    this.isEmpty = contents.settings.length === 0;
    for (const { line, text } of contents.stray.slice(0, strayLinesMax))
      this.warnings.push(`${file}:${line} sets nothing and is ignored: ${escapeControls(text)}`);
    this.sort(contents.settings, table.product);
    for (const variable of table.javaVariables ?? []) this.checkJava(variable, environment[variable] ?? "");
  }

  private sort(settings: readonly FileSetting[], product: string): void {
    const harmless: string[] = [];
    const unknown: string[] = [];
    // As in Java, the last line for a key wins.
    for (const setting of new Map(settings.map((one) => [one.key, one])).values()) {
      const { key, value, line } = setting;
      const origin = `${this.file}:${line}`;
      const found = this.classifier.classOf(key);
      if (found.kind === "honoured") this.given.set(key, setting);
      else if (found.kind === "unknown") unknown.push(`${shown(key)} (line ${line})`);
      else if (found.kind === "misspelt")
        this.problems.push(`unknown key ${shown(key)} (${origin}); did you mean ${shown(found.intended)}?`);
      else if (found.kind === "restricted" && !accepts(found.restriction, value))
        this.problems.push(refusalOf(key, value, origin, found.restriction));
      else harmless.push(shown(key));
    }
    if (harmless.length > 0) this.warnings.push(`these keys have no effect here: ${harmless.join(", ")}`);
    if (unknown.length > 0)
      this.warnings.push(
        `ignoring unknown keys in ${this.file}, which are not settings of this server or of ${product}: ` +
          unknown.slice(0, unknownKeysMax).join(", "),
      );
  }

  /** This server is not a JVM, so a safety key among the JVM's options would be ignored. */
  private checkJava(variable: string, options: string): void {
    for (const option of words(options)) {
      const [, name, value = ""] = /^-D([^=]+)=(.*)$/.exec(option) ?? [];
      if (name === undefined) continue;
      const key = this.classifier.bare(name);
      const found = this.classifier.classOf(key);
      const origin = `variable ${variable}`;
      if (found.kind === "restricted" && !accepts(found.restriction, value))
        this.problems.push(refusalOf(name, value, origin, found.restriction));
      else if (found.kind === "honoured" && !this.given.has(key))
        this.problems.push(`${shown(name)} (${origin}) is not read from there. Set ${key} in ${this.file}.`);
    }
  }

  /** A key with an empty value is not set. */
  has(key: Key): boolean {
    return (this.given.get(key)?.value ?? "") !== "";
  }

  /** Picks which of a setting's two names to read, preferring `key`. */
  either(key: Key, older: Key): Key {
    if (this.has(key) && this.has(older) && this.value(key) !== this.value(older))
      this.warnings.push(`${this.named(older)} is overridden by ${this.named(key)}`);
    return this.has(key) || !this.has(older) ? key : older;
  }

  /** The keys of a numbered family such as `server.N`. */
  numbered(family: Key): readonly FileSetting[] {
    return [...this.given.values()].filter(({ key }) => familyOf(key) === family);
  }

  /** The key's value, or its default. An invalid value is added to `problems`. */
  value(key: Key): string {
    const rule: Rule = this.rules[key];
    const set = this.given.get(key);
    if (set === undefined || set.value === "") return rule.fallback;
    const value = rule.normalise?.(set.value) ?? set.value;
    const misread = rule.isPath === true ? whyPathMisread(set.written) : undefined;
    // Earlier releases took such a path literally, and may have stored data there.
    const isInUse = misread !== undefined && fs.existsSync(value);
    if (isInUse) pushUnique(this.warnings, `${this.named(key)}: ${misread}; using it because it exists`);
    else if (misread !== undefined) pushUnique(this.problems, `${this.named(key)}; ${misread}`);
    if (misread !== undefined && !isInUse) return rule.fallback;
    if (rule.fits(value)) return value;
    this.wrong(key, rule.allowed);
    return rule.fallback;
  }

  number(key: Key): number {
    return Number(this.value(key));
  }

  flag(key: Key): boolean {
    return this.value(key) === "true";
  }

  /** `key is "value" (file:line)`, or that it is not set. */
  named(key: string): string {
    const set = this.given.get(key);
    if (set === undefined) return `${key} is not set`;
    return `${key} is ${escapeControls(JSON.stringify(set.value))} (${this.origin(key)})`;
  }

  /** `file:line` of a key that is set. */
  origin(key: string): string {
    return `${this.file}:${this.given.get(key)?.line ?? 0}`;
  }

  wrong(key: string, allowed: string): void {
    pushUnique(this.problems, `${this.named(key)}; allowed: ${allowed}`);
  }

  /**
   * Rejects a value that conflicts with other keys or with the data on disk. @param advice why, and what to
   * do.
   */
  refuse(key: Key, advice: string): void {
    pushUnique(this.problems, `${this.named(key)}. ${advice}`);
  }

  /**
   * Warns that data is in a directory that the file does not name. A configuration error repeats the warning,
   * because an operator who corrects a misspelt directory key must also move the data.
   */
  foundData(warning: string): void {
    this.warnings.push(warning);
    this.locations.push(warning);
  }

  /** @throws LogError bad-configuration, with one line per problem. */
  check(): void {
    if (this.problems.length === 0) return;
    throw new LogError("bad-configuration", [...this.problems, ...this.locations].join("\n"));
  }
}

function pushUnique(lines: string[], line: string): void {
  if (!lines.includes(line)) lines.push(line);
}

function refusalOf(key: string, value: string, origin: string, { accepted, advice }: Restriction): string {
  // Omit the value: some of these keys hold passwords.
  if (accepted.length === 0) return `${shown(key)} (${origin}) is not supported. ${advice}`;
  return `${shown(key)}=${shown(value)} (${origin}) is not supported; allowed: ${accepted[0]}. ${advice}`;
}

function whyPathMisread(written: string): string | undefined {
  if (/^["'“‘]|["'”’;]$/.test(written)) return "quotes and a final ; would be part of the name: remove them";
  if (/^~|\$[{A-Z]/.test(written)) return "~ and variables are not expanded: write the full path";
  return whyMisread(written);
}
