import { isHost } from "../../platform/process/address.ts";
import { escapeControls } from "../../platform/process/escape-controls.ts";
import { parsePeers, peerListAllowed } from "../../platform/process/peer-list.ts";
import { isPem } from "../../platform/tls/tls-files.ts";
import { whyMisread } from "./config-file.ts";

/** The values that one key allows, and their type. */
export interface Rule<T> {
  /** The value of a key that is not set. */
  readonly fallback: T;
  /** The allowed values, in words. */
  readonly allowed: string;
  /** @returns undefined if the text is not allowed. */
  readonly parse: (text: string) => T | undefined;
  /** The cause of a refusal that `allowed` would not make clear. */
  readonly explain?: (text: string) => string | undefined;
  /** For a path: why the raw text of its line would not be read as intended, if so. */
  readonly misread?: (written: string) => string | undefined;
  /** Accept a misread path that exists: earlier releases took it literally, and may have stored data there. */
  readonly keepsExisting?: boolean;
  /**
   * In an Apache file an invalid value is only a warning: earlier releases ignored the key, and it does not
   * affect safety.
   */
  readonly isAdvisory?: boolean;
  /** Where the key can be set, if not only in the file. */
  readonly sources?: string;
}

/** A server's table of keys. */
export type Rules = { readonly [key: string]: Rule<unknown> };

/** A table with a rule for each field of `Values`. */
export type RulesOf<Values> = { readonly [Key in keyof Values]: Rule<Values[Key]> };

export type ValuesOf<Table extends Rules> = { [Key in keyof Table]: Table[Key]["fallback"] };

/** The same rule for a key that has no default, or one that is derived from other keys. */
export function optional<T>(rule: Rule<T>): Rule<T | undefined> {
  return { ...rule, fallback: undefined };
}

export function advisory<T>(rule: Rule<T>): Rule<T> {
  return { ...rule, isAdvisory: true };
}

export function wholeNumber(low: number, high: number, fallback: number, multipleOf = 1): Rule<number> {
  return {
    fallback,
    allowed: `${multipleOf === 1 ? "a whole number" : `a multiple of ${multipleOf}`} from ${low} to ${high}`,
    parse(text) {
      const value = /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
      const fits = Number.isSafeInteger(value) && value >= low && value <= high && value % multipleOf === 0;
      return fits ? value : undefined;
    },
  };
}

/** Ignores case: Java and spreadsheets write `TRUE`. */
export function trueOrFalse(fallback: boolean): Rule<boolean> {
  return {
    fallback,
    allowed: "true or false",
    parse: (text) => (/^(true|false)$/i.test(text) ? text.toLowerCase() === "true" : undefined),
  };
}

/** One of a few words, in any case. @param aliases other spellings, in lower case. */
export function oneOf<const Word extends string>(
  words: readonly Word[],
  fallback: NoInfer<Word>,
  aliases: ReadonlyMap<string, NoInfer<Word>> = new Map(),
): Rule<Word> {
  return {
    fallback,
    allowed: `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`,
    parse(text) {
      const lower = text.toLowerCase();
      return words.find((word) => word.toLowerCase() === lower) ?? aliases.get(lower);
    },
  };
}

/** Text that passes a test. */
export function textThat(
  test: RegExp | ((text: string) => boolean),
  allowed: string,
  fallback = "",
): Rule<string> {
  const fits = test instanceof RegExp ? (text: string) => test.test(text) : test;
  return { fallback, allowed, parse: (text) => (fits(text) ? text : undefined) };
}

export const anyText = (fallback = ""): Rule<string> => textThat(() => true, "any text", fallback);

export const hostName = (fallback = ""): Rule<string> =>
  textThat(isHost, "a host name or an address", fallback);

/** DLedger's list of voters: `n0-host:port;n1-host:port`. */
export const peerList = (fallback: string): Rule<string> =>
  textThat((text) => parsePeers(text) !== undefined, peerListAllowed, fallback);

/** Servers separated by `,` or `;`. The result uses `separator`, and has a port for each server. */
export function serverList(fallback: string, usualPort: number, separator: "," | ";"): Rule<string> {
  const isServer = (server: string): boolean => {
    // A ZooKeeper connection string may end in a chroot path.
    const [, host = "", port, chroot] = /^(\[[^\]]+\]|[^:]+):(\d{1,5})(\/\S*)?$/.exec(server) ?? [];
    const isAddress = isHost(host.replace(/^\[|\]$|\.$/g, "")) && Number(port) > 0 && Number(port) < 65_536;
    return isAddress && (chroot === undefined || separator === ",");
  };
  return {
    fallback,
    allowed: `one or more of host:port, separated by "${separator}"`,
    parse(text) {
      const servers = text
        .split(/[,;]/)
        .map((one) => one.trim())
        .filter((one) => one !== "")
        .map((one) => one.replace(/^(\[[^\]]+\]|[^:/]+)(\/.*)?$/, `$1:${usualPort}$2`));
      return servers.length > 0 && servers.every(isServer) ? servers.join(separator) : undefined;
    },
  };
}

// ---- Paths

const pathCharsMax = 4_096;
const pemCharsMax = 1_024 * 1_024;
const notExpanded = "~ and variables are not expanded: write the full path";

function isPlainPath(text: string): boolean {
  if (text === "" || text.length > pathCharsMax || escapeControls(text) !== text) return false;
  // Only a shell strips quotes and expands `~`. Here they would become names in the working directory.
  return !/^(["']|~(\/|$))/.test(text);
}

/** A path in a log node's configuration. */
export const nodePath = (allowed: string): Rule<string> => ({
  ...textThat(isPlainPath, allowed),
  misread: whyMisread,
});

/** A PEM file: its path, or its text, because secrets are often passed in environment variables. */
export const nodePem = (allowed: string): Rule<string> => ({
  ...textThat((text) => isPlainPath(text) || (isPem(text) && text.length <= pemCharsMax), allowed),
  misread: whyMisread,
});

function whyApachePathMisread(written: string): string | undefined {
  if (/^["'“‘]|["'”’;]$/.test(written)) return "quotes and a final ; would be part of the name: remove them";
  return /^~|\$[{A-Z]/.test(written) ? notExpanded : whyMisread(written);
}

/** A path in the file of an Apache server. */
export const apachePath = (allowed: string, fits: (text: string) => boolean = () => true): Rule<string> => ({
  ...textThat(fits, allowed),
  misread: whyApachePathMisread,
  keepsExisting: true,
});

/** For keys under which the Apache server takes a list. */
export const oneDirectory: Rule<string> = {
  ...apachePath("one directory (to use several disks, join them in one volume or run one server per disk)"),
  parse(text) {
    const directory = text.replace(/\s*,$/, "");
    return directory !== "" && !/[,\t]/.test(directory) ? directory : undefined;
  },
};

/** A list of directories, separated by commas. The value keeps that form, without blanks and empty items. */
export const directoryList: Rule<string> = {
  ...apachePath("directories, separated by commas"),
  misread: (written) =>
    written
      .split(",")
      .map((item) => whyApachePathMisread(item.trim()))
      .find((why) => why !== undefined),
  parse(text) {
    const items = text.split(",").flatMap((item) => item.trim() || []);
    return items.length > 0 && !items.some((item) => /[\t\n]/.test(item)) ? items.join(",") : undefined;
  },
};

/** A number above 0 and below 1, in any form that Java reads as a float. */
export function fraction(fallback: number): Rule<number> {
  return {
    fallback,
    allowed: "a fraction between 0 and 1, such as 0.95",
    parse(text) {
      const value = Number(/^(\+?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)[fd]?$/i.exec(text)?.[1]);
      return value > 0 && value < 1 ? value : undefined;
    },
  };
}
