import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { namesIn } from "../base/read-file.ts";

/** Our files, within dataLogDir. */
export const ownDirectory = "quorumlog";
/** Apache ZooKeeper's files. */
const apacheDirectory = "version-2";
const apacheFile = /^(snapshot|log)\.[0-9a-f]+(\.\w+)?$/;

/**
 * Refuses directories that hold a tree which this server would not serve. Clients would otherwise find an empty or outdated one.
 * @throws LogError wrong-directory.
 */
export function refuseUnaccountedData({
  dataDir,
  dataLogDir,
}: {
  readonly dataDir: string;
  readonly dataLogDir: string;
}): void {
  const hasOwn = namesIn(path.join(dataLogDir, ownDirectory)).length > 0;
  for (const directory of [dataDir, dataLogDir]) {
    const inner = path.join(directory, apacheDirectory);
    const isApaches = (at: string): boolean => namesIn(at).some((name) => apacheFile.test(name));
    const found = (!hasOwn && fs.existsSync(inner)) || isApaches(inner) ? inner : [directory].find(isApaches);
    if (found !== undefined)
      throw refusal(
        `${found} has data of Apache ZooKeeper, which this server does not read`,
        "Set a different dataDir, or move those files away if they are obsolete",
      );
  }
  const former = path.join(dataDir, ownDirectory);
  if (!hasOwn && namesIn(former).length > 0)
    throw refusal(
      `${former} holds this server's data, but dataLogDir (${dataLogDir}) is empty`,
      `Remove the key dataLogDir, or move ${former} into ${dataLogDir}`,
    );
}

function refusal(problem: string, remedy: string): LogError {
  return new LogError("wrong-directory", `${problem}. Nothing was changed. ${remedy}`);
}
