import * as path from "node:path";
import {
  type LegacyConfig,
  type LegacyConfigName,
  type LegacyTables,
  legacyConfigNames,
  legacyConfigOf,
} from "../../../../core/broker/import/apache-config.ts";
import { looseJsonIn } from "../../../../core/broker/protocol/loose-json.ts";
import { readSmallFile, whyUnreadable } from "../../../platform/process/read-file.ts";

const bytesMax = 256 * 1_024 * 1_024;
/** The consequence of each file being unreadable. */
const effectIfMissing: { readonly [name in LegacyConfigName]: string } = {
  topics: "only topics that have messages are imported",
  subscriptionGroup: "only consumer groups that have stored offsets are imported",
  consumerOffset: "every consumer group starts as a new group does",
  delayOffset: "delayed messages without an id may be delivered twice",
};

/**
 * Reads the `config` folder of a legacy master. Falls back on the `.bak` copy of a missing or corrupt file.
 */
export function readLegacyConfig(directory: string, warn: (warning: string) => void): LegacyConfig {
  const tables: { [name in LegacyConfigName]?: unknown } = {};
  for (const name of legacyConfigNames) {
    const file = path.join(directory, `${name}.json`);
    const reasons: string[] = [];
    for (const candidate of [file, `${file}.bak`]) {
      try {
        const table = looseJsonIn<unknown>(readSmallFile(candidate, bytesMax));
        if (typeof table !== "object" || table === null) throw new Error("it does not contain a table");
        tables[name] = table;
        break;
      } catch (error) {
        reasons.push(whyUnreadable(error as NodeJS.ErrnoException));
      }
    }
    if (tables[name] === undefined)
      warn(`cannot read ${file}: ${reasons.join("; its .bak: ")}. As a result, ${effectIfMissing[name]}`);
    else if (reasons.length > 0) warn(`cannot read ${file}: ${reasons[0]}. Using its .bak instead`);
  }
  return legacyConfigOf(tables as LegacyTables);
}
