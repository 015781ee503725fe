import * as path from "node:path";
import { looseJson } from "../../core/broker/loose-json.ts";
import type { OldConfig, OldConfigName, OldTables } from "../../core/broker/old-config.ts";
import { oldConfigNames, oldConfigOf } from "../../core/broker/old-config.ts";
import { readSmallFile, whyUnreadable } from "../base/read-file.ts";

const bytesMax = 256 * 1_024 * 1_024;
/** The consequence of each file being unreadable. */
const lost: { readonly [name in OldConfigName]: string } = {
  topics: "only topics that have messages are imported",
  subscriptionGroup: "only consumer groups that have stored offsets are imported",
  consumerOffset: "every consumer group restarts from the oldest message",
  delayOffset: "delayed messages without an id may be delivered twice",
};

/**
 * Reads the `config` folder of a legacy master. Falls back on the `.bak` copy of a missing or corrupt file.
 */
export function readOldConfig(directory: string, warn: (warning: string) => void): OldConfig {
  const tables: { [name in OldConfigName]?: unknown } = {};
  for (const name of oldConfigNames) {
    const file = path.join(directory, `${name}.json`);
    const whys: string[] = [];
    for (const one of [file, `${file}.bak`]) {
      try {
        const table = looseJson<unknown>(new TextDecoder().decode(readSmallFile(one, bytesMax)));
        if (typeof table !== "object" || table === null) throw new Error("it does not contain a table");
        tables[name] = table;
        break;
      } catch (error) {
        whys.push(whyUnreadable(error as NodeJS.ErrnoException));
      }
    }
    if (tables[name] === undefined)
      warn(`cannot read ${file}: ${whys.join("; its .bak: ")}. As a result, ${lost[name]}`);
    else if (whys.length > 0) warn(`cannot read ${file}: ${whys[0]}. Using its .bak instead`);
  }
  return oldConfigOf(tables as OldTables);
}
