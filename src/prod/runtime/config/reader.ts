import * as fs from "node:fs";
import { LogError } from "../../../core/base/errors.ts";
import { escapeControls } from "../../platform/process/escape-controls.ts";
import { didYouMean } from "../../platform/process/suggest.ts";
import { isPem } from "../../platform/tls/tls-files.ts";
import type { ConfigFile } from "./config-file.ts";
import { familyOf } from "./key-table.ts";
import type { Rule, Rules, RulesOf } from "./rules.ts";

/** A key's effective value, and the file and line, variable or flag that set it. */
export interface Setting {
  readonly key: string;
  readonly value: string;
  readonly origin: string;
}

/** A setting as it was given. Those of a file also have their line, and their text before unescaping. */
export interface GivenSetting extends Setting {
  readonly written?: string;
  readonly line?: number;
}

export interface ReaderOptions {
  /** The file's name for messages. */
  readonly file: string;
  /**
   * Set for a file that was written for an Apache server, such as `ZooKeeper 3.9`. Unknown keys are then a
   * warning instead of an error, and a key with an empty value is not set.
   */
  readonly apacheProduct?: string;
}

/** A garbage file has many stray lines; a few are enough to identify it. */
const strayLinesMax = 10;
/** Enough to report every key of another server's file. Suggestions for thousands of keys would be slow. */
const unknownKeysMax = 50;

/** Shortens and escapes text from a file for a message. */
export const shown = (text: string): string => escapeControls(text.slice(0, 96));

/**
 * The configuration of one server. It validates values against the server's table of keys, and collects all
 * problems, so that one run reports them together.
 */
export class ConfigReader<Values> {
  readonly file: string;
  readonly warnings: string[] = [];
  readonly problems: string[] = [];
  /** The settings of the file that have no rule here, but one on another of our servers. */
  readonly foreign: Setting[] = [];
  /** The file sets no key at all. */
  isEmpty = true;
  private readonly rules: Rules;
  private readonly apacheProduct: string | undefined;
  private readonly given = new Map<string, GivenSetting>();
  /** Warnings that an error repeats, because they may explain it. */
  private readonly clues: string[] = [];
  /** The number of problems that may resolve on their own. */
  private transientProblems = 0;

  constructor(rules: RulesOf<Values>, { file, apacheProduct }: ReaderOptions) {
    this.rules = rules;
    this.file = file;
    this.apacheProduct = apacheProduct;
  }

  // ---- Sources

  /** Takes the settings of the file. As in Java, the last line for a key wins. @returns those without a rule. */
  takeFile({ settings, stray }: ConfigFile): readonly GivenSetting[] {
    const { file } = this;
    this.isEmpty = settings.length === 0;
    for (const { line, text } of stray.slice(0, strayLinesMax))
      this.warnWithError(`${file}:${line} sets nothing and is ignored: ${escapeControls(text)}`);
    if (stray.length > strayLinesMax)
      this.warnWithError(`${file}: ${stray.length - strayLinesMax} more lines set nothing`);
    const others = new Map<string, GivenSetting>();
    for (const one of settings) {
      const { key } = one;
      const setting = { ...one, origin: `${file}:${one.line}` };
      const before = this.given.get(key);
      if (before !== undefined && this.apacheProduct === undefined)
        this.warn(`${key} is set twice, at ${before.origin} and ${setting.origin}; the later one wins`);
      if (this.hasRule(key)) this.set(setting);
      else others.set(key, setting);
    }
    return [...others.values()];
  }

  hasRule(key: string): boolean {
    return Object.hasOwn(this.rules, familyOf(key)) && !key.endsWith(".N");
  }

  /** Overrides an earlier setting of the same key. */
  set(setting: GivenSetting): void {
    this.given.set(setting.key, setting);
  }

  reportUnknown(settings: readonly GivenSetting[]): void {
    const listed = settings.slice(0, unknownKeysMax);
    if (this.apacheProduct === undefined) {
      for (const { key, origin } of listed)
        this.problem(`unknown key ${shown(key)} (${origin})${didYouMean(key, Object.keys(this.rules))}`);
      if (settings.length > listed.length)
        this.problem(`${this.file}: ${settings.length - listed.length} more unknown keys`);
    } else if (listed.length > 0)
      this.warn(
        `ignoring unknown keys in ${this.file}, which are not settings of this server or of ${this.apacheProduct}: ` +
          listed.map(({ key, line }) => `${shown(key)} (line ${line})`).join(", "),
      );
  }

  // ---- Values

  has(key: keyof Values & string): boolean {
    const set = this.given.get(key);
    return set !== undefined && (set.value !== "" || this.apacheProduct === undefined);
  }

  /** The key's value, or its default. An invalid value is reported, and the default is returned. */
  get<Key extends keyof Values & string>(key: Key): Values[Key] {
    return this.valid(key) ?? (this.ruleOf(key).fallback as Values[Key]);
  }

  /** As `get`, but undefined for an invalid value, so that checks across keys can skip it. */
  valid<Key extends keyof Values & string>(key: Key): Values[Key] | undefined {
    const rule = this.ruleOf(key) as Rule<Values[Key]>;
    const set = this.given.get(key);
    if (set === undefined || !this.has(key)) return rule.fallback;
    const value = rule.parse(set.value);
    const misread = set.written === undefined || isPem(set.value) ? undefined : rule.misread?.(set.written);
    if (misread !== undefined) {
      const text = `${key} is ${escapeControls(set.written ?? "")} (${set.origin}): ${misread}`;
      if (rule.keepsExisting !== true || typeof value !== "string" || !fs.existsSync(value))
        return void this.problem(text);
      this.warn(`${text}; using it because it exists`);
    }
    if (value !== undefined) return value;
    if (rule.isAdvisory === true && this.apacheProduct !== undefined) {
      this.warn(`${this.named(key)} and is ignored; allowed: ${rule.allowed}`);
      return rule.fallback;
    }
    const cause = rule.explain?.(set.value);
    return void (cause === undefined ? this.wrong(key, rule.allowed) : this.refuse(key, cause));
  }

  private ruleOf(key: string): Rule<unknown> {
    return this.rules[familyOf(key)] as Rule<unknown>;
  }

  /** Picks which of a setting's two names to read, preferring `key`. */
  either<Key extends keyof Values & string>(key: Key, older: Key): Key {
    if (this.has(key) && this.has(older) && this.get(key) !== this.get(older))
      this.warn(`${this.named(older)} is overridden by ${this.named(key)}`);
    return this.has(key) || !this.has(older) ? key : older;
  }

  /** The settings of a numbered family such as `server.N`. */
  numbered(family: keyof Values & string): readonly Setting[] {
    return [...this.given.values()].filter(({ key }) => familyOf(key) === family);
  }

  /** The key's text and origin, or its default. */
  setting(key: string): Setting {
    const { value, origin } = this.given.get(key) ?? {
      value: String(this.ruleOf(key).fallback ?? ""),
      origin: "default",
    };
    return { key, value, origin };
  }

  // ---- Problems and warnings

  /** `key is "value" (origin)`, or that it is not set. PEM text is never shown, because it may be a key. */
  named(key: string): string {
    const { value, origin } = this.setting(key);
    if (value === "" && !this.given.has(key)) return `${key} is not set`;
    return `${key} is ${isPem(value) ? "given" : escapeControls(JSON.stringify(value))} (${origin})`;
  }

  wrong(key: string, allowed: string): void {
    this.problem(`${this.named(key)}; allowed: ${allowed}`);
  }

  /** @param since why the key is required, if it is not always. */
  missing(key: keyof Values & string, since = ""): void {
    const { allowed, sources } = this.ruleOf(key);
    this.problem(
      `${key} is not set${since}; allowed: ${allowed}${sources === undefined ? "" : ` (${sources})`}`,
    );
  }

  /** Rejects a value that conflicts with other keys or with the data on disk. @param advice why, and what to do. */
  refuse(key: string, advice: string): void {
    this.problem(`${this.named(key)}. ${advice}`);
  }

  /** Reports an error whose message already names the key. */
  report({ message, retry }: LogError): void {
    if (retry === "later" && !this.problems.includes(message)) this.transientProblems += 1;
    this.problem(message);
  }

  problem(text: string): void {
    if (!this.problems.includes(text)) this.problems.push(text);
  }

  warn(text: string): void {
    if (!this.warnings.includes(text)) this.warnings.push(text);
  }

  /**
   * A warning that a configuration error repeats. For example, an operator who corrects a misspelt directory
   * key must also know where the data is now.
   */
  warnWithError(text: string): void {
    this.warn(text);
    this.clues.push(text);
  }

  /** @throws LogError bad-configuration, with one line per problem. */
  check(): void {
    const { problems, clues } = this;
    if (problems.length === 0) return;
    const retry = this.transientProblems === problems.length ? "later" : "never";
    throw new LogError("bad-configuration", [...problems, ...clues].join("\n"), { retry });
  }
}

/** A reader as seen by code that needs only some of its keys. */
export type ReaderOf<Values> = Omit<ConfigReader<Values>, "either">;
