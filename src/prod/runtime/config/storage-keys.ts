import * as path from "node:path";
import { type ConfigReader, type Setting, shown } from "./reader.ts";

/** The names that our servers have for one setting. */
interface Synonyms {
  /** A server honours at most one of these. */
  readonly keys: readonly string[];
  /** Older names, and keys for a part of the data. */
  readonly others: readonly string[];
  /** What a server without any of `keys` does. */
  readonly otherwise: string;
}

const noRetention = "It has no retention of its own";
const age: Synonyms = {
  keys: ["retentionHours", "fileReservedTime", "logSegmentRetentionHours"],
  others: ["retention-size", "finishedRetentionHours"],
  otherwise: noRetention,
};
const size: Synonyms = {
  keys: ["retentionBytes", "logSegmentRetentionBytes"],
  others: [],
  otherwise: noRetention,
};
const directory: Synonyms = {
  keys: ["storePathRootDir", "dataDir", "ledgerDirectories"],
  others: [
    "storePathCommitLog",
    "storePathDLedgerCommitLog",
    "dataLogDir",
    "journalDirectory",
    "journalDirectories",
    "indexDirectories",
  ],
  otherwise: "It stores no data",
};

const synonymsOf = (key: string): Synonyms | undefined =>
  [age, size, directory].find(({ keys, others }) => keys.includes(key) || others.includes(key));

/** Whether a key decides, on one of our servers, how long data is retained or where it is stored. */
export const isStorageKey = (key: string): boolean => synonymsOf(key) !== undefined;

/**
 * Refuses the retention and directory keys of other servers, because ignoring one would delete data early or store
 * it elsewhere. Such a key is harmless if the server's own is set too, or if it describes what the server does.
 * @param server such as `a broker`.
 * @param directories where the server stores its data.
 */
export function refuseForeignStorageKeys<Values>(
  config: ConfigReader<Values>,
  server: string,
  directories: readonly string[] = [],
): void {
  for (const setting of config.foreign) {
    const { key, value, origin } = setting;
    const synonyms = synonymsOf(key);
    if (synonyms === undefined) continue;
    const own = synonyms.keys.find((name) => config.hasRule(name));
    const isSet = (name: string): boolean =>
      config.hasRule(name) && config.has(name as keyof Values & string);
    const isOverridden = (synonyms === age ? [...age.keys, ...age.others] : synonyms.keys).some(isSet);
    const used = own === undefined ? "0" : config.setting(own).value;
    const matches = synonyms === directory ? isAmong(setting, directories) : isSameLimit(value, used);
    const named = `${shown(key)} (${origin})`;
    if (value === "" || isOverridden || matches)
      config.warn(`${named} is a setting of another server and is ignored`);
    else {
      const remedy =
        own === undefined
          ? `${synonyms.otherwise}. Remove this line`
          : `Set ${own}${Number(value) <= 0 ? "" : `=${shown(value)}`} instead`;
      config.problem(`${named} is not supported by ${server}. ${remedy}.`);
    }
  }
}

/** No limit is written as 0 or -1. */
const isSameLimit = (one: string, other: string): boolean =>
  Math.max(0, Number(one)) === Math.max(0, Number(other));

const isAmong = ({ value }: Setting, directories: readonly string[]): boolean =>
  value.split(",").every((one) => directories.some((used) => path.relative(used, one.trim()) === ""));
