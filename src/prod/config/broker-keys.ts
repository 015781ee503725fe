import * as path from "node:path";
import type { ReaderOf, Setting } from "./reader.ts";

/**
 * A log node accepts a RocketMQ broker's file and ignores the broker's keys, unless one asks for a different
 * retention or directory than the node uses.
 * @returns a problem for each such key.
 */
export function brokerKeyProblems(
  brokerSettings: readonly Setting[],
  config: ReaderOf<{ storePathRootDir: string; retentionHours: number }>,
): readonly string[] {
  const root = config.has("storePathRootDir") ? config.setting("storePathRootDir").value : undefined;
  return brokerSettings.flatMap(({ key, value, origin }) => {
    const unsupported = `${key} (${origin}) is not supported by a log node.`;
    if (value === "") return [];
    if (key === "fileReservedTime" && !config.has("retentionHours"))
      return [
        `${unsupported} Set retentionHours=${value} to delete older entries, or retentionHours=0 to keep all.`,
      ];
    const isOutside = root === undefined || path.relative(root, value).split(path.sep)[0] === "..";
    if (key === "storePathCommitLog" && isOutside)
      return [
        `${unsupported} Its log is in storePathRootDir, by default data/ and its id. Remove this line.`,
      ];
    return [];
  });
}
