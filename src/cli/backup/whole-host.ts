/** `backup` and `restore` for the directory of `quorumlog serve all`. */
import * as path from "node:path";
import { freshnessOf, type Manifest } from "../../core/backup/manifest.ts";
import { LogError } from "../../core/base/errors.ts";
import {
  beginHostBackup,
  finishHostBackup,
  type PartName,
  partsOf,
} from "../../prod/all-in-one/host-backup.ts";
import { directoryError } from "../../prod/all-in-one/host-directory.ts";
import { readHostRecord } from "../../prod/all-in-one/host-record.ts";
import { defaultLedgersRoot } from "../../prod/platform/process/defaults.ts";
import { namespaceOn } from "../../prod/platform/process/hosts.ts";
import { valuesFileIn } from "../../prod/servers/one-machine/server-settings.ts";

/** The options that select one part, as a user would give them. */
export interface PartSource {
  readonly to: string;
  readonly data: string | undefined;
  readonly namespace?: readonly string[];
  readonly root?: string;
}

/** @returns the manifest of the oldest part, whose date holds for all. */
export async function backUpHost(
  data: string,
  to: string,
  backUp: (part: PartName, source: PartSource) => Promise<Manifest>,
): Promise<Manifest> {
  const record = readHostRecord(data);
  if (record.isRestoring) throw new LogError("wrong-directory", `${data} holds an unfinished restore`);
  const parts = partsOf(data, record);
  const sourceOf = (part: PartName): Omit<PartSource, "to"> => {
    if (part === "streams")
      return { data: undefined, namespace: [namespaceOn(record.hosts)], root: defaultLedgersRoot };
    return { data: part === "name-server" ? valuesFileIn(data) : path.join(data, part) };
  };
  try {
    beginHostBackup(to);
    const manifests: Manifest[] = [];
    for (const part of parts)
      manifests.push(await backUp(part, { ...sourceOf(part), to: path.join(to, part) }));
    finishHostBackup(to, parts);
    return manifests.reduce((oldest, one) => (dateOf(one) < dateOf(oldest) ? one : oldest));
  } catch (error) {
    throw directoryError(to, error, "--to");
  }
}

const dateOf = (manifest: Manifest): number => freshnessOf(manifest).asOfMs ?? 0;
